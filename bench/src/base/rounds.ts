// Runs a comparison and summarizes it. The systems take turns (A B C, A B C, …), so background load on the host affects
// all of them alike.
import { cpuMicrosPerOp, latencyMs, MIX_NAMES } from '@coppice/cli/bench'
import type { BenchResult, LatencyMs, MixName } from '@coppice/cli/bench'
import { short, whole } from './markdown.ts'
import { fill, measure } from './side.ts'
import type { Side } from './side.ts'
import { inOrderOf, median, pairRatios, spreadOf } from './stats.ts'
import type { Spread } from './stats.ts'
import { namesOf, note, numberOf, numbersOf } from './tool.ts'

export interface Run {
  readonly system: string
  readonly setting?: string | undefined
  readonly replicas: number
  readonly mix: MixName
  readonly callers: number
  readonly valueBytes: number
  readonly run: number
  readonly opsPerSecond: number
  readonly latencyMs: LatencyMs
  /** The total over all processes of the system, including the client. */
  readonly cpuMicrosPerOp: number
  readonly cpu: BenchResult['cpu']
  readonly failures: BenchResult['failures']
}

/** The results of one system under one load, over all runs. */
export interface Cell extends Pick<Run, 'system' | 'setting' | 'replicas' | 'mix' | 'callers' | 'valueBytes'> {
  readonly opsPerSecond: Spread
  /** Medians over the runs. */
  readonly p50Ms: number
  readonly p99Ms: number
  readonly cpuMicrosPerOp: number
  readonly failed: number
}

export interface Ratio extends Pick<Run, 'mix' | 'callers' | 'valueBytes'> {
  /** The number of replicas on our side of the ratio. */
  readonly replicas: number
  readonly against: string
  readonly againstReplicas: number
  /** The median of the ratios of consecutive runs. */
  readonly ratio: number
  readonly min: number
  readonly max: number
}

export interface Rounds {
  readonly mixes: readonly MixName[]
  readonly callers: readonly number[]
  readonly runs: number
  readonly seconds: number
  readonly keys: number
  /** Value sizes in bytes. Each size has its own keys. */
  readonly values: readonly number[]
}

/** Parses the command line options. Throws a UsageError that names the invalid one. */
export function roundsOf(
  given: Readonly<Record<'mix' | 'callers' | 'runs' | 'seconds' | 'keys' | 'value', string>>,
): Rounds {
  return {
    mixes: namesOf('mix', given.mix, MIX_NAMES),
    callers: numbersOf('callers', given.callers),
    runs: numberOf('runs', given.runs),
    seconds: numberOf('seconds', given.seconds),
    keys: numberOf('keys', given.keys),
    values: numbersOf('value', given.value),
  }
}

/** Writes any missing keys, for all value sizes. */
export async function fillAll(side: Side, { keys, values }: Rounds): Promise<void> {
  for (const valueBytes of values) await fill(side, { keys, valueBytes })
}

export async function runRounds(sides: readonly Side[], options: Rounds): Promise<Run[]> {
  const done: Run[] = []
  for (const load of loadsOf(options))
    for (let run = 0; run < options.runs; run++)
      for (const side of inOrderOf(run, sides)) {
        const result = await measure(side, { ...load, keys: options.keys, seconds: options.seconds, seed: run + 1 })
        const made = runOf(side, load, run, result)
        done.push(made)
        const name = `${side.name} ×${side.replicas}${side.setting === undefined ? '' : `, ${side.setting}`}`
        const rate = `${whole(made.opsPerSecond)} operations/s, p99 ${short(made.latencyMs.p99)} ms`
        note(`${load.mix}, ${load.callers} callers, ${load.valueBytes} bytes, run ${run + 1}: ${name}: ${rate}`)
      }
  return done
}

type Load = Pick<Run, 'mix' | 'callers' | 'valueBytes'>

function loadsOf({ mixes, callers, values }: Rounds): Load[] {
  return mixes.flatMap((mix) =>
    values.flatMap((valueBytes) => callers.map((count) => ({ mix, callers: count, valueBytes }))),
  )
}

function runOf({ name, setting, replicas }: Side, load: Load, run: number, result: BenchResult): Run {
  const { opsPerSecond, cpu, failures, all } = result
  const of = { system: name, setting, replicas, ...load, run }
  return { ...of, opsPerSecond, latencyMs: latencyMs(all), cpuMicrosPerOp: cpuMicrosPerOp(result), cpu, failures }
}

/** Groups runs by cell. If a system has several settings, only the fastest one is kept in each cell. */
export function byCell(runs: readonly Run[]): Run[][] {
  const cellOfRun = ({ system, replicas, mix, callers, valueBytes }: Run): unknown[] => [
    mix,
    callers,
    valueBytes,
    system,
    replicas,
  ]
  const settings = groups(runs, (run) => [...cellOfRun(run), run.setting])
  return groups(settings, ([run]) => cellOfRun(run!)).map(
    (competing) => competing.toSorted((x, y) => medianRate(y) - medianRate(x))[0]!,
  )
}

export function cellOf(runs: readonly Run[]): Cell {
  const { system, setting, replicas, mix, callers, valueBytes } = runs[0]!
  const failed = runs.flatMap(({ failures }) => Object.values(failures)).reduce((sum, count) => sum + count, 0)
  return {
    system,
    setting,
    replicas,
    mix,
    callers,
    valueBytes,
    opsPerSecond: spreadOf(runs.map(({ opsPerSecond }) => opsPerSecond)),
    p50Ms: median(runs.map((run) => run.latencyMs.p50)),
    p99Ms: median(runs.map((run) => run.latencyMs.p99)),
    cpuMicrosPerOp: median(runs.map((run) => run.cpuMicrosPerOp)),
    failed,
  }
}

/** The ratio of each cell of the system `ours` to every other system under the same load. */
export function ratiosOf(
  cells: readonly (readonly Run[])[],
  ours: string,
  of: (run: Run) => number = (run) => run.opsPerSecond,
): Ratio[] {
  const isOurs = ([run]: readonly Run[]): boolean => run!.system === ours
  return cells.filter(isOurs).flatMap((cell) => {
    const { mix, callers, valueBytes, replicas } = cell[0]!
    const others = cells.filter((each) => !isOurs(each) && isSameLoad(each[0]!, cell[0]!))
    return others.map((theirs) => {
      const { median: ratio, min, max } = pairRatios(cell.map(of), theirs.map(of))
      const { system: against, replicas: againstReplicas } = theirs[0]!
      return { mix, callers, valueBytes, replicas, against, againstReplicas, ratio, min, max }
    })
  })
}

export function isSameLoad(a: Load, b: Load): boolean {
  return a.mix === b.mix && a.callers === b.callers && a.valueBytes === b.valueBytes
}

function medianRate(runs: readonly Run[]): number {
  return median(runs.map(({ opsPerSecond }) => opsPerSecond))
}

function groups<T>(items: readonly T[], keyOf: (item: T) => readonly unknown[]): T[][] {
  const byKey = new Map<string, T[]>()
  for (const item of items) {
    const key = JSON.stringify(keyOf(item))
    const group = byKey.get(key)
    if (group === undefined) byKey.set(key, [item])
    else group.push(item)
  }
  return [...byKey.values()]
}
