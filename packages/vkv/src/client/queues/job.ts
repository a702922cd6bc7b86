// The job as its handler sees it.
import type { AbortSignalLike, Duration } from '@coppice/protocol'
import type { Transaction } from '../kv/transactions/transact.ts'
import type { Txn, TxnResult } from '../kv/transactions/txn.ts'

/** A job that a worker runs. */
export interface Job<T = unknown, Signal = AbortSignalLike> {
  readonly id: string
  readonly data: T
  /** The number of this attempt, which begins at 1. */
  readonly attempt: number
  /**
   * Aborted when the attempt has timed out, when the job was cancelled, and when its worker may have lost it. The attempt
   * cannot complete the job after that. A handler that never asks for its signal outlasts an outage, if the store still has
   * its claim.
   */
  readonly signal: Signal
  /**
   * Like `kv.transact`, but the commit also completes the job, so the writes happen exactly once. The call waits through
   * outages. Errors: those of `kv.transact`, and FENCED if this attempt no longer has the job.
   */
  transact<Result>(f: (t: Transaction) => Result | Promise<Result>): Promise<Result>
  /**
   * Commits the transaction and completes the job, or does neither. The call waits through outages. If a condition fails,
   * the result has `ok: false`. After that or an error, the attempt fails unless another call completes the job. Without a
   * transaction, the call only completes the job. Errors: those of `commit`, and FENCED if this attempt no longer has the job.
   */
  complete<K, V, Then extends readonly unknown[] = [], Else extends readonly unknown[] = [], W = never>(
    txn?: Txn<K, V, Then, Else, W>,
  ): Promise<TxnResult<Then, Else>>
  /**
   * Ends this attempt without using it, and runs the job again after the delay. A job that is postponed again and again
   * without a delay waits longer each time. Errors: FENCED if this attempt no longer has the job.
   */
  postpone(delay: Duration): Promise<void>
}

/** The function that runs a job. Its result is ignored. */
export type JobHandler<T, Signal = AbortSignalLike> = (job: Job<T, Signal>) => unknown

/** The job of an attempt that has failed, or that its worker has lost or given back. */
export interface FailedJob<T = unknown> {
  readonly id: string
  /** Undefined if the worker could not read the data. */
  readonly data: T | undefined
  readonly attempt: number
  /** Whether the job has no further attempt. */
  readonly isDead: boolean
}

/** Makes the calls of a job. */
export type JobCalls = Pick<Job, 'signal' | 'transact' | 'complete' | 'postpone'>

/** A handler may take the functions out of its job. Few use them, so they are created on demand. */
export class RunningJob implements Job {
  readonly id: string
  readonly data: unknown
  readonly attempt: number
  readonly #calls: JobCalls

  constructor(calls: JobCalls, id: string, data: unknown, attempt: number) {
    this.id = id
    this.data = data
    this.attempt = attempt
    this.#calls = calls
  }

  get signal(): AbortSignalLike {
    return this.#calls.signal
  }

  get transact(): Job['transact'] {
    return (f) => this.#calls.transact(f)
  }

  get complete(): Job['complete'] {
    return (txn) => this.#calls.complete(txn)
  }

  get postpone(): Job['postpone'] {
    return (delay) => this.#calls.postpone(delay)
  }
}
