// npm run bench:backup: the effect of backing up a large state on the latency of callers.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { Histogram, latencyMs } from '@coppice/cli/bench'
import { ROOT, startCoppice } from '../base/coppice.js'
import { machine } from '../base/machine.js'
import { markdownTable, short, whole } from '../base/markdown.js'
import { fill } from '../base/side.js'
import { note, numberOf, optionsOf, runTool, tempDir, type AtEnd } from '../base/tool.js'
import { Callers } from '../transfer/callers.js'

const HELP = `Fills a fresh cluster, lets clients write and read at a steady rate, and takes backups. Every other few seconds the backup
stands still, so that whatever the machine does besides meets both alike; printed are the latencies while it went on, and while it stood.

Usage: npm run bench:backup -- [options]

  --keys N         (default: 1000000)
  --value BYTES    (default: 1024)
  --clients N      that write, and as many that read (default: 32)
  --rate N         writes per second of all clients together (default: 1000)
  --reads N        reads per second (default: 1000)
  --seconds N      how long backups are taken, one after the other; the last one is not ended (default: 120)
  --replicas N     1: the one that callers speak with gives the backup (default: 3)
  --slice MS       how long it goes on, and stands (default: 3000)
  --dir DIR        where the data and the backups go (default: the system's temporary directory)
  -o json

Example:
  npm run bench:backup -- --keys 100000`

/** Long enough for clients to connect and for the code to be compiled. */
const WARMUP_MS = 5_000
/** Calls in flight when the backup is paused finish within this time, and count towards neither histogram. */
const SETTLE_MS = 250
const POLL_MS = 50
const WHAT = ['writes', 'reads'] as const

/** Latencies while the backup was running, and while it was paused. */
type Pair = readonly [during: Histogram, without: Histogram]

await runTool(async (atEnd) => {
  const given = optionsOf(HELP, {
    keys: '1000000',
    value: '1024',
    clients: '32',
    rate: '1000',
    reads: '1000',
    seconds: '120',
    replicas: '3',
    slice: '3000',
    dir: '',
    output: 'table',
  })
  const keys = numberOf('keys', given.keys)
  const valueBytes = numberOf('value', given.value)
  const clients = numberOf('clients', given.clients)
  const replicas = numberOf('replicas', given.replicas)
  const sliceMs = numberOf('slice', given.slice)
  const dir = tempDir(atEnd, given.dir === '' ? undefined : given.dir)
  const dataDir = join(dir, 'data')
  const side = await startCoppice(atEnd, { dataDir, replicas, configServers: 1 })
  note(`writing ${keys} keys of ${valueBytes} bytes …`)
  await fill(side, { keys, valueBytes })
  const start = async (what: 'writes' | 'reads', perSecond: number): Promise<Callers> => {
    const callers = await Callers.start(side.options.addresses, { what, clients, perSecond, keys, valueBytes })
    atEnd(() => callers.stop())
    return callers
  }
  const callers = [
    await start('writes', numberOf('rate', given.rate)),
    await start('reads', numberOf('reads', given.reads)),
  ]
  const pairs: readonly Pair[] = callers.map(() => [new Histogram(), new Histogram()])
  await sleep(WARMUP_MS)
  const path = join(dir, 'backup')
  const onSlice = async (isRunning: boolean, slice: Promise<unknown>): Promise<void> => {
    await sleep(SETTLE_MS)
    for (const each of callers) each.take()
    await slice
    callers.forEach((each, i) => pairs[i]![isRunning ? 0 : 1].add(each.take().latencies))
  }
  const until = performance.now() + numberOf('seconds', given.seconds) * 1_000
  const taken: Taken = { ms: 0, bytes: 0 }
  while (performance.now() < until) await takeSliced(atEnd, taken, path, dataDir, sliceMs, until, onSlice)
  const failures = callers.flatMap((each) => each.failures)
  const latencies = Object.fromEntries(WHAT.map((what, i) => [what, pairs[i]!.map(latencyMs)]))
  const report = {
    machine: machine(),
    options: { keys, valueBytes, clients, replicas, sliceMs },
    taken,
    latencies,
    failures,
  }
  process.stdout.write(`${given.output === 'json' ? JSON.stringify(report) : textOf(taken, pairs, failures)}\n`)
})

/** The running time and the output size of the backups. */
interface Taken {
  ms: number
  bytes: number
}

/** Takes one backup that is paused in every other time slice. `onSlice` is called at the end of each slice. */
async function takeSliced(
  atEnd: AtEnd,
  taken: Taken,
  path: string,
  dataDir: string,
  sliceMs: number,
  until: number,
  onSlice: (isRunning: boolean, slice: Promise<unknown>) => Promise<void>,
): Promise<void> {
  const command = [join(ROOT, 'packages/cli/bin/coppice.js'), 'backup', path, '--data', dataDir]
  const child = spawn(process.execPath, command, { stdio: ['ignore', 'ignore', 'inherit'] })
  // A stopped process reacts to no other signal.
  atEnd(() => void child.kill('SIGKILL'))
  let ended = false
  const exited = once(child, 'close').then(() => (ended = true))
  // Wait until the backup has found a replica and is reading from it.
  while (!ended && sizeOf(`${path}.unfinished`) === 0) await sleep(POLL_MS)
  while (!ended && performance.now() < until) {
    const begun = performance.now()
    await onSlice(true, Promise.race([exited, sleep(sliceMs)]))
    taken.ms += performance.now() - begun
    if (ended) break
    child.kill('SIGSTOP')
    await onSlice(false, sleep(sliceMs))
    child.kill('SIGCONT')
  }
  if (ended && child.exitCode !== 0) throw new Error(`the backup ended with ${child.signalCode ?? child.exitCode}`)
  taken.bytes += sizeOf(ended ? path : `${path}.unfinished`)
  child.kill('SIGTERM')
  await exited
}

function sizeOf(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}

function textOf({ ms, bytes }: Taken, pairs: readonly Pair[], failures: readonly string[]): string {
  const rows = pairs.flatMap(([during, without], i) =>
    (['p50', 'p99', 'p999'] as const).map((field) => {
      const [now, otherwise] = [latencyMs(during)[field], latencyMs(without)[field]]
      return [`${WHAT[i]}, ${field}, ms`, short(otherwise), short(now), short(now / otherwise)]
    }),
  )
  const mib = bytes / 2 ** 20
  return [
    `Backups wrote ${whole(mib)} MiB in ${whole(ms / 1_000)} s: ${short((mib * 1_000) / ms)} MiB/s; calls that failed: ${failures.length}`,
    '',
    markdownTable(['', 'without', 'during a backup', 'ratio'], rows),
  ].join('\n')
}
