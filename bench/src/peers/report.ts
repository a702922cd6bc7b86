// The report of a comparison: a table, a line with the host's lower bounds, and all results as JSON.
import { machine } from '../base/machine.ts'
import { markdownTable, short, whole } from '../base/markdown.ts'
import { byCell, cellOf, isSameLoad, ratiosOf } from '../base/rounds.ts'
import type { Cell, Ratio, Rounds, Run } from '../base/rounds.ts'
import type { Floor } from './floor.ts'

export interface Report {
  readonly machine: Readonly<Record<string, string | number>>
  readonly options: Rounds
  readonly cells: readonly Cell[]
  readonly ratios: readonly Ratio[]
  /** Undefined if no Coppice cluster with three replicas was measured. */
  readonly oneCaller: Floor | undefined
  readonly runs: readonly Run[]
}

export function reportOf(options: Rounds, runs: readonly Run[], oneCaller: Floor | undefined): Report {
  const cells = byCell(runs)
  return { machine: machine(), options, cells: cells.map(cellOf), ratios: ratiosOf(cells, 'Coppice'), oneCaller, runs }
}

export function tableOf({ cells, ratios, options, oneCaller }: Report): string {
  const headings = [
    'workload',
    'callers',
    'bytes',
    'system',
    'operations/s',
    'min–max',
    'p50 ms',
    'p99 ms',
    'CPU µs/op',
    'Coppice ÷ it (min–max)',
  ]
  const rows = cells.map((cell) => {
    const { mix, callers, valueBytes, opsPerSecond, p50Ms, p99Ms, cpuMicrosPerOp, failed } = cell
    const failures = failed === 0 ? '' : ` (${whole(failed)} failed)`
    return [
      mix,
      whole(callers),
      whole(valueBytes),
      titleOf(cell) + failures,
      whole(opsPerSecond.median),
      `${whole(opsPerSecond.min)}–${whole(opsPerSecond.max)}`,
      short(p50Ms),
      short(p99Ms),
      short(cpuMicrosPerOp),
      ratios
        .filter((ratio) => isSameLoad(ratio, cell) && isAgainst(ratio, cell))
        .map(ratioText)
        .join('; '),
    ]
  })
  const { keys, runs, seconds } = options
  const how = `${whole(keys)} keys; medians of ${runs} runs of ${seconds} s, sides in turn; ratios run by run.`
  return [
    markdownTable(headings, rows, 4),
    '',
    how,
    ...(oneCaller === undefined ? [] : ['', floorText(oneCaller)]),
  ].join('\n')
}

function isAgainst({ against, againstReplicas }: Ratio, { system, replicas }: Cell): boolean {
  return against === system && againstReplicas === replicas
}

function ratioText({ replicas, ratio, min, max }: Ratio): string {
  return `×${replicas}: ${ratio.toFixed(2)} (${min.toFixed(2)}–${max.toFixed(2)})`
}

function floorText({ putMs, appendMs, getMs, roundTripMs }: Floor): string {
  const times = (one: number, other: number): string => `${(one / other).toFixed(2)} times`
  return [
    `One caller, three replicas (medians):`,
    `put ${short(putMs)} ms, ${times(putMs, appendMs)} the durable append of the same record by three processes at once (${short(appendMs)} ms, the slowest of the three);`,
    `get ${short(getMs)} ms, ${times(getMs, roundTripMs)} one WebSocket round trip (${short(roundTripMs)} ms).`,
  ].join('\n')
}

function nameOf({ system, replicas }: Cell): string {
  return `${system} ×${replicas}`
}

function titleOf(cell: Cell): string {
  return nameOf(cell) + (cell.setting === undefined ? '' : `, ${cell.setting}`)
}
