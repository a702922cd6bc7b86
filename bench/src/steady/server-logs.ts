// Reads from the servers' logs how often their event loops stalled in a period, and the longest stall during a
// snapshot.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

export interface Stalls {
  readonly id: string
  /** The wall-clock times in ms at which each snapshot started and completed. */
  readonly snapshots: readonly { readonly from: number; readonly to: number }[]
  /** The size of the largest snapshot. */
  readonly snapshotBytes: number
  /** The longest stall while a snapshot was captured, in ms, and how much of that time the process spent on the CPU. */
  readonly duringSnapshotMs: number
  readonly duringSnapshotCpuMs: number
  /** The number of event loop delays above the server's reporting threshold, and the longest of them. */
  readonly stalls: number
  readonly longestStallMs: number
}

interface Line {
  readonly time?: string
  readonly event?: string
  readonly bytes?: number
  readonly sleptMs?: number
  readonly longestStallMs?: number
  readonly longestStallCpuMs?: number
}

/** Evaluates the log lines written since `since`, a wall-clock time in ms. */
export function stallsOf(dataDir: string, id: string, since: number): Stalls {
  const path = join(dataDir, 'logs', `${id}.log`)
  return stallsIn(id, existsSync(path) ? readFileSync(path, 'utf8') : '', since)
}

export function stallsIn(id: string, log: string, since: number): Stalls {
  const lines = log.split('\n').flatMap(parsed)
  const of = (event: string): Line[] => lines.filter((line) => line.event === event && at(line) >= since)
  const greatest = (
    all: readonly Line[],
    field: 'bytes' | 'sleptMs' | 'longestStallMs' | 'longestStallCpuMs',
  ): number => Math.max(0, ...all.map((line) => line[field] ?? 0))
  const begun = of('snapshotBegun').map(at)
  // A snapshot that started earlier counts from the start of the period.
  const begunBefore = (line: Line): number => Math.max(since, ...begun.filter((time) => time <= at(line)))
  const snapshots = of('snapshotCommitted')
  const stalls = of('loopStalled')
  return {
    id,
    snapshots: snapshots.map((line) => ({ from: begunBefore(line), to: at(line) })),
    snapshotBytes: greatest(snapshots, 'bytes'),
    duringSnapshotMs: greatest(snapshots, 'longestStallMs'),
    duringSnapshotCpuMs: greatest(snapshots, 'longestStallCpuMs'),
    stalls: stalls.length,
    longestStallMs: greatest(stalls, 'sleptMs'),
  }
}

function at(line: Line): number {
  return Date.parse(line.time ?? '')
}

// The log mixes plain text lines with JSON lines.
function parsed(line: string): Line[] {
  if (!line.startsWith('{')) return []
  try {
    return [JSON.parse(line) as Line]
  } catch {
    return []
  }
}
