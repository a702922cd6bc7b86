// Offers a cluster of Coppice ten times the load that it can sustain, and measures how it copes and recovers.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Db } from '@coppice/vkv'
import { markdownTable, whole } from '../base/markdown.ts'
import type { AtEnd } from '../base/tool.ts'
import { connect } from '../harness/sdk.ts'
import { coppiceUnderFaults, TIMEOUT_MS } from './clusters.ts'
import { load, percentile } from './load.ts'

const CLIENTS = 8
const CALLERS_PER_CLIENT = 16
const FACTOR = 10
/** Each write checks this many keys. Writes that are cheap for the servers would overload their generator first. */
const CHECKED_KEYS = 16_000
/** A short ttl, and the default of locks and sessions. */
const TTLS_MS = [2_000, 10_000]
const WARM_UP_MS = 5_000
/** The peak is measured for this long before and after the overload, because the speed of a shared host drifts. */
const PEAK_MS = 6_000
/** A generator that falls further behind than this many ms skips writes, and offers fewer. */
const MAX_BEHIND_MS = 250
const AFTER_MS = 6_000
/** A put is as fast as usual if it takes at most this long, or three times the healthy 99th percentile. */
const NORMAL_MS = 50

export interface OverloadResult {
  /** Writes a second: with a fixed number of callers, started during the overload, and succeeding during it. */
  readonly peak: number
  readonly offered: number
  readonly goodput: number
  readonly epochs: number
  readonly lost: readonly { readonly ttl: number; readonly locks: number; readonly sessions: number }[]
  /** From the end of the load to the start of the last put that failed or was slow. */
  readonly recoveryMs: number
}

export async function measureOverload(atEnd: AtEnd, dir: string, seconds: number): Promise<OverloadResult> {
  const cluster = await coppiceUnderFaults(atEnd, dir, undefined)
  const dbs = await Promise.all(Array.from({ length: CLIENTS }, () => connect(cluster.url, { timeout: TIMEOUT_MS })))
  atEnd(async () => void (await Promise.all(dbs.map((db) => db.close()))))
  const write = await expensiveWrite(dbs[0]!)
  await closedLoop(dbs, write, WARM_UP_MS)
  const peakBefore = await closedLoop(dbs, write, PEAK_MS)

  const epoch = await cluster.epoch()
  // The connections that cause the overload also hold the locks and the sessions.
  const held = await Promise.all(
    TTLS_MS.map(async (ttl) => ({
      ttl,
      locks: await Promise.all(dbs.map((db, i) => db.lock(`lock/${ttl}/${i}`, { ttl }))),
      sessions: await Promise.all(dbs.map((db) => db.session({ ttl }))),
    })),
  )
  const endPuts = load(100, (key) => dbs[0]!.kv.put(key, 'x'))
  await sleep(1_000)
  const begunAt = performance.now()
  const { offered, goodput } = await openLoop(dbs, write, FACTOR * peakBefore, 1_000 * seconds)
  const endedAt = performance.now()
  await sleep(AFTER_MS)
  const puts = await endPuts()
  const healthy = puts.filter(({ at, ms }) => at + ms < begunAt)
  const normalMs = Math.max(NORMAL_MS, 3 * percentile(healthy, 0.99))
  const lastSlow = puts.findLast(({ ms }) => ms > normalMs)?.at ?? endedAt
  const peakAfter = await closedLoop(dbs, write, PEAK_MS)
  return {
    peak: (peakBefore + peakAfter) / 2,
    offered,
    goodput,
    epochs: (await cluster.epoch()) - epoch,
    lost: held.map(({ ttl, locks, sessions }) => ({ ttl, locks: countLost(locks), sessions: countLost(sessions) })),
    recoveryMs: Math.max(0, lastSlow - endedAt),
  }
}

function countLost(held: readonly { readonly valid: boolean }[]): number {
  return held.filter(({ valid }) => !valid).length
}

export function overloadTable(result: OverloadResult): string {
  const { peak, offered, goodput, epochs, lost, recoveryMs } = result
  const rows = Object.entries({
    'peak, writes a second': peak,
    'offered, writes a second': offered,
    'goodput, % of the peak': (100 * goodput) / peak,
    'new epochs': epochs,
    ...Object.fromEntries(
      lost.flatMap(({ ttl, locks, sessions }) => [
        [`lost locks with a ttl of ${ttl / 1_000} s, of ${CLIENTS}`, locks] as const,
        [`lost sessions with a ttl of ${ttl / 1_000} s, of ${CLIENTS}`, sessions] as const,
      ]),
    ),
    'until latency is normal, ms': recoveryMs,
  })
  return markdownTable(
    ['ten times the load', 'coppice'],
    rows.map(([name, value]) => [name, whole(value)]),
    1,
  )
}

type Write = (db: Db) => Promise<unknown>

async function expensiveWrite({ kv }: Db): Promise<Write> {
  const written = await Promise.all(Array.from({ length: CHECKED_KEYS }, (_, i) => kv.put(`checked/${i}`, 'x')))
  const since = written.at(-1)!.version + 1
  return (db) => db.kv.txn().unchanged({ prefix: 'checked/' }, since, CHECKED_KEYS).put('written', 'x').commit()
}

/** Returns the writes a second of callers that each wait for their previous write. */
async function closedLoop(dbs: readonly Db[], write: Write, ms: number): Promise<number> {
  const begunAt = performance.now()
  let writes = 0
  const call = async (db: Db): Promise<void> => {
    for (; performance.now() - begunAt < ms; writes++) await write(db)
  }
  await Promise.all(dbs.flatMap((db) => Array.from({ length: CALLERS_PER_CLIENT }, () => call(db))))
  return (1_000 * writes) / (performance.now() - begunAt)
}

/** Starts writes at a fixed rate. */
async function openLoop(
  dbs: readonly Db[],
  write: Write,
  perSecond: number,
  ms: number,
): Promise<Pick<OverloadResult, 'offered' | 'goodput'>> {
  const begunAt = performance.now()
  let started = 0
  let succeeded = 0
  let due = 0
  const count = (): void => void succeeded++
  const isShed = (): void => undefined
  for (let last = begunAt; last - begunAt < ms;) {
    await sleep(5)
    const now = performance.now()
    due += (Math.min(MAX_BEHIND_MS, now - last) * perSecond) / 1_000
    last = now
    for (; started < due; started++) write(dbs[started % dbs.length]!).then(count, isShed)
  }
  const seconds = (performance.now() - begunAt) / 1_000
  return { offered: started / seconds, goodput: succeeded / seconds }
}
