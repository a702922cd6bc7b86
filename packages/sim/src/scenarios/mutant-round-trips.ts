// Directed scenarios that count the round trips, messages and disk writes of a put (PROTOCOL 5 R12, 4 C1).
import type { Message } from '@coppice/protocol'
import { check } from '../kernel/violation.js'
import type { Script } from './mutant-kit.js'
import type { Scenario } from './scenarios.js'
import { repeat, steady, untilDone } from './slow-kit.js'

const PUTS = 300
/** The primary needs up to this long to notice that its backups are further away than before. */
const ADAPT_MS = 1_500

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

export const ROUND_TRIP_SCENARIOS: readonly Scenario[] = [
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
