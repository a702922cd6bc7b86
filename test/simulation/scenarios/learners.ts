// Directed scenarios about servers that learn the state before they become members (PROTOCOL 2.2).
import { check, type ReplicaHost } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, scripted } from '../kit/script.ts'
import { stall, SteadyWriter, untilDone } from '../kit/slow-kit.ts'

export const LEARN_SCENARIOS: readonly Scenario[] = [
  // A spare starts to copy the state, and its source dies before sending the first byte. The spare must still join,
  // although the source never returns.
  scripted(
    'source-of-a-learner-dies',
    async (s) => {
      const client = s.client('writer')
      await client.puts('x', 3)
      let dead = false
      s.onMessage((_from, to, message) => {
        if (dead || message.kind !== 'fetchLog') return
        dead = true
        s.crash(s.replica(to))
      })
      const [first, second] = s.members
      const spare = s.c.replicas.find((r) => !s.members.includes(r))!
      s.c.requestReconfiguration([first!, second!, spare])
      const joined = await s.until(() => s.members.includes(spare) && s.running(3), 4_000)
      check(joined, 'I10', () => 'the spare never joins')
      await client.puts('x', 2)
    },
    { spares: 1, healMs: 9_000 },
  ),
  // The config leader dies when only the spare has entered the new epoch. The next leader gets the operator's request
  // before the report of the old primary, which alone knows that the old epoch is sealed.
  scripted(
    'only-the-spare-has-entered',
    async (s) => {
      const client = s.client('writer')
      await client.puts('x', 3)
      const [primary, ...backups] = s.members
      const spare = s.c.replicas.find((r) => !s.members.includes(r))!
      const enter = s.lose((_from, to, { kind }) => kind === 'enter' && to !== spare.id)
      let hasEntered = false
      s.c.onEvent = (_node, name) => (hasEntered ||= name === 'entered')
      s.c.requestReconfiguration([spare, ...backups])
      await s.until(() => hasEntered)
      s.crash(s.leader)
      enter()
      const report = s.lose((from, _to, { kind }) => kind === 'report' && from === primary!.id)
      let hasBegun = false
      s.c.onEvent = (_node, name) => {
        if (name === 'leaderElected') s.c.requestReconfiguration([spare, ...backups])
        hasBegun ||= name === 'attemptBegun'
      }
      await s.until(() => hasBegun)
      await s.sleep(100)
      report()
      check(await s.until(() => s.members[0] === spare, 6_000), 'I10', () => "the operator's change has failed")
      await client.puts('x', 2)
    },
    { spares: 1, healMs: 15_000 },
  ),
  // All members have compacted their logs, so a joining spare receives a snapshot. The spare must then know the same
  // client sessions as the other members.
  scripted(
    'spare-learns-a-snapshot',
    async (s) => {
      const client = s.client('writer')
      while (s.members.some((r) => r.view!.base === 1)) await client.puts('x', 20)
      let chunks = 0
      s.onMessage((_from, _to, message) => (chunks += message.kind === 'snapshotChunk' ? 1 : 0))
      const spare = s.c.replicas.find((r) => !s.members.includes(r))!
      s.c.requestReconfiguration([...s.members.slice(0, 2), spare])
      check(await s.until(() => s.members.includes(spare) && s.running(2), 4_000), 'I10', () => 'the spare never joins')
      check(chunks > 0, 'I10', () => 'the spare was not shipped a snapshot')
      await client.puts('x', 2)
    },
    { spares: 1, healMs: 9_000, snapshotEveryBytes: 1_500, minLogBytesKept: 0 },
  ),
  // A spare is killed when it has received all chunks of a snapshot except the last. After its restart, the spare
  // resumes the transfer with the chunks that it has.
  scripted(
    'killed-learner-goes-on',
    async (s) => {
      const { spare, release } = await killHalfway(s)
      release()
      spare.start()
      const joined = await s.until(() => s.members.includes(spare) && s.running(2), 9_000)
      check(joined, 'I10', () => 'the spare never joins')
      await s.client('later').puts('x', 2)
    },
    { spares: 1, healMs: 30_000, snapshotEveryBytes: 1_500, minLogBytesKept: 0 },
  ),
  // A spare is killed during a snapshot transfer. When the spare returns, all members have a newer snapshot, so the
  // transfer starts over.
  scripted(
    'killed-learner-finds-another-snapshot',
    async (s) => {
      const { spare, release } = await killHalfway(s)
      const had = s.members.map((r) => r.store.snapshot!.snapshotId)
      const client = s.client('later')
      while (s.members.some((r) => had.includes(r.store.snapshot!.snapshotId))) await client.puts('x', 20)
      release()
      spare.start()
      const joined = await s.until(() => s.members.includes(spare) && s.running(2), 9_000)
      check(joined, 'I10', () => 'the spare never joins')
      await client.puts('x', 2)
    },
    { spares: 1, healMs: 60_000, snapshotEveryBytes: 1_500, minLogBytesKept: 0 },
  ),
  // One member has compacted its log, and another still has its whole log. The first member sends half of its snapshot
  // to a spare and dies. The spare must then go back to the state that it had before the transfer, and become a member
  // by applying the second member's log.
  scripted(
    'snapshot-ends-halfway',
    async (s) => {
      const client = s.client('writer')
      const cut = (): ReplicaHost[] => s.members.filter((r) => r.view!.base > 1)
      while (cut().length === 0) await client.puts('x', 1)
      const [first] = cut()
      const whole = s.members.filter((r) => r !== first && r.view!.base === 1)
      // All three members compacted at once, so this seed has nothing to test.
      if (whole.length < 2) return
      s.c.requestReconfiguration([...whole, first!])
      await s.until(() => s.members.at(-1) === first && s.running(2), 4_000)
      const spare = s.c.replicas.find((r) => !s.members.includes(r))!
      s.onMessage((from, _to, message) => {
        if (message.kind === 'snapshotChunk' && from === first!.id && message.chunk === 1) s.crash(first!)
      })
      s.c.requestReconfiguration([...whole, spare])
      const joined = await s.until(() => s.members.includes(spare) && s.running(3), 6_000)
      check(joined, 'I10', () => 'the spare never joins')
      // Keep writing until the spare has written a snapshot of its own.
      while (spare.view!.base === 1) await client.puts('x', 10)
    },
    { spares: 1, healMs: 12_000, snapshotEveryBytes: 6_000, minLogBytesKept: 0 },
  ),
  // The first round takes seconds, so its end is far behind the log. ENTER must not copy the rest with writes paused.
  untilDone(
    'spare-learns-over-a-thin-link',
    async (s) => {
      const { writer, spare } = await beginSlowCopy(s, 3_000)
      const from = s.c.kernel.now
      check(await s.until(() => s.members.includes(spare), 30_000), 'I10', () => 'the spare never joins')
      await s.sleep(1_000)
      writer.checkLongest(from, 1_000)
    },
    { spares: 1 },
  ),
  untilDone(
    'member-becomes-slow-while-a-spare-learns',
    async (s) => {
      const { writer } = await beginSlowCopy(s, 10_000)
      const sick = s.members[1]!
      stall(s, sick)
      check(await s.until(() => !s.members.includes(sick), 8_000), 'I18', () => `${sick.id} waits for the copy`)
      await writer.checkHealthy()
    },
    { wanted: 5, spares: 1 },
  ),
  untilDone(
    'member-becomes-slow-while-an-operator-adds-a-spare',
    async (s) => {
      const replace = (spare: ReplicaHost): void => s.c.requestReconfiguration([...s.members.slice(0, -1), spare])
      const { writer, spare } = await beginSlowCopy(s, 10_000, replace)
      const sick = s.members[1]!
      const cure = stall(s, sick)
      check(await s.until(() => !s.members.includes(sick), 8_000), 'I18', () => `${sick.id} waits for the copy`)
      await writer.checkHealthy()
      cure()
      check(await s.until(() => s.members.includes(spare), 30_000), 'I10', () => "the operator's change was dropped")
    },
    { wanted: 5, spares: 1 },
  ),
]

/** Replaces a backup under steady writes, by default by killing it. The spare needs about `copyMs` for the log so far. */
async function beginSlowCopy(
  s: Script,
  copyMs: number,
  replace = (_spare: ReplicaHost): void => s.crash(s.members.at(-1)!),
): Promise<{ writer: SteadyWriter; spare: ReplicaHost }> {
  const bytesPerMs = 10
  const spare = s.c.replicas.find((r) => !s.members.includes(r))!
  s.c.network.bytesPerMsByHost.set(spare.id, bytesPerMs)
  await s.client('bulk').put('x', undefined, copyMs * bytesPerMs)
  const writer = new SteadyWriter(s, 100, 400)
  replace(spare)
  let isCopying = false
  s.onMessage((from, _to, { kind }) => (isCopying ||= from === spare.id && kind === 'fetchLog'))
  await s.until(() => isCopying)
  return { writer, spare }
}

/**
 * Starts to add a spare, and kills the spare when its disk has all chunks of a snapshot's state except the last.
 * That chunk is dropped until `release` is called.
 */
async function killHalfway(s: Script): Promise<{ spare: ReplicaHost; release: () => void }> {
  const client = s.client('writer')
  while (s.members.some((r) => r.view!.base === 1)) await client.puts('x', 20)
  const spare = s.c.replicas.find((r) => !s.members.includes(r))!
  let last = -1
  const release = s.lose((from, to, m) => {
    if (m.kind !== 'snapshotChunk' || to !== spare.id) return false
    // The chunks of the journal follow those of the state, and are not kept through a restart.
    if (m.chunk === 0) last = s.replica(from).store.snapshot!.chunks - 1
    return m.chunk === last
  })
  s.c.requestReconfiguration([...s.members.slice(0, 2), spare])
  const halfway = await s.until(() => {
    const { unfinished } = spare.store
    return unfinished !== undefined && unfinished.have.length === last
  }, 4_000)
  check(halfway, 'I10', () => 'the spare gets no snapshot')
  s.crash(spare)
  return { spare, release }
}
