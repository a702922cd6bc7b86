// Kills and freezes the members of one cluster in turn, each soon after the previous one has returned.
import { setTimeout as sleep } from 'node:timers/promises'
import { markdownTable, whole } from '../base/markdown.ts'
import { note, type AtEnd } from '../base/tool.ts'
import { startServers } from '../harness/coppice.ts'
import { TIMEOUT_MS, VALUE } from './clusters.ts'
import { load, percentile } from './load.ts'

export const SERIES = ['backup-killed', 'backup-freezes', 'primary-killed', 'primary-freezes'] as const
const LARGE_VALUE = 'x'.repeat(1024 * 1024)
const LARGE_KEYS = 8
/** The time for a new cluster to finish its snapshots and to compile its hot code, in ms. */
const WARM_UP_MS = 8_000

interface SeriesOptions {
  readonly dir: string
  readonly runs: number
  /** The time between a return and the next fault. */
  readonly seconds: number
  readonly historyMiB: number
  readonly spares: number
  readonly reads: number
  readonly puts: number
  readonly faults: readonly (typeof SERIES)[number][]
  /** For how long the config leader is stopped just before each fault. */
  readonly stallMs: number
}

interface SeriesResult {
  readonly fault: (typeof SERIES)[number]
  /** For each run, the longest of the puts that began before writes had resumed. */
  readonly pausesMs: number[]
  readonly failed: number
}

export async function measureSeries(atEnd: AtEnd, options: SeriesOptions): Promise<SeriesResult[]> {
  const { dir, runs, seconds, historyMiB, spares, reads, faults, stallMs } = options
  const cluster = await startServers(atEnd, { parent: dir, detached: true, replicas: 3 + spares })
  const db = await cluster.connect({ timeout: TIMEOUT_MS })
  // The history records the old and the new value of an overwritten key.
  for (let i = 0; i < historyMiB / 2; i++) await db.kv.put(`large${i % LARGE_KEYS}`, LARGE_VALUE, { timeout: '60s' })
  const endPuts = load(options.puts, (key) => db.kv.put(key, VALUE))
  const endGets = load(reads, (key) => db.kv.get(key))
  await sleep(WARM_UP_MS)
  const outages: { fault: string; from: number; to: number }[] = []
  for (let run = 1; run <= runs; run++) {
    for (const fault of faults) {
      await sleep(1_000 * seconds)
      const victim = (await cluster.members())[fault.startsWith('primary') ? 0 : 1]!
      const isKill = fault.endsWith('killed')
      const before = (await cluster.view()).state.epoch
      if (stallMs > 0) {
        const leader = await cluster.leader()
        leader.signal('SIGSTOP')
        await sleep(stallMs)
        leader.signal('SIGCONT')
        await cluster.view()
      }
      const from = performance.now()
      if (isKill) await victim.kill()
      else victim.signal('SIGSTOP')
      await db.kv.put('resumed', VALUE, { timeout: '60s' })
      const to = performance.now()
      outages.push({ fault, from, to })
      const reason = (await cluster.view()).state.history.find(({ epoch }) => epoch > before)?.detail
      note(`run ${run}, ${fault} (${victim.id}): ${whole(to - from)} ms (${reason ?? 'no new epoch'})`)
      // Starting a process blocks this one, so the replies to the other puts must arrive first.
      await sleep(100)
      if (isKill) await victim.start()
      else victim.signal('SIGCONT')
      await cluster.whole()
    }
  }
  const [puts] = await Promise.all([endPuts(), endGets()])
  return faults.map((fault) => {
    // The put that followed the fault counts too, because at a low rate it may be the only one.
    const affected = outages
      .filter((outage) => outage.fault === fault)
      .map(({ from, to }) => [{ ms: to - from, ok: true }, ...puts.filter(({ at, ms }) => at + ms >= from && at <= to)])
    const failed = affected.flat().filter(({ ok }) => !ok).length
    return { fault, pausesMs: affected.map((each) => percentile(each, 1)), failed }
  })
}

export function seriesTable(results: readonly SeriesResult[]): string {
  const rows = results.map(({ fault, pausesMs, failed }) => {
    const pauses = pausesMs.map((ms) => ({ ms }))
    return [fault, ...[0.5, 0.9, 1].map((part) => whole(percentile(pauses, part))), whole(failed)]
  })
  return markdownTable(['longest put, ms', 'median', 'nine of ten', 'worst', 'failed puts'], rows, 1)
}
