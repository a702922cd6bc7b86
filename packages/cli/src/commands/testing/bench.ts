// coppice bench: measures the cluster under a workload. Separate client processes generate the load; this process only
// coordinates them and prints the report.
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { InvalidArgumentError } from 'commander'
import { configAddresses, settingsFor, wayTo } from '../../base/context.ts'
import { countOption, delayOption } from '../../base/options.ts'
import { note, print, printJson, Progress } from '../../base/output.ts'
import type { Settings } from '../../base/settings.ts'
import { localProcesses } from '../../bench/cluster-processes.ts'
import type { CoppiceOptions } from '../../bench/coppice-store.ts'
import { DISTRIBUTIONS } from '../../bench/key-chooser.ts'
import type { Distribution } from '../../bench/key-chooser.ts'
import { MIX_NAMES, MIXES, reads, sharesText } from '../../bench/mixes.ts'
import type { MixName } from '../../bench/mixes.ts'
import { resultJson, resultText, specText } from '../../bench/report.ts'
import { runBench } from '../../bench/run.ts'
import type { BenchResult } from '../../bench/run.ts'
import type { BenchSpec } from '../../bench/spec.ts'

const STORE = new URL('../../bench/coppice-store.ts', import.meta.url).href
const SEED = 1

interface BenchFlags {
  readonly callers: number
  readonly rate?: number
  readonly poisson?: boolean
  readonly maxOutstanding: number
  readonly seconds: number
  readonly warmup: number
  readonly value: number
  readonly keys: number
  readonly distribution?: Distribution
  readonly load?: boolean
  readonly clients: number
  readonly clerks: number
  readonly seed: number
}

export function addBench(program: Command): void {
  const bench = program.command('bench').description('measure the cluster under a workload')
  for (const name of MIX_NAMES) addMix(bench, name)
  bench.addHelpText(
    'after',
    `
Every workload takes the same options: coppice bench put --help. In a secured cluster, the benchmark needs a token with
the scopes read and write, even on the cluster's own hosts. Its keys begin with bench/:
  COPPICE_TOKEN=$(coppice token create --scope read,write --prefix bench/ --expires 1h) coppice bench put

Examples:
  coppice bench put --callers 256 --seconds 10
  coppice bench ycsb-a --keys 1000000
  coppice bench mixed50 --rate 20000 --poisson        latency at a given load
  coppice bench get95 --clients 2 --clerks 3 -o json`,
  )
}

function addMix(bench: Command, name: MixName): void {
  const mix = MIXES[name]
  bench
    .command(name)
    .description(`${sharesText(mix)}; keys ${mix.distribution}`)
    .option('--callers <n>', 'closed loop: calls in flight, each awaiting its answer', countOption(1), 64)
    .option('--rate <n>', 'open loop instead: operations per second, latency from the planned start', countOption(1))
    .option('--poisson', 'open loop: random gaps instead of equal ones')
    .option(
      '--max-outstanding <n>',
      'open loop: maximum operations in flight; further ones are counted but not sent',
      countOption(1),
      50_000,
    )
    .option('--seconds <n>', 'how long to measure', countOption(1), 5)
    .option('--warmup <duration>', 'time to run before the measurement starts', delayOption, 1_000)
    .option('--value <bytes>', 'size of a value', countOption(0), 128)
    .option('--keys <n>', 'the number of distinct keys', countOption(1), 100_000)
    .option(
      '--distribution <name>',
      `key distribution: ${DISTRIBUTIONS.join(', ')} (default ${mix.distribution})`,
      distribution,
    )
    .option('--load', `write missing keys before the run (default: ${reads(mix) ? 'yes' : 'no'})`)
    .option('--no-load', 'do not write missing keys before the run')
    .option('--clients <n>', 'client processes that share the callers or the rate', countOption(1), 1)
    .option('--clerks <n>', 'clerks per client process; each chooses its own replica for reads', countOption(1), 1)
    .option('--seed <n>', 'random seed for the choice of keys', countOption(0), SEED)
    .addHelpText(
      'after',
      `
Throughput counts the operations that complete in the measured period; latencies also include those in flight at its
end. With --rate, latency is measured from the scheduled start, so a pause of the cluster affects every operation that
should have started during it.

Examples:
  coppice bench ${name} --callers 256 --seconds 10
  coppice bench ${name} --rate 10000 -o json`,
    )
    .action(async (_flags, command: Command) => {
      await benchMix(settingsFor(command), name, command.opts<BenchFlags>())
    })
}

async function benchMix(settings: Settings, name: MixName, flags: BenchFlags): Promise<void> {
  const spec = await specOf(settings, name, flags)
  const watched = await localProcesses(settings)
  note(specText(name, spec))
  const progress = new Progress(name)
  let operationsBefore = 0
  const result = await runBench(spec, watched, {
    onLoading: () => progress.update(0, flags.seconds, 'loading keys'),
    onProgress: (elapsedMs, operations) => {
      const seconds = Math.min(Math.round(elapsedMs / 1_000), flags.seconds)
      progress.update(seconds, flags.seconds, `s  ${(operations - operationsBefore).toLocaleString('en')} operations/s`)
      operationsBefore = operations
    },
  }).finally(() => progress.clear())
  show(settings, name, result)
}

async function specOf(settings: Settings, name: MixName, flags: BenchFlags): Promise<BenchSpec> {
  const { callers, rate, poisson = false, maxOutstanding, clients, clerks, keys, value, seconds, seed } = flags
  if (rate === undefined && callers < clients)
    throw new ExitError(
      EXIT.usage,
      `--callers must be at least the number of client processes (${clients}), not ${callers}`,
    )
  if (rate === undefined && poisson) throw new ExitError(EXIT.usage, '--poisson needs --rate')
  const addresses = configAddresses(settings)
  const { group, token, ca, addressMap, proxy } = (await wayTo(settings)).options
  const { timeoutMs: timeout, zone } = settings
  // Unset options are omitted, because the SDK to measure may be an older one.
  const secure = { ...(ca && { ca }), ...(addressMap && { addressMap }), ...(proxy && { proxy }) }
  const options: CoppiceOptions = { addresses, connect: { group, token, timeout, zone, ...secure } }
  const mix = MIXES[name]
  return {
    store: { module: STORE, options },
    mix,
    distribution: flags.distribution ?? mix.distribution,
    arrival: rate === undefined ? { kind: 'closed', callers } : { kind: 'open', rate, poisson, maxOutstanding },
    clients,
    clerks,
    keys,
    valueBytes: value,
    load: flags.load ?? reads(mix),
    warmupMs: flags.warmup,
    measureMs: seconds * 1_000,
    seed,
  }
}

function show(settings: Settings, name: MixName, result: BenchResult): void {
  if (settings.output === 'json') printJson(resultJson(name, result))
  else if (result.operations > 0) print(resultText(result))
  if (result.operations > 0) return
  const codes = Object.keys(result.failures).join(', ')
  throw new ExitError(EXIT.error, `no operation succeeded${codes === '' ? '' : `; they failed with ${codes}`}`)
}

function distribution(text: string): Distribution {
  const found = DISTRIBUTIONS.find((name) => name === text)
  if (found !== undefined) return found
  throw new InvalidArgumentError(`The value must be one of ${DISTRIBUTIONS.join(', ')}.`)
}
