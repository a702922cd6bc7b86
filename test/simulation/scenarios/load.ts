// Directed scenarios about load, which is no fault (PROTOCOL 2.8, S7).
import { check } from '@coppice/sim/internal/kit'
import { checkNoFailover } from '../kit/progress.ts'
import type { Scenario } from '../kit/scenario.ts'
import { repeat, sickMember, slowLink, steady, SteadyWriter, untilDone } from '../kit/slow-kit.ts'

export const LOAD_SCENARIOS: readonly Scenario[] = [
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
  // Probes are small, so only the log shows that the removed member's link is still thin. A zone would excuse this delay.
  untilDone(
    'backup-has-a-thin-link',
    async (s) => {
      steady(s)
      const writer = new SteadyWriter(s, 100, 400)
      const { id } = s.members[1]!
      s.c.network.bytesPerMsByHost.set(id, 7)
      // The regular probes then never happen to queue behind records.
      s.c.network.delayByHost.set(id, 3)
      await writer.checkRecovers(10_000)
      await s.sleep(15_000)
      check(writer.history.length === 2, 'I16', () => `${id} was taken back while it was sick`)
    },
    { zoned: false },
  ),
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
  // Under a light load a backup reports rarely. That silence is not time that its machine has taken.
  untilDone(
    'backup-that-reports-rarely-has-a-slow-link-and-short-calls',
    async (s) => {
      steady(s)
      const writer = new SteadyWriter(s, 250)
      const sick = s.members[1]!
      repeat(s, 70, () => sick.waitForMachine(1))
      await s.sleep(5_000)
      slowLink(s, sick)
      await writer.checkRecovers(8_000)
      writer.checkEpochs(sick.id)
    },
    { zoned: false, idles: true },
  ),
  // Records queue on the way to one backup. That does not show that they fill the primary's own link.
  untilDone(
    'primary-loses-packets-beside-a-backup-on-a-thin-link',
    async (s) => {
      steady(s)
      // Each record needs 200 ms on the thin link, so the primary sees it progress, and no backlog grows.
      const writer = new SteadyWriter(s, 250, 2_000)
      const [lossy, thin] = s.members.map(({ id }) => id) as [string, string]
      repeat(s, 430, () => s.members.forEach((member) => member.waitForMachine(1)))
      s.c.network.packetLossByHost.set(lossy, 0.25)
      s.c.network.delayByHost.set(thin, 130)
      s.c.network.bytesPerMsByHost.set(thin, 10)
      const hasLeft = await s.until(() => s.members.every(({ id }) => id !== lossy), 10_000)
      check(hasLeft, 'I18', () => `${lossy} loses packets, and stays a member`)
      await writer.checkRecovers(12_000)
      writer.checkEpochs(lossy, thin)
    },
    { wanted: 5, zoned: false, idles: true },
  ),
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
      if (from === sick.id && m.kind === 'report') Object.assign(m.timing!, { load: ['link'] })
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
]
