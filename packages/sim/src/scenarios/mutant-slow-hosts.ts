// Directed scenarios about hosts that are slow rather than dead (PROTOCOL 2.8), judged by the progress invariants.
import { check } from '../kernel/violation.js'
import type { Host } from '../hosts/host.js'
import type { ReplicaHost } from '../hosts/replica-host.js'
import { checkNoFailover, checkOnlySickRemoved } from '../oracle/progress.js'
import { scripted, type Script } from './mutant-kit.js'
import type { Scenario } from './scenarios.js'
import { SteadyWriter, repeat, stall, starveAll, steady, untilDone } from './slow-kit.js'

/**
 * Makes member number `place` sick. Within ten seconds writes must be as fast as ever, although there is no spare. The
 * server must stay out while it is sick, and return once it is cured.
 */
function sickMember(
  name: string,
  place: number,
  cause: RegExp,
  sicken: (s: Script, host: ReplicaHost) => () => void,
): Scenario {
  const body = async (s: Script): Promise<void> => {
    const writer = new SteadyWriter(s, 100)
    const sick = s.members[place]!
    const cure = sicken(s, sick)
    await s.sleep(10_000)
    await writer.checkHealthy()
    const { detail } = writer.history.at(-1)!
    check(cause.test(detail), 'I17', () => `the history names the wrong cause: ${detail}`)
    await s.sleep(3_000)
    check(writer.history.length === 2, 'I16', () => `${sick.id} was taken back while it was sick`)
    cure()
    check(await s.until(() => s.members.includes(sick), 9_000), 'I18', () => `${sick.id} is cured, but stays out`)
    writer.checkEpochs(sick.id)
  }
  return untilDone(name, body)
}

function slowLink(s: Script, { id }: ReplicaHost): () => void {
  s.c.network.delayByHost.set(id, 150)
  return () => s.c.network.delayByHost.delete(id)
}

async function stallTwice(s: Script, host: Host): Promise<void> {
  for (let stalls = 0; stalls < 2; stalls++) {
    host.pause(200, false)
    await s.sleep(400)
  }
}

/** Freezes the config leader. Another config server must lead within `withinMs`. */
async function checkLeaderIsReplaced(s: Script, withinMs: number): Promise<void> {
  const { leader } = s
  leader.pause(withinMs, false)
  const isReplaced = (): boolean => s.c.configs.some((host) => host !== leader && host.view?.isLeader === true)
  check(await s.until(isReplaced, withinMs), 'I18', () => `${leader.id} has no successor after ${withinMs} ms`)
}

/** Freezes member number `place` during steady writes on quiet hosts. No write may wait for longer than `boundMs`. */
function frozenMember(name: string, place: number, boundMs: number, isRead = false): Scenario {
  const body = async (s: Script): Promise<void> => {
    steady(s)
    const writer = new SteadyWriter(s, 10)
    const frozen = s.members[place]!
    const reader = s.reader(frozen)
    if (isRead) repeat(s, 20, () => void reader.read('other', 10))
    await s.sleep(2_500)
    const from = s.c.kernel.now
    frozen.pause(1_500, false)
    await s.sleep(1_400)
    writer.checkLongest(from, boundMs)
    writer.checkEpochs(frozen.id)
  }
  return untilDone(name, body, { idles: true })
}

export const SLOW_HOST_SCENARIOS: readonly Scenario[] = [
  sickMember('backup-stalls', 1, /stalls/, stall),
  sickMember('primary-has-a-slow-link', 0, /slow link/, slowLink),
  sickMember('backup-stalls-while-the-leader-hiccups', 1, /stalls/, (s, host) => {
    repeat(s, 4_000, () => s.leader.pause(60, false))
    return stall(s, host)
  }),
  // No period of slowness is long enough by itself.
  untilDone('backup-has-a-slow-link-most-of-the-time', async (s) => {
    steady(s)
    const writer = new SteadyWriter(s, 100)
    const sick = s.members[1]!
    repeat(s, 4_800, () => void s.c.kernel.after(3_200, slowLink(s, sick)))
    check(await s.until(() => s.running(2), 15_000), 'I18', () => `${sick.id} keeps delaying the writes`)
    writer.checkEpochs(sick.id)
  }),
  sickMember('backup-gets-little-processor-time', 2, /waits for a processor/, (_s, { cpu }) => {
    Object.assign(cpu, { stepMs: 0.3, share: 0.022 })
    return () => cpu.heal()
  }),
  sickMember('primary-has-a-slow-disk', 0, /its disk/, (_s, { disk }) => {
    disk.slowness = 200
    return () => (disk.slowness = 1)
  }),
  // The config leader shares the stalling host. It must hand over too.
  sickMember('host-of-the-primary-and-the-leader-stalls', 0, /stalls/, (s, host) => {
    const { leader } = s
    const cures = [stall(s, host), stall(s, leader)]
    return () => {
      check(s.leader !== leader, 'I18', () => `${leader.id} stalls, and still leads`)
      for (const cure of cures) cure()
    }
  }),
  sickMember('backup-loses-packets', 1, /loses packets/, ({ c }, { id }) => {
    c.network.packetLossByHost.set(id, 0.2)
    return () => c.network.packetLossByHost.delete(id)
  }),
  // Every member is alone in its zone. That explains a constant delay, but no lost packets.
  untilDone(
    'backup-in-another-zone-loses-packets',
    async (s) => {
      steady(s)
      const writer = new SteadyWriter(s, 100)
      const { id } = s.members[1]!
      s.c.network.packetLossByHost.set(id, 0.05)
      await s.sleep(20_000)
      check(writer.history.length === 2, 'I18', () => `${id} loses packets, and was not kept out`)
      writer.checkEpochs(id)
    },
    { zoned: true },
  ),
  untilDone(
    'members-in-other-zones-are-far-away',
    async (s) => {
      const writer = new SteadyWriter(s, 100)
      for (const { id } of s.members.slice(0, 2)) {
        s.c.network.delayByHost.set(id, 60)
        await s.sleep(9_000)
        s.c.network.delayByHost.delete(id)
      }
      checkNoFailover(writer.history)
    },
    { zoned: true },
  ),
  sickMember('busy-backup-has-a-slow-disk', 1, /its disk/, (s, { disk }) => {
    for (const { cpu } of s.members) repeat(s, 10, () => cpu.spend(s.c.kernel.now, 3.5))
    disk.slowness = 200
    return () => (disk.slowness = 1)
  }),
  sickMember('busy-backup-stalls', 1, /stalls/, (s, host) => {
    repeat(s, 10, () => host.cpu.spend(s.c.kernel.now, host.paused ? 0 : 6))
    return repeat(s, 800, () => host.pause(350, false))
  }),
  untilDone(
    'two-of-five-members-are-slow',
    async (s) => {
      const writer = new SteadyWriter(s, 100)
      const sick = s.members.slice(-2)
      for (const host of sick) slowLink(s, host)
      await writer.checkRecovers(8_000)
      writer.checkEpochs(...sick.map(({ id }) => id))
    },
    { wanted: 5 },
  ),
  // One value needs twelve seconds on every link. A spare then has to copy it, which takes longer still.
  untilDone(
    'large-value-crosses-thin-links',
    async (s) => {
      const writer = new SteadyWriter(s, 1_000)
      for (const host of s.c.replicas) s.c.network.bytesPerMsByHost.set(host.id, s.members.includes(host) ? 5 : 3)
      check((await s.client('large').put('x', 13_000, 60_000)) === 'ok', 'I18', () => 'the large write failed')
      await s.sleep(5_000)
      checkNoFailover(writer.history)
      s.members[2]!.crash()
      await s.sleep(24_000)
      check(s.running(3) && writer.history.at(-1)!.epoch === 3, 'I18', () => 'the spare was not allowed to finish')
    },
    { spares: 1 },
  ),
  // Probes are small, so only the log shows that the standby's link is still thin.
  untilDone('backup-has-a-thin-link', async (s) => {
    steady(s)
    const writer = new SteadyWriter(s, 100, 400)
    const { id } = s.members[1]!
    s.c.network.bytesPerMsByHost.set(id, 7)
    // The regular probes then never happen to queue behind records.
    s.c.network.delayByHost.set(id, 3)
    await writer.checkRecovers(10_000)
    await s.sleep(15_000)
    check(writer.history.length === 2, 'I16', () => `${id} was taken back while it was sick`)
  }),
  untilDone('primary-alone-has-a-thin-link', async (s) => {
    const writer = new SteadyWriter(s, 400, 10_000)
    const { id } = s.members[0]!
    s.c.network.bytesPerMsByHost.set(id, 40)
    await writer.checkRecovers(50_000)
    writer.checkEpochs(id)
  }),
  // The writes fill the link of any primary, and all disks are equally slow. One handover shows that no member is at fault.
  ...[1, 100].map((slowness) =>
    untilDone(`all-members-have-thin-links${slowness > 1 ? '-and-slow-disks' : ''}`, async (s) => {
      const writer = new SteadyWriter(s, 400, 10_000)
      for (const { id, disk } of s.members) {
        s.c.network.bytesPerMsByHost.set(id, 40)
        disk.slowness = slowness
      }
      await s.sleep(45_000)
      writer.checkEpochs()
    }),
  ),
  ...['seal', 'enter'].map((kind) =>
    untilDone(
      `all-servers-pause-during-${kind}`,
      async (s) => {
        steady(s)
        const { epoch } = s.c.oracle.registers
        const dead = s.members[2]!
        const pauseAll = (): void => s.c.hosts.forEach((host) => host === dead || host.pause(2_200, false))
        let sent = 0
        s.onMessage((_from, _to, m) => void (m.kind === kind && ++sent === 1 && s.c.kernel.after(0, pauseAll)))
        dead.crash()
        await s.sleep(5_000)
        check(s.c.oracle.registers.epoch === epoch + 1, 'I18', () => 'the failover did not survive the pause')
      },
      { wanted: 5 },
    ),
  ),
  // A slow member is out while the others compact their logs. When one of them dies, it must step in at once.
  untilDone(
    'member-dies-while-another-is-on-probation',
    async (s) => {
      steady(s)
      const writer = new SteadyWriter(s, 50, 200)
      const cure = slowLink(s, s.members[1]!)
      await s.sleep(14_000)
      cure()
      await s.sleep(1_000)
      const from = s.c.kernel.now
      s.members[1]!.crash()
      await s.sleep(600)
      writer.checkLongest(from, 100)
      const hasFollowed = writer.history.at(-1)!.catchUp.every(({ how }) => how !== 'full')
      check(hasFollowed, 'I18', () => 'the standby had to copy the whole state')
    },
    { idles: true, endsHeard: true, snapshotEveryBytes: 8_000, minLogBytesKept: 8_000 },
  ),
  // The attempts to add a spare back off. A failover must not wait for that.
  untilDone(
    'member-dies-while-a-spare-keeps-failing',
    async (s) => {
      steady(s)
      const writer = new SteadyWriter(s, 50)
      const failed = new Set<string>()
      const mend = s.onMessage((_from, _to, m) => {
        if (m.kind === 'learnReply') failed.add(Object.assign(m, { state: 'failed' }).attempt)
      })
      s.members[4]!.crash()
      await s.until(() => failed.size === 5)
      await s.sleep(20)
      const from = s.c.kernel.now
      s.members[3]!.crash()
      await s.sleep(1_000)
      writer.checkLongest(from, 100)
      mend()
    },
    { wanted: 5, spares: 1, idles: true, endsHeard: true },
  ),
  // One fault must not slow down the detection of the next.
  untilDone(
    'members-freeze-one-after-another',
    async (s) => {
      steady(s)
      const writer = new SteadyWriter(s, 10)
      await s.sleep(1_000)
      for (const [place, boundMs] of [
        [1, 250],
        [0, 600],
        [2, 250],
      ] as const) {
        const from = s.c.kernel.now
        s.members[place]!.pause(800, false)
        await s.sleep(3_500)
        writer.checkLongest(from, boundMs)
      }
    },
    { idles: true },
  ),
  untilDone('machines-block', async (s) => {
    const writer = new SteadyWriter(s, 250)
    for (const host of s.members.slice(0, 2)) {
      host.waitForMachine(6_000)
      await s.sleep(7_000)
    }
    checkNoFailover(writer.history)
  }),
  // The members' machines are busy all the time. That explains waits of some length, but not those for a slow link.
  sickMember('backup-with-a-busy-machine-has-a-slow-link', 1, /slow link/, (s, host) => {
    for (const member of s.members) repeat(s, 170, () => member.waitForMachine(10))
    return slowLink(s, host)
  }),
  untilDone('machine-of-a-backup-blocks-again-and-again', async (s) => {
    const writer = new SteadyWriter(s, 100)
    const busy = s.members[1]!
    repeat(s, 330, () => busy.waitForMachine(250))
    await s.sleep(10_000)
    checkNoFailover(writer.history)
  }),
  // A copy of a long history occupies the backup's link, which excuses it only for a while.
  untilDone('backup-with-a-slow-link-keeps-copying', async (s) => {
    steady(s)
    const writer = new SteadyWriter(s, 250)
    const sick = s.members[1]!
    s.onMessage((from, _to, m) => {
      if (from === sick.id && m.kind === 'report') Object.assign(m.timing!, { load: ['link'], busy: true })
    })
    slowLink(s, sick)
    await s.sleep(20_000)
    checkNoFailover(writer.history)
    await writer.checkRecovers(20_000)
    await s.sleep(10_000)
    check(writer.history.length === 2, 'I16', () => `${sick.id} was taken back while it was sick`)
  }),
  untilDone(
    'machine-blocks-during-a-failover',
    async (s) => {
      const writer = new SteadyWriter(s, 250)
      const [, blocked, dead] = s.members
      // Earlier calls must not use up the excuse.
      for (let call = 0; call < 10; call++) {
        blocked!.waitForMachine(300)
        await s.sleep(500)
      }
      blocked!.waitForMachine(3_500)
      s.crash(dead!)
      await writer.checkRecovers(10_000)
      writer.checkEpochs(dead!.id)
    },
    { wanted: 5 },
  ),
  untilDone(
    'machine-hangs-during-a-failover',
    async (s) => {
      const writer = new SteadyWriter(s, 250)
      const from = s.c.kernel.now
      s.members[1]!.waitForMachine(9_000)
      s.crash(s.members[2]!)
      await s.sleep(9_000)
      writer.checkLongest(from, 7_000)
    },
    { wanted: 5 },
  ),
  frozenMember('backup-freezes-during-steady-writes', 1, 250),
  // The backup serves no reads, so the failover has no lease to wait for.
  untilDone(
    'backup-dies-during-steady-writes',
    async (s) => {
      steady(s)
      const writer = new SteadyWriter(s, 10)
      await s.sleep(1_000)
      const from = s.c.kernel.now
      s.members[1]!.crash()
      await s.sleep(600)
      writer.checkLongest(from, 100)
    },
    { idles: true, endsHeard: true },
  ),
  frozenMember('backup-freezes-while-it-serves-reads', 1, 250, true),
  // A member seems to have ended just after it has begun to request short leases. Its last long lease still counts.
  untilDone(
    'member-seems-dead-after-its-first-short-lease',
    async (s) => {
      steady(s)
      const member = s.members[1]!
      const reader = s.reader(member)
      repeat(s, 20, () => void reader.read('other', 10))
      await s.sleep(3_000)
      const writer = new SteadyWriter(s, 10)
      let isShort = false
      s.onMessage(
        (from, _to, message) =>
          (isShort ||= from === member.id && message.kind === 'report' && message.leaseMs !== undefined),
      )
      await s.until(() => isShort)
      await s.sleep(5)
      member.pause(1_000, true)
      check(await s.until(() => s.running(2), 900), 'I18', () => `${member.id} was not replaced`)
      writer.checkEpochs(member.id)
    },
    { idles: true, endsHeard: true },
  ),
  frozenMember('primary-freezes-during-steady-writes', 0, 600),
  // One member is late now and then, so a pause of another proves little and gets the whole failure timeout.
  untilDone(
    'member-pauses-on-a-restless-machine',
    async (s) => {
      steady(s)
      const writer = new SteadyWriter(s, 10)
      await s.sleep(2_500)
      s.leader.pause(60, false)
      await s.sleep(100)
      s.members[1]!.pause(700, false)
      await s.sleep(1_000)
      writer.checkEpochs()
    },
    { idles: true },
  ),
  // A server is cured whenever it is out, and sick whenever it is a member. It must be kept out for longer each time.
  untilDone('member-is-sick-only-while-it-is-a-member', async (s) => {
    const writer = new SteadyWriter(s, 250)
    const sick = s.members[1]!
    repeat(s, 100, () => s.c.network.delayByHost.set(sick.id, s.members.includes(sick) ? 150 : 0))
    await s.sleep(55_000)
    writer.checkEpochs(sick.id)
  }),
  // Lost packets cause timeouts as well as lag. A timeout must not let such a member return sooner, unless its lag is long past.
  untilDone(
    'member-times-out-after-a-probation-for-lag',
    async (s) => {
      steady(s)
      const writer = new SteadyWriter(s, 250)
      const sick = s.members[1]!
      const isOut = (): boolean => !s.members.includes(sick)
      const returnsAfterTimeout = async (withinMs: number): Promise<boolean> => {
        sick.pause(1_500, false)
        await s.sleep(1_500)
        check(isOut(), 'I18', () => `${sick.id} did not time out`)
        return s.until(() => !isOut(), withinMs)
      }
      const cure = slowLink(s, sick)
      await s.until(isOut)
      cure()
      await s.until(() => !isOut())
      await s.sleep(1_000)
      check(!(await returnsAfterTimeout(9_000)), 'I16', () => `a timeout shortened the probation of ${sick.id}`)
      await s.until(() => !isOut())
      await s.sleep(31_000)
      check(await returnsAfterTimeout(2_000), 'I18', () => `${sick.id} is kept out for lag that is long past`)
      checkOnlySickRemoved(writer.history, [sick.id])
    },
    { healMs: 90_000 },
  ),
  // The primary spends most of its time on expensive requests. Its successor would have the same, so it stays until the load ends.
  untilDone('primary-is-overloaded', async (s) => {
    const writer = new SteadyWriter(s, 250)
    const { cpu } = s.members[0]!
    cpu.bytesPerMs = 0.095
    await s.sleep(9_000)
    cpu.heal()
    await s.sleep(2_000)
    await writer.checkHealthy()
    writer.checkEpochs()
  }),
  // All hosts are far apart, so none is to blame.
  untilDone('all-links-are-slow', async (s) => {
    const writer = new SteadyWriter(s, 100)
    for (const [i, id] of s.c.names.entries()) s.c.network.delayByHost.set(id, 15 + 5 * i)
    await s.sleep(8_000)
    writer.checkEpochs()
  }),
  // All servers share an overloaded machine. No reconfiguration can help, and the overload ends by itself.
  scripted(
    'all-servers-are-starved',
    async (s) => {
      const writer = new SteadyWriter(s, 50)
      for (const host of s.c.hosts) host.pause(150, false)
      await s.sleep(500)
      const end = starveAll(s)
      await s.sleep(15_000)
      end()
      await s.sleep(2_000)
      await writer.checkHealthy()
      writer.checkEpochs()
    },
    { spares: 1, healMs: 23_000 },
  ),
  // Only the replicas are starved, so the leader learns of it from their reports. A member that really has stopped is
  // still replaced.
  scripted(
    'all-replicas-are-starved-and-one-stops',
    async (s) => {
      const writer = new SteadyWriter(s, 50)
      for (const host of s.members) repeat(s, 700, () => host.pause(120, false))
      await s.sleep(900)
      s.members[1]!.pause(2_000, false)
      await s.sleep(2_500)
      writer.checkEpochs()
      s.cut(s.members[2]!.id, s.c.names)
      check(await s.until(() => s.running(2), 5_000), 'I18', () => 'a starved cluster waits for a dead member forever')
    },
    { healMs: 11_000 },
  ),
  // A disk that the config servers share with one member stands still, and blocks that member's process.
  scripted('shared-disk-stands-still', async (s) => {
    const writer = new SteadyWriter(s, 50)
    for (const { disk } of s.c.configs) disk.hanging = true
    s.members[1]!.pause(1_500, false)
    await s.sleep(1_550)
    for (const { disk } of s.c.configs) disk.release()
    await writer.checkHealthy()
    writer.checkEpochs()
  }),
  // The leader is starved, so the silence that it perceives proves little.
  scripted('leader-is-starved-while-a-member-hiccups', async (s) => {
    const writer = new SteadyWriter(s, 50)
    await stallTwice(s, s.leader)
    s.members[1]!.pause(1_500, false)
    await s.sleep(2_000)
    writer.checkEpochs()
  }),
  // One stall is no overload, and must not slow down the detection of a later fault.
  untilDone(
    'members-freeze-after-a-stall-of-the-leader',
    async (s) => {
      steady(s)
      const writer = new SteadyWriter(s, 250)
      for (const place of [1, 0]) {
        s.leader.pause(220, false)
        await s.sleep(400)
        const from = s.c.kernel.now
        s.members[place]!.pause(3_000, false)
        await s.sleep(5_000)
        writer.checkLongest(from, 1_200)
      }
    },
    { idles: true },
  ),
  // The leader could not have heard the member while it did not run itself.
  scripted('leader-and-a-member-pause-together', async (s) => {
    s.leader.pause(500, false)
    s.members[1]!.pause(1_150, false)
    await s.sleep(2_000)
    checkNoFailover(s.c.oracle.registers.newest!.history)
  }),
  untilDone('overloaded-leader-pauses', async (s) => {
    // A leader that has stalled for most of its life would hand over (S6).
    await s.sleep(5_000)
    const { leader } = s
    await stallTwice(s, leader)
    leader.pause(2_000, false)
    await s.sleep(3_000)
    check(s.leader === leader, 'I19', () => `the followers did not wait for ${leader.id}`)
  }),
  // An election needs two durable writes in a row, which here take longer than the usual election timeout.
  untilDone('config-leader-freezes-while-the-disks-are-slow', async (s) => {
    steady(s)
    for (const { disk } of s.c.configs) disk.slowness = 2_000
    await checkLeaderIsReplaced(s, 15_000)
  }),
  // A config server writes rarely, so its last few writes may be very old.
  untilDone('config-leader-freezes-long-after-slow-writes', async (s) => {
    steady(s)
    for (const { disk } of s.c.configs) disk.slowness = 500
    s.members[2]!.crash()
    await s.until(() => s.running(2))
    for (const { disk } of s.c.configs) disk.slowness = 1
    await s.sleep(12_000)
    await checkLeaderIsReplaced(s, 2_000)
  }),
  // The host of all config servers stops, and the leader is the last to run again.
  scripted('config-servers-pause-together', async (s) => {
    const { leader } = s
    for (const host of s.c.configs) host.pause(host === leader ? 1_700 : 1_500, false)
    await s.sleep(3_000)
    check(s.leader === leader, 'I19', () => `the followers did not wait for ${leader.id}`)
  }),
]
