// Directed scenarios about the lag rule and probation (PROTOCOL 2.8, S4 to S6).
import { check } from '@coppice/sim/internal/kit'
import { checkNoFailover, checkOnlySickRemoved } from '../kit/progress.ts'
import type { Scenario } from '../kit/scenario.ts'
import { repeat, sickMember, slowLink, stall, steady, SteadyWriter, untilDone } from '../kit/slow-kit.ts'

export const LAG_SCENARIOS: readonly Scenario[] = [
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
  untilDone(
    'two-of-five-members-share-a-distant-zone',
    async (s) => {
      const writer = new SteadyWriter(s, 100)
      for (const id of ['r2', 'r5']) s.c.network.delayByHost.set(id, 40)
      await s.sleep(12_000)
      checkNoFailover(writer.history)
    },
    { zoned: true, wanted: 5 },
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
      check(hasFollowed, 'I18', () => 'the server on probation had to copy the whole state')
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
  // A server is cured whenever it is out, and sick whenever it is a member. It must be kept out for longer each time.
  untilDone(
    'member-is-sick-only-while-it-is-a-member',
    async (s) => {
      const writer = new SteadyWriter(s, 250)
      const sick = s.members[1]!
      repeat(s, 100, () => s.c.network.delayByHost.set(sick.id, s.members.includes(sick) ? 150 : 0))
      // I16 limits the epochs of a whole minute, and this time ends well within the fourth probation.
      await s.sleep(80_000)
      writer.checkEpochs(sick.id)
    },
    { healMs: 90_000 },
  ),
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
  // All hosts are far apart, so none is to blame.
  untilDone('all-links-are-slow', async (s) => {
    const writer = new SteadyWriter(s, 100)
    for (const [i, id] of s.c.names.entries()) s.c.network.delayByHost.set(id, 15 + 5 * i)
    await s.sleep(8_000)
    writer.checkEpochs()
  }),
]
