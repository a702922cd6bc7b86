// Runs a function as an optimistic transaction. It reads one snapshot of the store, and its writes are committed on the
// condition that nothing that it has read has changed. Otherwise the function runs again.
import type { Millis } from '@coppice/protocol'
import { drainOf } from '@coppice/clerk/core'
import type { Budget } from '../../calls/budget.ts'
import { blaming, pauseAfterConflict } from '../../calls/contention.ts'
import { checkNoOptions, checkOptions, KNOWN } from '../../calls/known-options.ts'
import { Turn } from '../../calls/turns.ts'
import type { KvPorts } from '../../ports.ts'
import type { EnqueueOptions, QueuePart } from '../../queues/job-steps.ts'
import { changed, type Change } from '../../values/change.ts'
import { checkFunction, invalid, kindOf } from '../../values/codecs.ts'
import { ownEncoding } from '../../values/filled-defaults.ts'
import { unlessInvalid } from '../../values/invalid-value.ts'
import type { View } from '../../values/view.ts'
import type { IncrementOptions, KeyLike, LifetimeOptions, RangeOptions, SpanOptions } from '../kv-types.ts'
import { planOf, Range, spanOf } from '../reads/range.ts'
import { Attempt, WHAT, type Commit, type Conflict } from './attempt.ts'
import { amountOf } from '../writes/increment.ts'
import type { TxnPart } from './txn.ts'

/** A run that takes longer no longer holds up the next in its line. It may be waiting for that one. */
const LONGEST_TURN_MS: Millis = 1_000

/** Returns the result of the run of `f` that was committed. Errors: those of `f`, of any read, and of a transaction. */
export function transact<K, V, W, T>(
  ports: KvPorts,
  part: TxnPart<K, V, W>,
  f: (t: Transaction<K, V, W>) => T | Promise<T>,
  budget: Budget,
  commit?: Commit,
): Promise<T> {
  const { clerk } = part
  const drain = drainOf(clerk)
  drain.admit(WHAT)
  return drain.run(async () => {
    let conflict: Conflict | undefined
    let turn: Turn | undefined
    try {
      for (let lost = 0; ;) {
        const startedAt = clerk.clock.now()
        const attempt = new Attempt(ports, clerk, budget, turn !== undefined, commit)
        const cancel = turn && clerk.clock.after(LONGEST_TURN_MS, turn.pass.bind(turn))
        const running = attempt.run(() => f(new Transaction(attempt, part)))
        const outcome = await (cancel === undefined ? running : running.finally(cancel))
        if ('result' in outcome) return outcome.result
        conflict = outcome
        if (conflict.line !== undefined) turn ??= new Turn(clerk, conflict.line, budget)
        turn?.hold()
        if (turn?.isFirst === false) await turn.wait(WHAT)
        else await pauseAfterConflict(clerk, budget, ++lost, clerk.clock.now() - startedAt, WHAT)
      }
    } catch (error) {
      throw blaming(error, conflict?.changed, budget)
    } finally {
      turn?.pass()
    }
  })
}

/**
 * What the function of `transact` reads and writes through. Its reads show the store at one index, with its own writes.
 * The writes are sent when the function has returned.
 */
export class Transaction<K = string, V = string, W = never> {
  readonly #attempt: Attempt
  readonly #view: View<K, V>

  /** @internal */
  constructor(attempt: Attempt, { clerk, view, guards }: TxnPart<K, V, W>) {
    attempt.join(clerk, guards)
    this.#attempt = attempt
    this.#view = view
  }

  /** The same transaction for another view of the store. The locks that guard that view must still be held at the commit. */
  in<K2, V2, W2 = never>(kv: { readonly part: TxnPart<K2, V2, W2> }): Transaction<K2, V2, W2> {
    return new Transaction(this.#attempt, kv.part)
  }

  /** The value of the key, or undefined if it is missing. */
  get(key: K | KeyLike): Promise<V | undefined>
  get(key: K | KeyLike, options?: unknown): Promise<V | undefined> {
    return this.#attempt.call('get', async () => {
      checkNoOptions(options, 'get')
      const name = this.#view.key(key)
      const [value] = await this.#attempt.read([name])
      return value && this.#view.decode(name, value)
    })
  }

  /** The values in the order of `keys`, with undefined for each missing key. */
  getMany(keys: readonly (K | KeyLike)[]): Promise<(V | undefined)[]>
  getMany(keys: readonly (K | KeyLike)[], options?: unknown): Promise<(V | undefined)[]> {
    return this.#attempt.call('getMany', async () => {
      checkNoOptions(options, 'getMany')
      if (!Array.isArray(keys)) throw invalid(`getMany: expected a list of keys, not ${kindOf(keys)}`)
      const names = keys.map((key) => this.#view.key(key))
      const values = await this.#attempt.read(names)
      return values.map((value, i) => value && this.#view.decode(names[i]!, value))
    })
  }

  /**
   * The keys and values of a range, like `kv.range`, with the writes that precede the iteration. If another client adds,
   * changes or deletes a key in the pages that were read, the function runs again.
   */
  range(
    options: Pick<RangeOptions<K>, keyof SpanOptions<K> | 'limit' | 'reverse' | 'pageSize' | 'onInvalid'> = {},
  ): Range<{ readonly key: K; readonly value: V }> {
    checkOptions(options, KNOWN.scan, 'range')
    const [attempt, view] = [this.#attempt, this.#view]
    const { span, total, pageSize, reverse } = planOf(view, options)
    return new Range(attempt.checkSignal, async function* () {
      const nextPage = attempt.scan(span, reverse)
      for (let left = total; left > 0;) {
        const page = await attempt.call('range', () => nextPage(Math.min(left, pageSize)))
        const entries = page.entries
          .values()
          .map(({ key, value }) =>
            unlessInvalid(() => ({ key: view.userKey(key), value: view.decode(key, value) }), options),
          )
          .filter((entry) => entry !== undefined)
          .take(left)
          .toArray()
        left -= entries.length
        yield { entries, index: page.index, more: page.more || (left === 0 && entries.length < page.entries.length) }
        if (!page.more) return
      }
    })
  }

  /** The number of keys within the bounds. If another client adds, changes or deletes such a key, the function runs again. */
  count(options: SpanOptions<K> = {}): Promise<number> {
    return this.#attempt.call('count', async () => {
      checkOptions(options, KNOWN.span, 'count')
      return this.#attempt.count(spanOf(this.#view, options))
    })
  }

  /** Writes the key like `kv.put`. */
  put(key: K | KeyLike, value: V | W | Uint8Array, options?: LifetimeOptions): void {
    const name = this.#view.key(key)
    this.#attempt.write(name, ownEncoding(this.#view.value(name, value as V, 'value')), options)
  }

  /** Changes the key like `kv.update`, and returns its new value. */
  update(key: K | KeyLike, f: Change<V, V | W>, options: LifetimeOptions = {}): Promise<V | undefined> {
    return this.#attempt.call('update', async () => {
      checkFunction(f, 'update')
      checkOptions(options, KNOWN.step, 'update')
      const name = this.#view.key(key)
      const change = (stored: Uint8Array | undefined) => changed(this.#view, name, stored, f as Change<V>)
      return (await this.#attempt.update(name, change, options))?.value
    })
  }

  delete(key: K | KeyLike): void
  delete(key: K | KeyLike, options?: unknown): void {
    checkNoOptions(options, 'delete')
    this.#attempt.write(this.#view.key(key), undefined)
  }

  /** Adds to the key's number like `kv.increment`. Other writes of the key cause no new run. */
  increment(key: K | KeyLike, by?: number, options?: Pick<IncrementOptions, 'ttl'>): void {
    this.#attempt.increment(this.#view, key, amountOf(by, arguments.length), options)
  }

  /** Adds a job to the queue when the transaction commits. A job with the same id is replaced. */
  enqueue<T, Input = never>(
    queue: { readonly part: QueuePart<T, Input> },
    data: NoInfer<T | Input>,
    options?: EnqueueOptions,
  ): void {
    this.#attempt.step('enqueue', (txn) => txn.enqueue(queue, data, options))
  }

  /** Deletes the queue's job with this id when the transaction commits. A missing job is no error. */
  cancel<T, Input = never>(queue: { readonly part: QueuePart<T, Input> }, id: string): void {
    this.#attempt.step('cancel', (txn) => txn.cancel(queue, id))
  }
}
