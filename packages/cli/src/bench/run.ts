// One benchmark run: starts the client processes, has them load keys and then run together, and merges their
// measurements with the CPU time that every process used.
import { cpuMsOf } from '@coppice/server/internal/process'
import { Client } from './client.ts'
import { Histogram } from './histogram.ts'
import { KINDS } from './mixes.ts'
import type { Kind } from './mixes.ts'
import type { RecordedData } from './recorder.ts'
import type { BenchSpec } from './spec.ts'

/** A process whose CPU time is measured. */
export interface Watched {
  readonly id: string
  readonly pid: number
}

export interface BenchResult {
  readonly spec: BenchSpec
  /** The number of operations that completed in the measurement window, and their rate. */
  readonly operations: number
  readonly opsPerSecond: number
  readonly perSecond: readonly number[]
  readonly all: Histogram
  readonly kinds: ReadonlyMap<Kind, Histogram>
  readonly failures: Readonly<Record<string, number>>
  readonly missing: number
  readonly notSent: number
  readonly lateness: Histogram
  /** The number of keys loaded before the run, and the time that this took. */
  readonly loaded: number
  readonly loadMs: number
  /** The CPU time of each process in the window, in ms. All clients are added up in one entry. */
  readonly cpu: readonly { readonly id: string; readonly ms: number }[]
}

export interface BenchObserver {
  onLoading?(): void
  /** Called when the measurement window starts. */
  onBegun?(): void
  /** Called every second during the window. */
  onProgress?(elapsedMs: number, operations: number): void
}

export async function runBench(
  spec: BenchSpec,
  watched: readonly Watched[],
  { onLoading, onBegun, onProgress }: BenchObserver = {},
): Promise<BenchResult> {
  const run = Date.now().toString(36)
  const clients = Array.from({ length: spec.clients }, (_, client) => new Client({ ...spec, client, run }))
  let timer: NodeJS.Timeout | undefined
  try {
    if (spec.load) onLoading?.()
    const ready = await Promise.all(clients.map((client) => client.receive('ready')))
    for (const client of clients) client.run()
    await Promise.race(clients.map((client) => client.receive('begun')))
    const before = watched.map(({ pid }) => cpuMsOf(pid))
    onBegun?.()
    const begun = performance.now()
    timer = setInterval(() => {
      const operations = clients.reduce((sum, client) => sum + client.operations, 0)
      onProgress?.(performance.now() - begun, operations)
    }, 1_000)
    const ended = await Promise.all(clients.map((client) => client.receive('ended')))
    clearInterval(timer)
    const servers = watched.flatMap(({ id, pid }, i) => {
      const now = cpuMsOf(pid)
      const then = before[i]
      return now === undefined || then === undefined ? [] : [{ id, ms: now - then }]
    })
    const parts = await Promise.all(clients.map((client) => client.result()))
    return {
      spec,
      ...merged(spec, parts),
      loaded: ready.reduce((sum, { loaded }) => sum + loaded, 0),
      loadMs: Math.max(...ready.map(({ loadMs }) => loadMs)),
      cpu: [{ id: 'client', ms: ended.reduce((sum, { cpuMs }) => sum + cpuMs, 0) }, ...servers],
    }
  } finally {
    clearInterval(timer)
    for (const client of clients) client.stop()
  }
}

type Merged = Omit<BenchResult, 'spec' | 'loaded' | 'loadMs' | 'cpu'>

/** Merges the measurements of several processes. */
export function merged({ measureMs }: Pick<BenchSpec, 'measureMs'>, parts: readonly RecordedData[]): Merged {
  const kinds = new Map<Kind, Histogram>()
  const all = new Histogram()
  const lateness = new Histogram()
  const failures: Record<string, number> = {}
  for (const part of parts) {
    lateness.add(Histogram.from(part.lateness))
    for (const [code, count] of Object.entries(part.failures)) failures[code] = (failures[code] ?? 0) + count
    part.kinds.forEach((data, i) => {
      const histogram = Histogram.from(data)
      if (histogram.count === 0) return
      all.add(histogram)
      const known = kinds.get(KINDS[i]!)
      if (known === undefined) kinds.set(KINDS[i]!, histogram)
      else known.add(histogram)
    })
  }
  const sum = (of: (part: RecordedData) => number): number => parts.reduce((total, part) => total + of(part), 0)
  const seconds = parts[0]?.perSecond.length ?? 0
  const perSecond = Array.from({ length: seconds }, (_, i) => sum((part) => part.perSecond[i] ?? 0))
  const operations = perSecond.reduce((total, each) => total + each, 0)
  return {
    operations,
    opsPerSecond: (operations * 1_000) / measureMs,
    perSecond,
    all,
    kinds,
    failures,
    missing: sum(({ missing }) => missing),
    notSent: sum(({ notSent }) => notSent),
    lateness,
  }
}
