// One run of the function of `transact`, in stored keys and values. It lays the function's own writes over its reads, and
// commits them.
import type { Index } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import { byteName } from '../../../core/wire/byte-name.ts'
import type { Guard } from '../../../core/wire/operation-parts.ts'
import { boundsOf, type KeySpan } from '../../../core/wire/queries/queries.ts'
import { abortCheck, type Budget } from '../../calls/budget.ts'
import { hasLine, hasLines } from '../../calls/turns.ts'
import type { KvPorts } from '../../ports.ts'
import { bytesCodec, invalid, shown } from '../../values/codecs.ts'
import { ownEncoding } from '../../values/filled-defaults.ts'
import { View } from '../../values/view.ts'
import type { IncrementOptions, KeyLike, LifetimeOptions } from '../kv-types.ts'
import { keepingByDefault } from '../writes/write-options.ts'
import { ReadSet, type Seen } from './read-set.ts'
import { RunningCalls } from './running-calls.ts'
import { Txn, type TxnPart, type TxnResult } from './txn.ts'
import { checkRangeKeys } from './unchanged.ts'

export const WHAT = 'transact'

/** The reason for another run. */
export interface Conflict {
  /** The key or the range, as an error names it. */
  readonly changed: string
  /** The line in which the connection's writers of it take turns. It is undefined if this run has only read it. */
  readonly line: string | undefined
}

/** A write that has yet to be committed. An undefined `value` deletes the key. */
interface Pending {
  readonly key: Uint8Array
  readonly value: Uint8Array | undefined | 'incremented'
  readonly lifetime: LifetimeOptions
}

interface OwnPage {
  readonly entries: readonly { readonly key: Uint8Array; readonly value: Uint8Array }[]
  readonly index: Index
  readonly more: boolean
}

type Steps = Txn<Uint8Array, Uint8Array>

/** Commits a run together with something else, even if the run has written nothing. */
export type Commit = (txn: Txn<unknown, unknown>) => Promise<TxnResult<[], []>>

export class Attempt {
  /** Throws ABORTED once the signal is aborted. */
  readonly checkSignal: () => void
  readonly #ports: KvPorts
  readonly #budget: Budget
  readonly #hasTurn: boolean
  readonly #part: TxnPart<Uint8Array, Uint8Array>
  readonly #txn: Steps
  readonly #calls = new RunningCalls()
  readonly #reads: ReadSet
  /** By the `byteName` of the key. */
  readonly #pending = new Map<string, Pending>()
  /** For each key with running updates, its write after the last of them. The calls take effect in their order. */
  readonly #updating = new Map<string, Promise<Pending | undefined>>()
  readonly #ownCommit: Commit | undefined
  #hasSteps: boolean

  /** A run without a turn gives way to the calls that wait in a line for what it writes. */
  constructor(ports: KvPorts, clerk: ClerkLike, budget: Budget, hasTurn: boolean, commit?: Commit) {
    this.#ownCommit = commit
    this.#hasSteps = commit !== undefined
    this.checkSignal = abortCheck(clerk, budget, WHAT)
    this.#ports = ports
    this.#budget = budget
    this.#hasTurn = hasTurn
    this.#part = { clerk, view: new View(ports.text, bytesCodec, bytesCodec, ''), guards: [] }
    this.#txn = new Txn(ports, this.#part)
    this.#reads = new ReadSet(clerk, budget, (seen) => this.#commit(new Txn(ports, this.#part), seen))
  }

  async run<T>(f: () => T | Promise<T>): Promise<{ readonly result: T } | Conflict> {
    const { clerk } = this.#part
    const { signal, failFast, deadline } = this.#budget
    let result: T
    try {
      // A call that has already failed must not start the function.
      if (signal !== undefined || failFast || deadline.leftMs === 0) await this.#budget.within(Promise.resolve(), WHAT)
      else await undefined
      result = await this.#budget.within(this.#calls.run(f, clerk.clock), WHAT)
    } catch (error) {
      if (this.#reads.outdated === undefined || this.#calls.isOutlived) throw error
      return this.#conflict(this.#reads.outdated, true)
    } finally {
      this.#calls.end()
    }
    // The function may have caught the error of a read.
    if (this.#reads.outdated !== undefined) return this.#conflict(this.#reads.outdated, true)
    if (!this.#hasSteps) return { result }
    const seen = this.#reads.all
    const awaited =
      this.#hasTurn || !hasLines(clerk)
        ? undefined
        : seen.find((each) => hasLine(clerk, lineOf(each)) && this.#writes(each))
    const verdict = awaited ?? (await this.#commit(this.#txn, seen, this.#ownCommit))
    return typeof verdict === 'number' ? { result } : this.#conflict(verdict, this.#writes(verdict))
  }

  /** Returns the index of the commit, or else a key or a range that has changed. */
  async #commit(txn: Steps, seen: readonly Seen[], commit?: Commit): Promise<Index | Seen> {
    for (const each of seen) {
      if ('key' in each) txn.check(each.key, each.found?.version ?? 0)
      else txn.unchangedSpan(each)
    }
    const result = await (commit?.(txn as never) ??
      txn.commit({ ...this.#budget.rest(WHAT), ordered: this.#budget.ordered }))
    return result.ok ? result.version : seen.find((each) => this.#ports.text.decode(startOf(each)) === result.failed)!
  }

  #conflict(changed: Seen, mayWrite: boolean): Conflict {
    return {
      changed: `${'key' in changed ? 'key' : 'the range from'} ${shown(startOf(changed), this.#ports.text)}`,
      line: mayWrite ? lineOf(changed) : undefined,
    }
  }

  #writes(seen: Seen): boolean {
    return 'key' in seen ? this.#pending.has(byteName(seen.key)) : this.#pending.keys().some(within(seen.span))
  }

  /** Starts an asynchronous call of the function. */
  call<T>(what: string, work: () => Promise<T>): Promise<T> {
    return this.#calls.start(what, work)
  }

  /** Adds a step of the function to the transaction. */
  step(what: string, add: (txn: Steps) => void): void {
    this.#calls.admit(what)
    this.#add(add)
  }

  join(clerk: ClerkLike, guards: readonly Guard[]): void {
    this.#calls.admit('in')
    if (clerk === this.#part.clerk && guards.length === 0) return
    this.#txn.in({ part: { ...this.#part, clerk, guards } })
    this.#checkSize()
  }

  /** Returns the values that the keys have for the function at the time of this call. */
  async read(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    if (this.#pending.size + this.#updating.size === 0) {
      const stored = await this.#reads.get(keys)
      this.#checkSize()
      return stored.map((found) => found?.value)
    }
    const known = keys.map((key) => this.#writeOf(byteName(key)))
    const own = known.some((write) => write instanceof Promise)
      ? await Promise.all(known.map((write) => Promise.resolve(write)))
      : (known as (Pending | undefined)[])
    const found = await this.#reads.get(keys.filter((_, i) => own[i] === undefined))
    this.#checkSize()
    let next = 0
    return own.map((write) => (write === undefined ? found[next++]?.value : this.#valueOf(write)))
  }

  /** Returns the function that reads the pages of a range, in their order. */
  scan(span: KeySpan, reverse: boolean): (limit: number) => Promise<OwnPage> {
    const writes = this.#writesIn(span)
    let rest = span
    return async (limit) => {
      const scanned = await this.#reads.scan({ span: rest, page: { limit, reverse } })
      this.#checkSize()
      rest = scanned.rest ?? rest
      const page = { entries: scanned.entries, index: scanned.covered.since + 1, more: scanned.rest !== undefined }
      const isCovered = within(scanned.covered.span)
      const own = (await writes).filter(({ key }) => isCovered(byteName(key)))
      if (own.length === 0) return page
      const merged = new Map<string, OwnPage['entries'][number]>(page.entries.map((each) => [byteName(each.key), each]))
      for (const write of own) {
        const value = this.#valueOf(write)
        if (value === undefined) merged.delete(byteName(write.key))
        else merged.set(byteName(write.key), { key: write.key, value })
      }
      const entries = [...merged.keys()].sort().map((name) => merged.get(name)!)
      return { ...page, entries: reverse ? entries.reverse() : entries }
    }
  }

  async count(span: KeySpan): Promise<number> {
    const [{ covered }, writes] = await Promise.all([this.#reads.scan({ span }), this.#writesIn(span)])
    const before = await this.#reads.get(writes.map(({ key }) => key))
    this.#checkSize()
    const existing = before.filter((found) => found !== undefined).length
    return covered.keys - existing + writes.filter(({ value }) => value !== undefined).length
  }

  write(key: Uint8Array, value: Uint8Array | undefined, lifetime?: LifetimeOptions): void {
    this.#admitWrite(value === undefined ? 'delete' : 'put', key)
    this.#write(key, value, lifetime)
  }

  /** `change` returns undefined if the key is to be missing. */
  async update<Next extends { readonly bytes: Uint8Array }>(
    key: Uint8Array,
    change: (stored: Uint8Array | undefined) => Next | undefined,
    options: LifetimeOptions,
  ): Promise<Next | undefined> {
    const [name, own, reading] = [byteName(key), keepingByDefault(options), this.read([key])]
    const { promise: written, resolve } = Promise.withResolvers<Pending | undefined>()
    this.#updating.set(name, written)
    try {
      const next = change((await reading)[0])
      // An update keeps the lifetime of an earlier write in this transaction.
      const earlier = own.ttl === 'keep' ? this.#pending.get(name)?.lifetime : undefined
      const lifetime = earlier === undefined ? own : { ttl: earlier.ttl, session: own.session ?? earlier.session }
      this.#write(key, next && ownEncoding(next.bytes), lifetime)
      return next
    } finally {
      if (this.#updating.get(name) === written) this.#updating.delete(name)
      resolve(this.#pending.get(name))
    }
  }

  increment<K, V>(view: View<K, V>, name: K | KeyLike, by: number, options?: Pick<IncrementOptions, 'ttl'>): void {
    const key = view.key(name)
    this.#admitWrite('increment', key)
    this.#add((txn) => {
      txn.in({ part: { clerk: this.#part.clerk, view, guards: [] } }).increment(name, by, options)
      this.#pending.set(byteName(key), { key, value: 'incremented', lifetime: {} })
    })
  }

  #admitWrite(what: string, key: Uint8Array): void {
    this.#calls.admit(what)
    if (this.#updating.size > 0 && this.#updating.has(byteName(key)))
      throw invalid(`${what}: an update of key ${shown(key, this.#ports.text)} is still running; await it first`)
  }

  #write(key: Uint8Array, value: Uint8Array | undefined, lifetime: LifetimeOptions = {}): void {
    this.#add((txn) => {
      if (value === undefined) txn.delete(key)
      else txn.put(key, value, lifetime)
      this.#pending.set(byteName(key), { key, value, lifetime: value === undefined ? {} : { ...lifetime } })
    })
  }

  #add(add: (txn: Steps) => void): void {
    add(this.#txn)
    this.#hasSteps = true
    this.#checkSize()
  }

  /** A function that only reads sends no transaction, so it has no limits. */
  #checkSize(): void {
    if (!this.#hasSteps) return
    this.#txn.checkSizeWith(this.#reads.size, this.#budget.tried)
    checkRangeKeys(this.#reads.rangeKeys, this.#budget)
  }

  #writeOf(name: string): Promise<Pending | undefined> | Pending | undefined {
    return this.#updating.get(name) ?? this.#pending.get(name)
  }

  /** Returns the writes of the calls so far. */
  async #writesIn(span: KeySpan): Promise<Pending[]> {
    const names = new Set([...this.#pending.keys(), ...this.#updating.keys()].filter(within(span)))
    const writes = await Promise.all([...names].map((name) => Promise.resolve(this.#writeOf(name))))
    return writes.filter((write) => write !== undefined)
  }

  #valueOf({ key, value }: Pending): Uint8Array | undefined {
    if (value !== 'incremented') return value
    throw invalid(`transact: key ${shown(key, this.#ports.text)} cannot be read after its increment; read it first`)
  }
}

const startOf = (seen: Seen): Uint8Array => ('key' in seen ? seen.key : boundsOf(seen.span).start)

const lineOf = (seen: Seen): string => `\0${WHAT} ${byteName(startOf(seen))}`

/** Returns a test for the `byteName` of a key. Those names sort like their keys. */
function within(span: KeySpan): (name: string) => boolean {
  const bounds = boundsOf(span)
  const [start, end] = [byteName(bounds.start), byteName(bounds.end)]
  return (name) => (bounds.behindStart ? name > start : name >= start) && (end === '' || name < end)
}
