// Runs a function as an optimistic transaction. It reads one snapshot of the store, and its writes are committed on the
// condition that every key that it has read still has the same version. Otherwise the function runs again.
import { CompactedError, CoppiceError } from '@coppice/protocol'
import { drainOf, type ClerkLike } from '@coppice/clerk/core'
import type { Guard } from '../../../core/wire/operation-parts.ts'
import type { Found } from '../../../core/wire/replies/replies.ts'
import type { Budget } from '../../calls/budget.ts'
import { pauseAfterConflict } from '../../calls/contention.ts'
import { checkNoOptions, checkOptions, KNOWN } from '../../calls/known-options.ts'
import type { KvPorts } from '../../ports.ts'
import type { JobOptions, QueuePart } from '../../queues/job-steps.ts'
import { byteName } from '../../../core/wire/byte-name.ts'
import { changed, type Change } from '../../values/change.ts'
import { bytesCodec, checkFunction, invalid, kindOf, shown } from '../../values/codecs.ts'
import { ownEncoding } from '../../values/filled-defaults.ts'
import { View } from '../../values/view.ts'
import type { IncrementOptions, KeyLike, LifetimeOptions } from '../kv-types.ts'
import { readMany, Snapshot } from '../reads/read-many.ts'
import { keepingByDefault } from '../writes/write-options.ts'
import { Txn, type TxnPart } from './txn.ts'

const WHAT = 'transact'

/** Returns the result of the run of `f` that was committed. Errors: those of `f`, of any read, and of a transaction. */
export function transact<K, V, W, T>(
  ports: KvPorts,
  part: TxnPart<K, V, W>,
  f: (t: Transaction<K, V, W>) => T | Promise<T>,
  budget: Budget,
): Promise<T> {
  const { clerk } = part
  const drain = drainOf(clerk)
  drain.admit('transact')
  return drain.run(async () => {
    for (let lost = 1; ; lost++) {
      const startedAt = clerk.clock.now()
      const done = await new Attempt(ports, clerk, budget).run(async (attempt) => f(new Transaction(attempt, part)))
      if (done !== undefined) return done.result
      await pauseAfterConflict(clerk, budget, lost, clerk.clock.now() - startedAt, WHAT)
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
  async get(key: K | KeyLike, options?: unknown): Promise<V | undefined> {
    checkNoOptions(options, 'get')
    return (await this.getMany([key]))[0]
  }

  /** The values in the order of `keys`, with undefined for each missing key. */
  getMany(keys: readonly (K | KeyLike)[]): Promise<(V | undefined)[]>
  async getMany(keys: readonly (K | KeyLike)[], options?: unknown): Promise<(V | undefined)[]> {
    checkNoOptions(options, 'getMany')
    if (!Array.isArray(keys)) throw invalid(`getMany: expected a list of keys, not ${kindOf(keys)}`)
    const names = keys.map((key) => this.#view.key(key))
    const values = await this.#attempt.read(names)
    return values.map((value, i) => value && this.#view.decode(names[i]!, value))
  }

  /** Writes the key like `kv.put`. */
  put(key: K | KeyLike, value: V | W | Uint8Array, options?: LifetimeOptions): void {
    const name = this.#view.key(key)
    this.#attempt.write(name, ownEncoding(this.#view.value(name, value as V, 'value')), options)
  }

  /** Changes the key like `kv.update`, and returns its new value. */
  async update(key: K | KeyLike, f: Change<V, V | W>, options: LifetimeOptions = {}): Promise<V | undefined> {
    checkFunction(f, 'update')
    checkOptions(options, KNOWN.step, 'update')
    const name = this.#view.key(key)
    await this.#attempt.read([name])
    // Another update of the key may have finished meanwhile.
    const next = changed(this.#view, name, this.#attempt.valueOf(name), f as Change<V>)
    this.#attempt.write(name, next && ownEncoding(next.bytes), this.#attempt.lifetimeAfter(name, options))
    return next?.value
  }

  delete(key: K | KeyLike): void
  delete(key: K | KeyLike, options?: unknown): void {
    checkNoOptions(options, 'delete')
    this.#attempt.write(this.#view.key(key), undefined)
  }

  /** Adds to the key's number like `kv.increment`. This reads nothing, so other writes of the key cause no new run. */
  increment(key: K | KeyLike, by?: number, options?: Pick<IncrementOptions, 'ttl'>): void {
    this.#attempt.increment(this.#view.key(key), by, options)
  }

  /** Adds a job to the queue when the transaction commits. A job with the same id is replaced. */
  enqueue<T, Input = never>(
    queue: { readonly part: QueuePart<T, Input> },
    data: NoInfer<T | Input>,
    options?: JobOptions,
  ): void {
    this.#attempt.steps.enqueue(queue, data, options)
  }

  /** Deletes the queue's job with this id when the transaction commits. A missing job is no error. */
  cancel<T, Input = never>(queue: { readonly part: QueuePart<T, Input> }, id: string): void {
    this.#attempt.steps.cancel(queue, id)
  }
}

/** A write that has yet to be committed. An undefined `value` deletes the key. */
type Pending = { readonly value: Uint8Array | undefined; readonly lifetime: LifetimeOptions } | 'incremented'

/** One run of the function, in stored keys and values. */
export class Attempt {
  readonly #budget: Budget
  readonly #snapshot: Snapshot
  readonly #part: TxnPart<Uint8Array, Uint8Array>
  readonly #txn: Txn<Uint8Array, Uint8Array>
  /** The keys that were read from the snapshot, by their `byteName`. */
  readonly #seen = new Map<string, { readonly key: Uint8Array; readonly found: Found | undefined }>()
  readonly #pending = new Map<string, Pending>()
  #hasSteps = false
  #hasEnded = false
  /** Once the key history has failed to reach back to the snapshot, the reads run in turn. This is the last of them. */
  #rereading: Promise<void> | undefined
  /** Set if such a read has found that an earlier one is out of date. */
  #isOutdated = false

  constructor(ports: KvPorts, clerk: ClerkLike, budget: Budget) {
    this.#budget = budget
    this.#snapshot = new Snapshot(clerk, budget)
    this.#part = { clerk, view: new View(ports.text, bytesCodec, bytesCodec, ''), guards: [] }
    this.#txn = new Txn(ports, this.#part)
  }

  /** Returns undefined if the function must run again. */
  async run<T>(f: (attempt: this) => Promise<T>): Promise<{ readonly result: T } | undefined> {
    let result: T
    try {
      // An aborted call must not start the function.
      await this.#budget.within(Promise.resolve(), WHAT)
      result = await this.#budget.within(f(this), WHAT)
    } catch (error) {
      if (this.#isOutdated) return undefined
      throw error
    } finally {
      this.#hasEnded = true
    }
    // The function may have caught the error of a read.
    if (this.#isOutdated) return undefined
    if (!this.#hasSteps) return { result }
    for (const { key, found } of this.#seen.values()) this.#txn.check(key, found?.version ?? 0)
    const { ok } = await this.#txn.commit({ ...this.#budget.rest(WHAT), ordered: this.#budget.ordered })
    return ok ? { result } : undefined
  }

  /** The builder to which the caller adds a step. */
  get steps(): Txn<Uint8Array, Uint8Array> {
    this.#checkRunning()
    this.#hasSteps = true
    return this.#txn
  }

  join(clerk: ClerkLike, guards: readonly Guard[]): void {
    this.#checkRunning()
    this.#txn.in({ part: { ...this.#part, clerk, guards } })
  }

  /** Returns the values that the keys have for the function at the time of this call. */
  async read(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    this.#checkRunning()
    const own = keys.map((key) => this.#pendingOf(key))
    const unseen = keys.filter((key, i) => own[i] === undefined && !this.#seen.has(byteName(key)))
    if (unseen.length > 0) await this.#fetch(unseen)
    return keys.map((key, i) => (own[i] ?? this.#seen.get(byteName(key))!.found)?.value)
  }

  /** Returns the present value of a key that has been read. */
  valueOf(key: Uint8Array): Uint8Array | undefined {
    return (this.#pendingOf(key) ?? this.#seen.get(byteName(key))!.found)?.value
  }

  /** Returns the lifetime for an update, which keeps that of an earlier write in this transaction. */
  lifetimeAfter(key: Uint8Array, options: LifetimeOptions): LifetimeOptions {
    const [own, earlier] = [keepingByDefault(options), this.#pendingOf(key)?.lifetime]
    return own.ttl !== 'keep' || earlier === undefined
      ? own
      : { ttl: earlier.ttl, session: own.session ?? earlier.session }
  }

  write(key: Uint8Array, value: Uint8Array | undefined, lifetime: LifetimeOptions = {}): void {
    if (value === undefined) this.steps.delete(key)
    else this.steps.put(key, value, lifetime)
    this.#pending.set(byteName(key), { value, lifetime: value === undefined ? {} : { ...lifetime } })
  }

  increment(key: Uint8Array, by: number | undefined, options: Pick<IncrementOptions, 'ttl'> | undefined): void {
    this.steps.increment(key, by, options)
    this.#pending.set(byteName(key), 'incremented')
  }

  async #fetch(keys: readonly Uint8Array[]): Promise<void> {
    if (this.#rereading === undefined) {
      const read = await this.#snapshot.read(keys).catch((error: unknown) => {
        if (!(error instanceof CompactedError)) throw error
      })
      // A concurrent read may have left the snapshot meanwhile.
      if (read !== undefined && this.#rereading === undefined) return this.#note(keys, read.entries)
    }
    const reread = () => this.#reread(keys)
    return (this.#rereading = this.#rereading?.then(reread) ?? reread())
  }

  /** Reads new keys at one index with all earlier ones. If those are unchanged, the function has seen only that state. */
  async #reread(keys: readonly Uint8Array[]): Promise<void> {
    const seen = [...this.#seen.values()]
    const { entries } = await readMany(this.#part.clerk, [...seen.map(({ key }) => key), ...keys], this.#budget)
    if (seen.every(({ found }, i) => found?.version === entries[i]?.version))
      return this.#note(keys, entries.slice(seen.length))
    this.#isOutdated = true
    const message = 'transact: a key has changed since it was read, so the function runs again'
    throw new CoppiceError(message, { code: 'CONFLICT', outcome: 'not-applied' })
  }

  #note(keys: readonly Uint8Array[], entries: readonly (Found | undefined)[]): void {
    keys.forEach((key, i) => this.#seen.set(byteName(key), { key, found: entries[i] }))
  }

  #pendingOf(key: Uint8Array): Exclude<Pending, 'incremented'> | undefined {
    const pending = this.#pending.get(byteName(key))
    if (pending !== 'incremented') return pending
    throw invalid(`transact: key ${shown(key, this.#part.view.text)} cannot be read after its increment; read it first`)
  }

  #checkRunning(): void {
    if (this.#hasEnded)
      throw invalid('transact: the function has ended; await all that it does through the transaction')
  }
}
