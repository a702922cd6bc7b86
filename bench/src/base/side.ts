// One of the compared systems, running and ready to be measured.
import { MIXES, runBench } from '@coppice/cli/bench'
import type { BenchObserver, BenchResult, BenchSpec, MixName, Watched } from '@coppice/cli/bench'

export interface Side {
  readonly name: string
  /** The configuration of the system's client, if several configurations are compared. */
  readonly setting?: string
  /** The number of servers that hold the data. */
  readonly replicas: number
  readonly store: BenchSpec['store']
  readonly watched: readonly Watched[]
}

/** The number of clerks that load the keys, each with many writes in flight. */
const LOADING_CLERKS = 4

export interface Measurement {
  readonly mix: MixName
  readonly callers: number
  readonly keys: number
  readonly valueBytes: number
  readonly seconds: number
  readonly warmupMs?: number
  readonly load?: boolean
  readonly clients?: number
  readonly clerks?: number
  readonly seed?: number
  readonly observer?: BenchObserver
}

/** Runs one workload on one system, in separate client processes. Throws if no operation succeeded. */
export async function measure({ name, store, watched }: Side, measurement: Measurement): Promise<BenchResult> {
  const { mix, callers, keys, valueBytes, seconds, observer } = measurement
  const { warmupMs = 1_000, load = false, clients = 1, clerks = 1, seed = 1 } = measurement
  const spec: BenchSpec = {
    store,
    mix: MIXES[mix],
    distribution: MIXES[mix].distribution,
    arrival: { kind: 'closed', callers },
    clients,
    clerks,
    keys,
    valueBytes,
    load,
    warmupMs,
    measureMs: seconds * 1_000,
    seed,
  }
  const result = await runBench(spec, watched, observer)
  if (result.operations > 0) return result
  throw new Error(`${name}: no operation of ${mix} succeeded; failures: ${JSON.stringify(result.failures)}`)
}

/** Writes any missing keys. */
export async function fill(
  side: Side,
  { keys, valueBytes }: Pick<Measurement, 'keys' | 'valueBytes'>,
): Promise<BenchResult> {
  const most = { clerks: LOADING_CLERKS, load: true }
  return measure(side, { mix: 'get', callers: LOADING_CLERKS, keys, valueBytes, seconds: 1, warmupMs: 1, ...most })
}
