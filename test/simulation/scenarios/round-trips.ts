// Directed scenarios that count the round trips, messages and disk writes of a put (PROTOCOL 5 R12, 4 C1, C3).
import type { Message } from '@coppice/protocol'
import { check } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import type { Script } from '../kit/script.ts'
import { repeat, steady, untilDone } from '../kit/slow-kit.ts'

const PUTS = 300
/** The primary needs up to this long to notice that its backups are further away than before. */
const ADAPT_MS = 1_500
/** The time of one message between remote hosts. */
const REMOTE_MS = 10
const LAG_SAMPLES = 30

/** Means over all puts. Messages are those of one backup, and syncs those of the primary. */
type Costs = Record<'putMs' | 'commitNoticeMs' | 'appends' | 'acks' | 'commits' | 'syncs', number>

interface Setting {
  readonly roundTripMs: number
  readonly diskMs: number
  /** The mean interval between two puts, which arrive at random. */
  readonly everyMs: number
}

async function measure(s: Script, { roundTripMs, everyMs }: Setting): Promise<Costs> {
  const { kernel, network, random } = s.c
  const [primary, ...backups] = s.members
  steady(s)
  for (const { id } of backups) network.delayByHost.set(id, roundTripMs / 2)
  const client = s.client('writer')
  for (const end = kernel.now + ADAPT_MS; kernel.now < end; await s.sleep(10)) await client.puts('warm', 1)

  const sent = new Map(network.sent)
  const syncs = primary!.disk.commits
  const sums = { started: 0, ended: 0, putMs: 0, commitNoticeMs: 0 }
  const put = async (): Promise<void> => {
    const begunAt = kernel.now
    await client.puts(`k${sums.started++}`, 1)
    const answeredAt = kernel.now
    const { commitIndex } = primary!.view!
    await s.until(() => backups.every(({ view }) => view!.commitIndex >= commitIndex))
    sums.putMs += answeredAt - begunAt
    sums.commitNoticeMs += kernel.now - answeredAt
    sums.ended++
  }
  const stop = repeat(
    s,
    () => random.exponential(everyMs),
    () => sums.started < PUTS && client.host.run(() => void put()),
  )
  await s.until(() => sums.ended === PUTS)
  stop()
  const perPut = (kind: Message['kind']): number => (network.sent.get(kind)! - sent.get(kind)!) / backups.length / PUTS
  return {
    putMs: sums.putMs / PUTS,
    commitNoticeMs: sums.commitNoticeMs / PUTS,
    appends: perPut('append'),
    acks: perPut('appendAck'),
    commits: perPut('commit'),
    syncs: (primary!.disk.commits - syncs) / PUTS,
  }
}

function costsAtMost(name: string, setting: Setting, limits: Partial<Costs>): Scenario {
  const body = async (s: Script): Promise<void> => {
    const costs = await measure(s, setting)
    for (const [cost, limit] of Object.entries(limits))
      check(costs[cost as keyof Costs] <= limit, 'I18', () => `${cost} exceeds ${limit}: ${JSON.stringify(costs)}`)
  }
  return untilDone(name, body, { latencyMs: 0.05, diskMs: setting.diskMs })
}

/** Starts writes of one key, and reads of it at each backup. Returns a function that ends them. */
function readAtRemoteBackups(s: Script): () => void {
  steady(s)
  const client = s.client('writer')
  const readers = s.members.slice(1).map((backup) => s.reader(backup))
  const stops = [
    repeat(s, REMOTE_MS, () => client.host.run(() => void client.put('k'))),
    ...readers.map((reader) => repeat(s, 7.3 * REMOTE_MS, () => void reader.read('k', 7 * REMOTE_MS))),
  ]
  return () => stops.forEach((stop) => stop())
}

/** Returns the mean time by which a backup learns of a commit later than the primary. */
async function commitLagMs(s: Script): Promise<number> {
  const [primary, backup] = s.members
  let sum = 0
  for (let sample = 0; sample < LAG_SAMPLES; sample++) {
    const { commitIndex } = primary!.view!
    await s.until(() => primary!.view!.commitIndex > commitIndex)
    const committedAt = s.c.kernel.now
    await s.until(() => backup!.view!.commitIndex > commitIndex)
    sum += s.c.kernel.now - committedAt
  }
  return sum / LAG_SAMPLES
}

export const ROUND_TRIP_SCENARIOS: readonly Scenario[] = [
  untilDone(
    'remote-backups-count-acknowledgements',
    async (s) => {
      const stop = readAtRemoteBackups(s)
      await s.sleep(ADAPT_MS)
      const commitsBefore = s.c.network.sent.get('commit')!
      const lagMs = await commitLagMs(s)
      const commits = s.c.network.sent.get('commit')! - commitsBefore
      check(commits < LAG_SAMPLES / 2, 'I18', () => `${LAG_SAMPLES} commits cost ${commits} commit messages`)
      check(lagMs < REMOTE_MS / 2, 'I18', () => `a backup learns of a commit ${lagMs} ms after the primary`)
      // Each member in turn is the last one to store the records.
      for (const { disk } of s.members) {
        disk.slowness = 100
        await s.sleep(10 * REMOTE_MS)
        disk.slowness = 1
        await s.sleep(30 * REMOTE_MS)
      }
      s.members[0]!.crash()
      await s.until(() => s.running(2))
      await s.sleep(30 * REMOTE_MS)
      stop()
    },
    { latencyMs: REMOTE_MS },
  ),
  costsAtMost(
    'puts-cross-regions-in-one-round-trip',
    { roundTripMs: 20, diskMs: 0.3, everyMs: 3 },
    { putMs: 21, commitNoticeMs: 10.6, appends: 1, acks: 1, commits: 1, syncs: 1 },
  ),
  costsAtMost(
    'puts-cross-zones-in-one-round-trip',
    { roundTripMs: 2, diskMs: 0.3, everyMs: 3 },
    { putMs: 3, commitNoticeMs: 1.6, appends: 1, acks: 1, commits: 1, syncs: 1 },
  ),
  costsAtMost(
    'puts-share-records-while-the-disk-is-busy',
    { roundTripMs: 20, diskMs: 4, everyMs: 1 },
    { putMs: 32, appends: 0.33, syncs: 0.33 },
  ),
  costsAtMost(
    'puts-share-records-between-near-members',
    { roundTripMs: 0, diskMs: 0.3, everyMs: 0.1 },
    { appends: 0.19, commits: 0.02, syncs: 0.19 },
  ),
]
