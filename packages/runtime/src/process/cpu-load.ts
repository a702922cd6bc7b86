// Measures how this process fares on the host's processors. Timers alone do not reveal an overloaded host: the
// scheduler wakes a mostly idle process promptly, while a process that has work to do crawls.
import { readFileSync } from 'node:fs'
import { monotonicMs } from './time/timers.ts'

const EVERY_MS = 1_000
/** The amount of work for which `waitMs` is stated, in ms of processor time. */
const WORK_MS = 10

export interface CpuLoad {
  /** The fraction of one processor that the process has used. */
  readonly usage: number
  /** How long WORK_MS of work has had to wait for a processor, in ms. 0 on systems other than Linux. */
  readonly waitMs: number
}

/** The counters of the process, in ms since it started. `ranMs` and `waitedMs` cover only its main thread. */
export interface CpuCounters {
  readonly at: number
  readonly usedMs: number
  readonly ranMs: number
  readonly waitedMs: number
}

/** Called with each new measurement. */
export const cpuLoadListeners = new Set<(load: CpuLoad) => void>()

let counters: CpuCounters | undefined
let load: CpuLoad = { usage: 0, waitMs: 0 }

/** The load of the last second or so. All servers of a process share the measurement. */
export function cpuLoad(): CpuLoad {
  if (counters !== undefined && monotonicMs() - counters.at < EVERY_MS) return load
  const before = counters
  counters = readCounters()
  if (before !== undefined) load = loadBetween(before, counters)
  for (const listener of cpuLoadListeners) listener(load)
  return load
}

export function loadBetween(before: CpuCounters, after: CpuCounters): CpuLoad {
  // A process that has hardly run would otherwise turn one short wait into a long one.
  const ranMs = Math.max(after.ranMs - before.ranMs, WORK_MS)
  return {
    usage: (after.usedMs - before.usedMs) / (after.at - before.at),
    waitMs: (WORK_MS * (after.waitedMs - before.waitedMs)) / ranMs,
  }
}

/** The processor time that all threads of the process have used so far, in ms. */
export function cpuUsedMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e3
}

function readCounters(): CpuCounters {
  const [ranNs = 0, waitedNs = 0] = schedulerStats()
  return { at: monotonicMs(), usedMs: cpuUsedMs(), ranMs: ranNs / 1e6, waitedMs: waitedNs / 1e6 }
}

function schedulerStats(): number[] {
  try {
    return readFileSync('/proc/self/schedstat', 'latin1').split(' ').map(Number)
  } catch {
    // Other systems have no such file. The delays of timers are then the only sign of an overloaded host.
    return []
  }
}
