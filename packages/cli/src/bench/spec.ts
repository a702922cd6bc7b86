// The specification of a benchmark run: the workload, its arrival process and the store. The specification is plain
// JSON, because it is sent to the client processes.
import type { Distribution } from './key-chooser.ts'
import type { Mix } from './mixes.ts'
import type { RecordedData } from './recorder.ts'
import type { StoreSpec } from './store.ts'

export type Arrival =
  | { readonly kind: 'closed'; readonly callers: number }
  | {
      readonly kind: 'open'
      /** Operations per second. */
      readonly rate: number
      readonly poisson: boolean
      readonly maxOutstanding: number
    }

export interface BenchSpec {
  readonly store: StoreSpec
  readonly mix: Mix
  readonly distribution: Distribution
  /** The total load of all client processes. */
  readonly arrival: Arrival
  readonly clients: number
  /** The number of independent connections that each client process opens. */
  readonly clerks: number
  readonly keys: number
  readonly valueBytes: number
  /** Whether missing keys are written before the run. */
  readonly load: boolean
  readonly warmupMs: number
  readonly measureMs: number
  readonly seed: number
}

/** The specification for one client process, with its index. */
export interface ClientSpec extends BenchSpec {
  readonly client: number
  /** The id of the run, which is part of the names of inserted keys. */
  readonly run: string
}

export type ToClient = { readonly kind: 'prepare'; readonly spec: ClientSpec } | { readonly kind: 'run' }
export type FromClient =
  | { readonly kind: 'ready'; readonly loaded: number; readonly loadMs: number }
  /** The measured window begins. */
  | { readonly kind: 'begun' }
  /**
   * Sent every second during the measurement window, with the number of operations completed since the window began.
   */
  | { readonly kind: 'progress'; readonly operations: number }
  /**
   * The window has ended, but some operations may still be in flight. `cpuMs` is this process's CPU time in the window.
   */
  | { readonly kind: 'ended'; readonly cpuMs: number }
  | { readonly kind: 'result'; readonly data: RecordedData }
  /** The client has closed its connections, so the servers hold no state for it. */
  | { readonly kind: 'closed' }
  | { readonly kind: 'failed'; readonly message: string; readonly exitCode: number }

/** Divides an integer among `clients`, and returns the share of client `i`. */
export function shareOf(total: number, clients: number, i: number): number {
  return Math.floor(total / clients) + (i < total % clients ? 1 : 0)
}
