// Reads the CPU time of the servers, summed over all their threads.
import { readFileSync } from 'node:fs'
import type { Watched } from '@coppice/cli/bench'

/** Linux counts CPU time in this many ticks per second. */
const TICKS = 100

/** The CPU time of each server in ms, or NaN if the system does not provide it. */
export function processorMs(watched: readonly Watched[]): ReadonlyMap<string, number> {
  return new Map(watched.map(({ id, pid }) => [id, ofProcess(pid)]))
}

function ofProcess(pid: number): number {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
    // The process name may contain any character. After it, the state is the first field, and user and system time are
    // the twelfth and thirteenth.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    return ((Number(fields[11]) + Number(fields[12])) * 1_000) / TICKS
  } catch {
    return NaN
  }
}
