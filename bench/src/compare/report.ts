// Reports two commits side by side: the medians of each, and the ratios of consecutive runs.
import { markdownTable, short, whole } from '../base/markdown.ts'
import { byCell, cellOf, isSameLoad, ratiosOf } from '../base/rounds.ts'
import type { Cell, Ratio, Rounds, Run } from '../base/rounds.ts'
import { machine } from '../base/machine.ts'
import type { Commit } from './checkout.ts'

export const NOW = 'now'
export const BASE = 'base'

export interface Comparison {
  readonly base: Commit
  readonly machine: Readonly<Record<string, string | number>>
  readonly options: Rounds
  /** The ratios of this checkout to the base commit. */
  readonly ratios: readonly Ratio[]
  readonly cpuRatios: readonly Ratio[]
  readonly cells: readonly Cell[]
  readonly runs: readonly Run[]
}

export function comparisonOf(base: Commit, options: Rounds, runs: readonly Run[]): Comparison {
  const cells = byCell(runs)
  return {
    base,
    machine: machine(),
    options,
    ratios: ratiosOf(cells, NOW),
    cpuRatios: ratiosOf(cells, NOW, (run) => run.cpuMicrosPerOp),
    cells: cells.map(cellOf),
    runs,
  }
}

export function tableOf({ base, options, ratios, cpuRatios, cells }: Comparison): string {
  const headings = [
    'workload',
    'callers',
    'bytes',
    'base op/s',
    'now op/s',
    'now ÷ base',
    'min–max',
    'p50 ms',
    'p99 ms',
    'CPU µs/op',
    'CPU now ÷ base',
  ]
  const rows = ratios.map((load, i) => {
    const { mix, callers, valueBytes, ratio, min, max } = load
    const of = (system: string): Cell => cells.find((cell) => cell.system === system && isSameLoad(cell, load))!
    const [then, now] = [of(BASE), of(NOW)]
    const cpu = cpuRatios[i]!
    return [
      mix,
      whole(callers),
      whole(valueBytes),
      whole(then.opsPerSecond.median),
      whole(now.opsPerSecond.median),
      ratio.toFixed(2),
      `${min.toFixed(2)}–${max.toFixed(2)}`,
      `${short(then.p50Ms)} → ${short(now.p50Ms)}`,
      `${short(then.p99Ms)} → ${short(now.p99Ms)}`,
      `${short(then.cpuMicrosPerOp)} → ${short(now.cpuMicrosPerOp)}`,
      `${cpu.ratio.toFixed(2)} (${cpu.min.toFixed(2)}–${cpu.max.toFixed(2)})`,
    ]
  })
  const { keys, runs, seconds } = options
  const how = `Base is ${base.hash} (${base.subject}). ${whole(keys)} keys; medians of ${runs} runs of ${seconds} s, in turn.`
  return [markdownTable(headings, rows, 1), '', how].join('\n')
}
