// The calls by which a handler completes its job together with its writes (PROTOCOL 9, rule Q3). Once it has tried one, only
// a successful one completes the job, because the writes would otherwise be lost with it.
import { CoppiceError, type AbortSignalLike } from '@coppice/protocol'
import { observed } from '@coppice/clerk/core'
import type { Step } from '../../core/wire/operations/txn-operations.ts'
import { Budget } from '../calls/budget.ts'
import { transact, type Transaction } from '../kv/transactions/transact.ts'
import { Txn, type TxnPart, type TxnResult } from '../kv/transactions/txn.ts'
import type { KvPorts } from '../ports.ts'
import { checkFunction, invalid, kindOf } from '../values/codecs.ts'

/** The parts of an attempt that its completion needs. */
export interface Completing {
  readonly ports: KvPorts
  /** The view of `db.kv`. */
  readonly kv: TxnPart<string, string>
  readonly step: Step
  /** Returns the signal for a request. */
  abandoned(): AbortSignalLike
  /** Throws unless the attempt can still end its job. */
  check(what: string): void
}

/** Why the latest call has not completed the job. */
export interface Refusal {
  readonly error: unknown
  /** True if an `else` branch has written, which another attempt would do again. */
  readonly isFinal: boolean
}

type AnyTxn = Txn<unknown, unknown>

export class Completion {
  isDone = false
  refusal: Refusal | undefined
  /** Resolves when the running call has ended. Undefined if there is none. */
  pending: Promise<void> | undefined
  /** The same for the part of the call that waits for the store's verdict. */
  committing: Promise<unknown> | undefined
  readonly #attempt: Completing

  constructor(attempt: Completing) {
    this.#attempt = attempt
  }

  complete(given: AnyTxn | undefined): Promise<TxnResult<[], []>> {
    return this.track('complete', async () => {
      if (given !== undefined && typeof given?.completing !== 'function')
        throw invalid(`complete: expected a transaction that is not committed yet, not ${kindOf(given)}`)
      const txn = given ?? (new Txn(this.#attempt.ports, this.#attempt.kv) as AnyTxn)
      const result = await this.#commit(txn)
      if (!result.ok) this.refusal = { error: conditionFailed(result.failed), isFinal: txn.writesOtherwise }
      return result
    })
  }

  transact<Result>(f: (t: Transaction) => Result | Promise<Result>): Promise<Result> {
    const { ports, kv, abandoned } = this.#attempt
    return this.track('transact', async () => {
      checkFunction(f, 'transact')
      const budget = new Budget(kv.clerk, ports, { timeout: Infinity, failFast: false, signal: abandoned() })
      const commit = (txn: AnyTxn) => this.#commit(txn)
      return observed(kv.clerk, 'transact', undefined, () => transact(ports, kv, f, budget, commit))
    })
  }

  async #commit(txn: AnyTxn): Promise<TxnResult<[], []>> {
    const { kv, step, abandoned, check } = this.#attempt
    check('complete')
    const commit = txn.completing(kv.clerk, step).commit({ timeout: Infinity, failFast: false, signal: abandoned() })
    const verdict = commit.then(({ ok }) => (this.isDone = ok)).finally(() => (this.committing = undefined))
    // The caller gets the error.
    this.committing = verdict.catch(() => undefined)
    await verdict
    return commit
  }

  /** Runs a call that ends the attempt. The attempt fails with its error, so a handler that does not await the call causes no unhandled rejection. */
  track<T>(what: string, call: () => Promise<T>): Promise<T> {
    if (this.isDone || this.pending !== undefined)
      return Promise.reject(invalid(`${what}: the job is already being completed, or has been`))
    const isFinal = this.refusal?.isFinal ?? false
    const { promise, resolve } = Promise.withResolvers<void>()
    this.pending = promise
    const result = call()
    const end = (): void => {
      this.pending = undefined
      if (isFinal) this.refusal = { ...this.refusal!, isFinal }
      resolve()
    }
    result.then(end, (error: unknown) => {
      this.refusal = { error, isFinal }
      end()
    })
    return result
  }
}

function conditionFailed(key: string): CoppiceError {
  const message =
    `the handler returned although job.complete(txn) had written nothing of its success branch: the condition on ${JSON.stringify(key)} ` +
    'did not hold. Use job.transact to try again with fresh values, or call job.complete() to end the job without those writes'
  return new CoppiceError(message, { code: 'CONFLICT', outcome: 'not-applied' })
}
