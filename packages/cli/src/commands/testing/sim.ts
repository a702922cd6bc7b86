// coppice sim: runs the production cores in a deterministic, seeded simulation.
import { pathToFileURL } from 'node:url'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { RunResult } from '@coppice/sim'
import type { Command } from 'commander'
import { fileOfCheckout } from '../../base/checkout.ts'
import { settingsFor } from '../../base/context.ts'
import { countOption, durationOption } from '../../base/options.ts'
import { note, print, printJson, Progress } from '../../base/output.ts'
import { runSeeds } from '../../sim/run-seeds.ts'

const DEFAULT_RUNS = 100
/** This many seeds are expected to cover every kind of event. */
const ENOUGH_SEEDS = 300

interface SimFlags {
  readonly seed?: number
  readonly from?: number
  readonly runs?: number
  readonly workers?: number
  readonly coverage?: boolean
  readonly until?: number
  readonly mutants?: boolean
}

export function addSim(program: Command): void {
  program
    .command('sim')
    .description('run the production code under simulated crashes, partitions, clocks and disks')
    .option('--seed <n>', 'run one seed and print its transcript; with --runs, the first seed', countOption(0))
    .option('--from <n>', 'the first seed of a range', countOption(0))
    .option('--runs <n>', `seeds to run (default ${DEFAULT_RUNS})`, countOption(1))
    .option('--until <duration>', 'stop after this time, however many seeds ran', durationOption)
    .option('--workers <n>', 'threads (default: one for each core, up to 8)', countOption(1))
    .option(
      '--coverage',
      'print in how many seeds each kind of event occurred; with 300 seeds or more, fail if one never did',
    )
    .option('--mutants', 'switch off one rule of the protocol at a time; each must be caught (source checkout only)')
    .addHelpText(
      'after',
      `
On a violation or a surviving mutant, the command prints the seed or the mutant's name and exits with code 1.

Examples:
  coppice sim --seed 17
  coppice sim --runs 20000 --coverage
  coppice sim --mutants`,
    )
    .action(async (_flags, command: Command) => {
      const flags = command.opts<SimFlags>()
      const json = settingsFor(command).output === 'json'
      if (flags.mutants === true) process.exitCode = await runMutants(json)
      else if (flags.seed !== undefined && flags.runs === undefined) process.exitCode = await replay(flags.seed, json)
      else process.exitCode = await runMany(flags, json)
    })
}

async function replay(seed: number, json: boolean): Promise<number> {
  const { nodeBytes, nodeText } = await import('@coppice/runtime')
  const { runSeed } = await import('@coppice/sim')
  const result = await runSeed(seed, { ports: { bytes: nodeBytes, text: nodeText }, trace: true })
  if (json) printJson(result)
  else {
    for (const line of result.transcript) print(line)
    print(summary(result))
  }
  return result.ok ? EXIT.ok : EXIT.error
}

function summary({ seed, ok, violation, steps, simulatedMs, epochs, operations, crashes }: RunResult): string {
  const verdict = ok ? 'no violation' : violation!.message
  const size = `${steps} steps, ${(simulatedMs / 1_000).toFixed(1)} s simulated, ${epochs} epochs, ${operations} operations, ${crashes} crashes`
  return `seed ${seed}: ${verdict}; ${size}`
}

async function runMany(flags: SimFlags, json: boolean): Promise<number> {
  const from = flags.from ?? flags.seed ?? 1
  const runs = flags.runs ?? (flags.until === undefined ? DEFAULT_RUNS : Number.MAX_SAFE_INTEGER)
  const progress = new Progress('seeds')
  const begun = performance.now()
  const failed: RunResult[] = []
  const { EXPECTED_COVERAGE } = await import('@coppice/sim')
  const covered = Object.fromEntries(EXPECTED_COVERAGE.map((name) => [name, 0]))
  const totals = { seeds: 0, simulatedMs: 0, steps: 0, operations: 0, epochs: 0, crashes: 0 }
  await runSeeds({ from, runs, untilMs: flags.until, workers: flags.workers }, (result) => {
    totals.seeds++
    for (const field of ['simulatedMs', 'steps', 'operations', 'epochs', 'crashes'] as const)
      totals[field] += result[field]
    for (const name of EXPECTED_COVERAGE) if (result.coverage[name] > 0) covered[name]!++
    progress.update(totals.seeds, flags.runs ?? totals.seeds, '')
    if (result.ok) return
    failed.push(result)
    progress.clear()
    note(summary(result).split('\n')[0]!)
  })
  progress.clear()
  const seconds = (performance.now() - begun) / 1_000
  const failedSeeds = failed.map(({ seed }) => seed).sort((x, y) => x - y)
  const coverage = flags.coverage === true ? { coverage: covered } : {}
  if (json) printJson({ ...totals, from, failed: failedSeeds, seconds, ...coverage })
  else {
    print(
      `${totals.seeds} seeds, ${(totals.simulatedMs / 3_600_000).toFixed(2)} simulated hours, ${totals.operations} operations, ` +
        `${totals.epochs} epochs, ${totals.crashes} crashes, ${seconds.toFixed(0)} s: ` +
        (failed.length === 0 ? 'no violation' : `${failed.length} violations`),
    )
    if (failed.length > 0) print(`the first is seed ${failedSeeds[0]}; replay it: coppice sim --seed ${failedSeeds[0]}`)
  }
  const blind = flags.coverage === true && !showCoverage(covered, totals.seeds, json)
  return failed.length === 0 && !blind ? EXIT.ok : EXIT.error
}

/**
 * Prints the coverage, and returns whether the seeds covered every kind of event. With fewer than ENOUGH_SEEDS seeds,
 * it always returns true.
 */
function showCoverage(covered: Readonly<Record<string, number>>, seeds: number, json: boolean): boolean {
  if (!json) {
    print('seeds in which it occurred:')
    for (const [name, count] of Object.entries(covered)) print(`  ${name.padEnd(20)} ${count}`)
  }
  const missing = Object.keys(covered).filter((name) => covered[name] === 0)
  if (seeds < ENOUGH_SEEDS || missing.length === 0) return true
  note(`the seeds never exercised: ${missing.join(', ')}`)
  return false
}

interface MutantResult {
  readonly name: string
  readonly rule: string
  /** True if the mutant was caught. For the unmodified code, which is also in the list, true if it had no violation. */
  readonly ok: boolean
  readonly by: string
  readonly message: string
}

async function runMutants(json: boolean): Promise<number> {
  const file = fileOfCheckout('test/simulation/mutants.mjs')
  if (file === undefined) throw new ExitError(EXIT.error, '--mutants works only in a source checkout of Coppice')
  const script = (await import(pathToFileURL(file).href)) as {
    runMutants(options: { report(result: MutantResult): void }): Promise<MutantResult[]>
    lineOf(result: MutantResult): string
    verdictOf(results: readonly MutantResult[]): string
  }
  const report = (result: MutantResult): void => {
    if (!json) print(script.lineOf(result))
  }
  const results = await script.runMutants({ report })
  const failed = results.filter(({ ok }) => !ok).map(({ name }) => name)
  if (json) printJson({ mutants: results, failed })
  else print(script.verdictOf(results))
  return failed.length === 0 ? EXIT.ok : EXIT.error
}
