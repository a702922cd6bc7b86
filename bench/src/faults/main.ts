// npm run bench -- faults: what a writer notices when one host is sick or dead, in Coppice and in etcd.
import { setTimeout as sleep } from 'node:timers/promises'
import { markdownTable, whole } from '../base/markdown.ts'
import { namesOf, note, numberOf, optionsOf, runTool, scoped, tempDir, type AtEnd } from '../base/tool.ts'
import { isInstalled } from '../harness/kit.ts'
import { coppiceUnderFaults, etcdUnderFaults, type Cluster } from './clusters.ts'
import { BUSY_LOOPS, FAULT_NAMES, FAULTS, type Fault, type FaultName } from './faults.ts'
import { load, percentile, PUTS_PER_S, type Timed } from './load.ts'
import { Network } from './network.ts'
import { measureOverload, overloadTable } from './overload.ts'
import { measureSeries, SERIES, seriesTable } from './series.ts'
import { measureStarved, starvedTable } from './starved.ts'

const HELP = `Starts 100 puts a second, injects one fault, and reports the latency of the puts. Each fault gets a new cluster of
Coppice (three members, a spare, three config servers) and one of etcd (three members, if etcd is on the PATH). For a
lasting fault, the result is the 99th percentile from its tenth second on. For a sudden one, it is the longest put.

A slow link adds 150 ms each way. A lossy one holds up 5 % of its packets for a retransmission. "all-far-apart" has round
trips of 30 to 80 ms, and "all-starved" runs 30 busy loops. The faults of links need Linux. Use a quiet host.

Three further measurements run alone, on Coppice only. In "overload", eight clients offer ten times the peak load for ten
seconds or more, without waiting for answers, and each holds a lock and a session. It reports goodput, losses and the time
to recover. In "starved-groups", each of three groups has 256 callers of 4 KB puts while the busy loops run. It reports
failed puts and new epochs. In "series", the backups and primaries of one cluster are killed and frozen in turn. Each
returns once writes have resumed, and the next fault follows a few seconds after the group is complete again.

Usage: npm run bench -- faults [options]

  --faults LIST    "all" (default, about ten minutes), "quick" (the first six, under three minutes), "overload",
                   "starved-groups", "series", or some of ${FAULT_NAMES.join(', ')}
  --systems LIST   of coppice, etcd (default: both)
  --reads N        gets a second beside the puts, spread over the members (default: 0)
  --seconds N      for which a lasting fault is measured, or between the faults of "series" (default: 3)
  --runs N         of each fault of "series" (default: 10)
  --only LIST      the faults of "series" (default: ${SERIES.join(',')})
  --puts N         a second in "series" (default: ${PUTS_PER_S})
  --stall MS       for which "series" stops the config leader before each fault (default: 0)
  --history N      the MiB of key history that "series" writes first (default: 0)
  --spares N       of "series" (default: 1)
  --loops N        the busy loops of "starved-groups" (default: ${BUSY_LOOPS})
  --dir DIR        where the data go (default: the system's temporary directory)
  -o json          [{ fault, system, healthyMs, faultMs, failed, epochs }]

Examples:
  npm run bench -- faults --faults quick
  npm run bench -- faults --faults quick --systems coppice --reads 300
  npm run bench -- faults --faults series --history 2048
  npm run bench -- faults --faults series --only backup-freezes,primary-freezes --puts 1 --stall 220
  npm run bench -- faults --faults starved-groups --seconds 600`

const SYSTEMS = ['coppice', 'etcd'] as const
const SETTLE_MS = 10_000
const SUDDEN_MS = 2_000
/** The healthy period before a fault, in ms. The longer one lets Coppice forget the delays of its start. */
const HEALTHY_MS = 1_500
const CALM_MS = 12_000

interface Run {
  readonly fault: FaultName
  readonly system: (typeof SYSTEMS)[number]
  readonly reads: number
  readonly seconds: number
  readonly dir: string
}

interface Result extends Pick<Run, 'fault' | 'system'> {
  /** The 99th percentile of the last second before the fault. */
  readonly healthyMs: number
  readonly faultMs: number
  /** The number of puts that failed or timed out. Each counts with the timeout as its latency. */
  readonly failed: number
  /** By how much the epoch or term grew. */
  readonly epochs: number
}

async function measure(atEnd: AtEnd, { fault, system, reads, seconds, dir }: Run): Promise<Result> {
  const { kind, inject, delay }: Fault = FAULTS[fault]
  const network = delay === undefined ? undefined : new Network(atEnd)
  const data = tempDir(atEnd, dir)
  const cluster: Cluster =
    system === 'coppice' ? await coppiceUnderFaults(atEnd, data, network) : await etcdUnderFaults(atEnd, data, network)
  await cluster.put('first')
  const epoch = await cluster.epoch()
  const endPuts = load(PUTS_PER_S, cluster.put)
  const endGets = load(reads, cluster.get)
  await sleep(system === 'coppice' && (kind === 'sudden' || network !== undefined) ? CALM_MS : HEALTHY_MS)
  const faultAt = performance.now()
  inject?.(cluster, atEnd)
  if (network !== undefined) network.delay = delay!(cluster)
  await sleep(kind === 'sudden' ? SUDDEN_MS : SETTLE_MS + seconds * 1_000)
  const [puts] = await Promise.all([endPuts(), endGets()])
  const after = (from: number): Timed[] => puts.filter(({ at, ms }) => at + ms >= from)
  return {
    fault,
    system,
    healthyMs: percentile(
      after(faultAt - 1_000).filter(({ at, ms }) => at + ms < faultAt),
      0.99,
    ),
    faultMs:
      kind === 'sudden'
        ? percentile(after(faultAt), 1)
        : percentile(
            puts.filter(({ at }) => at >= faultAt + SETTLE_MS),
            0.99,
          ),
    failed: puts.filter(({ ok }) => !ok).length,
    epochs: (await cluster.epoch()) - epoch,
  }
}

await runTool(async (atEnd) => {
  const given = optionsOf(HELP, {
    faults: 'all',
    systems: SYSTEMS.join(','),
    reads: '0',
    seconds: '3',
    loops: String(BUSY_LOOPS),
    runs: '10',
    only: SERIES.join(','),
    puts: String(PUTS_PER_S),
    stall: '0',
    history: '0',
    spares: '1',
    dir: '',
    output: 'table',
  })
  const print = (result: unknown, table: string): void =>
    void process.stdout.write(`${given.output === 'json' ? JSON.stringify(result) : table}\n`)
  const seconds = numberOf('seconds', given.seconds)
  const dir = tempDir(atEnd, given.dir === '' ? undefined : given.dir)
  if (given.faults === 'overload') {
    const result = await measureOverload(atEnd, dir, Math.max(SETTLE_MS / 1_000, seconds))
    return print(result, overloadTable(result))
  }
  if (given.faults === 'starved-groups') {
    const results = await measureStarved(atEnd, dir, seconds, numberOf('loops', given.loops, 0))
    return print(results, starvedTable(results))
  }
  const reads = numberOf('reads', given.reads, 0)
  if (given.faults === 'series') {
    const runs = numberOf('runs', given.runs)
    const [historyMiB, spares] = [numberOf('history', given.history, 0), numberOf('spares', given.spares, 0)]
    const [puts, stallMs] = [numberOf('puts', given.puts), numberOf('stall', given.stall, 0)]
    const faults = namesOf('only', given.only, SERIES)
    const results = await measureSeries(atEnd, { dir, runs, seconds, historyMiB, spares, reads, puts, faults, stallMs })
    return print(results, seriesTable(results))
  }
  const sets: Record<string, FaultName[]> = { all: FAULT_NAMES, quick: FAULT_NAMES.slice(0, 6) }
  const faults = sets[given.faults] ?? namesOf('faults', given.faults, FAULT_NAMES)
  const wanted = namesOf('systems', given.systems, SYSTEMS)
  const systems = wanted.filter((system) => system !== 'etcd' || isInstalled('etcd'))
  if (systems.length < wanted.length) note('etcd is not on the PATH, and is left out')
  const results: Result[] = []
  for (const fault of faults) {
    for (const system of systems) {
      note(`${fault}: ${system} …`)
      results.push(await scoped(atEnd, (atRunEnd) => measure(atRunEnd, { fault, system, reads, seconds, dir })))
    }
  }
  const rows = results.map(({ fault, system, healthyMs, faultMs, failed, epochs }) => [
    `${fault}: ${FAULTS[fault].kind === 'sudden' ? 'longest put' : 'p99 after 10 s'}`,
    system,
    ...[healthyMs, faultMs, failed, epochs].map(whole),
  ])
  const headings = ['fault', 'system', 'healthy p99, ms', 'with the fault, ms', 'failed puts', 'new epochs']
  print(results, markdownTable(headings, rows, 2))
})
