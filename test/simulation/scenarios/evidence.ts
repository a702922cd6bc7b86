// Scenarios in which disks are rolled back while the one with the newest writes is away (PROTOCOL 2, M6, M9, M10).
import type { Copies, ReplicaHost } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import type { Script } from '../kit/script.ts'
import { DECIDED_MS, expect, withCopies, type Three } from './copies.ts'

/**
 * Makes `writes` writes, crashes all replicas and the config leader `pauseMs` later, and starts the backups from older
 * disks. Returns the old primary, which is still down. A fence crashes it, as in production.
 */
async function rollBackTwo(s: Script, copies: Copies, writes: number, pauseMs: number): Promise<ReplicaHost> {
  const { c, leader } = s
  const client = s.client('writer')
  await client.puts('before', 2)
  await s.sleep(300)
  const [intact, ...others] = s.members as Three<ReplicaHost>
  const older = others.map((host) => copies.take(host, { address: host.address }))
  await client.puts('lost', writes)
  await s.sleep(pauseMs)
  s.crash(leader, ...c.replicas)
  if (pauseMs === 0) intact.forgetTime()
  copies.expectFork()
  c.onEvent = (node, name) =>
    name === 'historyForked' && node === intact.id && c.kernel.after(0, () => intact.crash('fenced'))
  for (const copy of older) copies.startInstead(copy)
  return intact
}

const membersIn = ({ c }: Script): readonly string[] => c.leader?.view?.chosen('main')?.members ?? []

async function untilForked(s: Script): Promise<void> {
  expect(await s.until(() => membersIn(s).length === 2, DECIDED_MS), 'the two older disks continue')
}

async function expectFenced(s: Script, host: ReplicaHost): Promise<void> {
  const { end } = host.store
  host.start()
  expect((await s.until(() => !host.alive, DECIDED_MS)) && host.store.end === end, 'the writes are kept and reported')
}

/** Makes the config leader as blind as one that no longer lists the epoch. */
function hideCommits(s: Script): void {
  s.lose((_from, _to, message) => {
    if (message.kind === 'report') delete message.committedIn
    return false
  })
}

export const EVIDENCE_SCENARIOS: readonly Scenario[] = [
  withCopies('power-cut-follows-the-last-write', async (s, copies) => {
    const intact = await rollBackTwo(s, copies, 3, 0)
    await untilForked(s)
    // Only the config leader can notice the writes of a replica that is not asked to join.
    s.lose((_from, _to, { kind }) => kind === 'learn')
    await expectFenced(s, intact)
  }),

  withCopies('same-disks-start-twice', async (s, copies) => {
    await s.client('writer').puts('x', 2)
    const hosts = [...s.c.configs.slice(1), ...s.members.slice(1)]
    const starts = [0, 1].map(() => hosts.map((host) => copies.take(host, { address: host.address })))
    s.crash(...s.c.hosts)
    copies.expectFork()
    const epochs = new Set<number>()
    for (const start of starts) {
      for (const copy of start) copies.startInstead(copy)
      await untilForked(s)
      epochs.add(s.leader.view!.chosen('main')!.epoch)
      s.crash(...start)
    }
    expect(epochs.size === 2, 'the two histories number their epochs differently')
  }),

  withCopies('group-lacks-a-single-old-write', async (s, copies) => {
    const intact = await rollBackTwo(s, copies, 1, 1_500)
    await untilForked(s)
    await expectFenced(s, intact)
  }),

  withCopies('group-lacks-a-write-of-unknown-outcome', async (s, copies) => {
    const intact = await rollBackTwo(s, copies, 1, 0)
    const last = intact.store.records.at(-1)!
    await untilForked(s)
    intact.start()
    expect(await s.until(() => membersIn(s).length === 3, DECIDED_MS), 'the replica rejoins')
    expect(intact.store.setAside.includes(last), 'the write is set aside')
  }),

  withCopies('learner-finds-the-fork-in-the-log', async (s, copies) => {
    const intact = await rollBackTwo(s, copies, 3, 0)
    await untilForked(s)
    hideCommits(s)
    await expectFenced(s, intact)
  }),

  withCopies(
    'learner-finds-the-fork-in-a-snapshot',
    async (s, copies) => {
      const intact = await rollBackTwo(s, copies, 3, 0)
      await untilForked(s)
      const client = s.client('later')
      const isCompacted = ({ alive, store }: ReplicaHost): boolean =>
        !alive || (store.records[0]?.firstIndex ?? Infinity) > intact.store.end
      while (!s.c.replicas.every(isCompacted)) await client.puts('after', 10)
      hideCommits(s)
      await expectFenced(s, intact)
    },
    { snapshotEveryBytes: 6_000, minLogBytesKept: 0 },
  ),

  withCopies('intact-member-returns-before-the-activation', async (s, copies) => {
    const intact = await rollBackTwo(s, copies, 3, 0)
    let hasReported = false
    s.lose((from, to, { kind }) => {
      if (kind === 'enter' && !intact.alive && !hasReported) s.c.kernel.after(0, () => intact.start())
      if (kind === 'report' && from === intact.id && to === s.c.leader?.id)
        s.c.kernel.after(50, () => (hasReported = true))
      return kind === 'enterReply' && !hasReported
    })
    expect(
      await s.until(() => intact.view?.activated === true && intact.view.meta.epoch > 1, 2 * DECIDED_MS),
      'the group continues the intact log',
    )
  }),

  withCopies(
    'older-disk-returns-with-an-empty-spare',
    async (s, copies) => {
      await s.client('writer').puts('before', 2)
      const [intact, outdated] = s.members as Three<ReplicaHost>
      const spare = s.c.replicas.find((host) => !s.members.includes(host))!
      const older = copies.take(outdated, { address: outdated.address })
      await s.client('later').puts('x', 3)
      const { epoch } = s.c.oracle.registers
      s.crash(s.leader, ...s.c.replicas.filter((host) => host !== spare))
      copies.startInstead(older)
      await s.sleep(DECIDED_MS)
      expect(s.c.oracle.registers.epoch === epoch, 'the group waits for a majority')
      intact.start()
      await s.sleep(3_000)
    },
    { spares: 1 },
  ),
]
