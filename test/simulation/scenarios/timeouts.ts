// Directed scenarios about the timeouts of members and config leaders (PROTOCOL 2.8, S1 to S3).
import { check, type Host } from '@coppice/sim/internal/kit'
import { checkNoFailover } from '../kit/progress.ts'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, scripted } from '../kit/script.ts'
import { repeat, starveAll, steady, SteadyWriter, untilDone } from '../kit/slow-kit.ts'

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

export const TIMEOUT_SCENARIOS: readonly Scenario[] = [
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
      // Health is checked every 100 ms, so a shorter pause may make no check late enough to count.
      s.leader.pause(150, false)
      await s.sleep(190)
      s.members[1]!.pause(700, false)
      await s.sleep(1_000)
      writer.checkEpochs()
    },
    { idles: true },
  ),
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
