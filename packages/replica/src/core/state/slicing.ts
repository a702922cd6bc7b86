// An optional capability of a state machine whose entries or queries can take long (PROTOCOL 5 R10). Such work is a job,
// which the replica runs in slices. Where a job pauses has no effect on its result, so members may pause differently.
import type { Index, Millis, ShortTrouble, Writer } from '@coppice/protocol'
import type { Asker, ChangeSink, LogPosition, QueryCaller } from './machine-types.ts'

/** Work that yields wherever it may be paused. Until it has finished, nothing else may use the state. */
export type Job<Result = void> = Generator<void, Result, void>

/**
 * Variants of a state machine's `apply`, `tick` and `read` that may return the rest of their work as a job. The
 * arguments stay valid until that job has finished, except for the bytes of a query.
 */
export interface Slicing {
  /** A counter of the work done, in units of roughly 0.2 µs. Only differences have a meaning. */
  work(): number
  apply(
    index: Index,
    elapsedMs: Millis,
    buffer: Uint8Array,
    start: number,
    end: number,
    out: Writer,
    changes: ChangeSink,
    asker?: Asker,
  ): Job | void
  /** With `stalledAt`, the cluster has trouble, and has served nobody since that log time. See `holders`. */
  tick(index: Index, elapsedMs: Millis, changes: ChangeSink, stalledAt?: Millis, short?: ShortTrouble): Job
  read(
    buffer: Uint8Array,
    start: number,
    end: number,
    out: Writer,
    position?: LogPosition,
    caller?: QueryCaller,
  ): Job<Index> | Index
}

/** Runs a job without pausing. */
export function finish<Result>(job: Job<Result>): Result {
  for (;;) {
    const step = job.next()
    if (step.done === true) return step.value
  }
}
