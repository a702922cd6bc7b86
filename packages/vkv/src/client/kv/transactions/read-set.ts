// The reads of one run of `transact`. All of them belong to one state of the store, the snapshot. The reads of one turn of the
// event loop are sent together as a round, and a round begins when the previous one has ended.
import { CompactedError, CoppiceError, type Index } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import { byteName } from '../../../core/wire/byte-name.ts'
import { boundsOf, type KeySpan } from '../../../core/wire/queries/queries.ts'
import type { Found } from '../../../core/wire/replies/replies.ts'
import type { Budget } from '../../calls/budget.ts'
import { newestIndex, readAt, readMany, readPiece } from '../reads/read-many.ts'
import { scan, type Scan, type Scanned } from './scan.ts'
import type { CountedRange } from './unchanged.ts'

interface SeenKey {
  readonly key: Uint8Array
  readonly found: Found | undefined
}

/** A key or a range that must be unchanged. */
export type Seen = SeenKey | CountedRange

/** Has the store check at one index that all of these are unchanged. Returns that index, or else one that has changed. */
export type Verify = (seen: readonly Seen[]) => Promise<Index | Seen>

interface Round {
  readonly keys: Map<string, Uint8Array>
  readonly scans: Scan[]
}

interface Results {
  readonly entries: readonly (Found | undefined)[]
  readonly scanned: readonly Scanned[]
}

export class ReadSet {
  /** Set if a read has found that an earlier one is out of date. */
  outdated: Seen | undefined
  /** The number of keys in the ranges. */
  rangeKeys = 0
  readonly #clerk: ClerkLike
  readonly #budget: Budget
  readonly #verify: Verify
  /** The keys that were read singly, by their `byteName`. */
  readonly #keys = new Map<string, SeenKey>()
  readonly #ranges = new Map<string, CountedRange>()
  /** The entries of the ranges, which need no conditions of their own. */
  readonly #inRanges = new Map<string, Found>()
  /** The index of the snapshot. It is chosen when a round needs it. */
  #at: Promise<Index> | Index | undefined
  /** Until then, the keys of the first round are only known to have been current at this index and during that round. */
  #firstAt: Index | undefined
  #next: { readonly round: Round; readonly done: Promise<readonly Scanned[]> } | undefined
  /** The latest round, until it has ended. */
  #last: Promise<unknown> | undefined

  constructor(clerk: ClerkLike, budget: Budget, verify: Verify) {
    this.#clerk = clerk
    this.#budget = budget
    this.#verify = verify
  }

  /** The conditions of the commit. */
  get all(): Seen[] {
    return [...this.#keys.values(), ...this.#ranges.values()]
  }

  get size(): number {
    return this.#keys.size + this.#ranges.size
  }

  async get(keys: readonly Uint8Array[]): Promise<(Found | undefined)[]> {
    const names = keys.map(byteName)
    let done: Promise<unknown> | undefined
    for (let i = 0; i < names.length; i++) {
      if (this.#has(names[i]!)) continue
      const next = this.#nextRound()
      next.round.keys.set(names[i]!, keys[i]!)
      done = next.done
    }
    await done
    return names.map((name) => this.#keys.get(name)?.found ?? this.#inRanges.get(name))
  }

  async scan(wanted: Scan): Promise<Scanned> {
    const { round, done } = this.#nextRound()
    const position = round.scans.push(wanted) - 1
    return (await done)[position]!
  }

  #has(name: string): boolean {
    return this.#keys.has(name) || this.#inRanges.has(name)
  }

  #nextRound(): { readonly round: Round; readonly done: Promise<readonly Scanned[]> } {
    if (this.#next !== undefined) return this.#next
    const round: Round = { keys: new Map(), scans: [] }
    const done = this.#runAfter(this.#last, round)
    this.#last = done
    return (this.#next = { round, done })
  }

  async #runAfter(previous: Promise<unknown> | undefined, round: Round): Promise<readonly Scanned[]> {
    // The callers of a round get its error.
    if (previous !== undefined) await previous.catch(() => undefined)
    try {
      // The queries of a round that begins in this callback leave in the same turn.
      return await new Promise((resolve) =>
        this.#clerk.clock.endOfTurn(() => {
          this.#next = undefined
          resolve(this.#run(round))
        }),
      )
    } finally {
      if (this.#next === undefined) this.#last = undefined
    }
  }

  async #run({ keys: wanted, scans }: Round): Promise<readonly Scanned[]> {
    if (this.outdated !== undefined) this.#fail(this.outdated)
    for (const name of wanted.keys()) if (this.#has(name)) wanted.delete(name)
    const keys = [...wanted.values()]
    if (keys.length + scans.length === 0) return []
    let results: Results
    try {
      results = await (this.#at === undefined ? this.#readFirst(keys, scans) : this.#readSnapshot(keys, scans))
    } catch (error) {
      if (!(error instanceof CompactedError)) throw error
      results = await (scans.length + this.#ranges.size === 0 ? this.#reread(keys) : this.#readAndVerify(keys, scans))
    }
    let position = 0
    for (const [name, key] of wanted) this.#keys.set(name, { key, found: results.entries[position++] })
    for (const { covered, entries } of results.scanned) {
      const name = nameOf(covered.span)
      if (!this.#ranges.has(name)) this.rangeKeys += covered.keys
      this.#ranges.set(name, covered)
      for (const entry of entries) this.#inRanges.set(byteName(entry.key), entry)
    }
    return results.scanned
  }

  async #readFirst(keys: readonly Uint8Array[], scans: readonly Scan[]): Promise<Results> {
    const [clerk, budget, [first, ...others]] = [this.#clerk, this.#budget, scans]
    if (first !== undefined) {
      const counted = await scan(clerk, { span: first.span }, budget)
      this.#at = counted.covered.since
      if (first.page !== undefined) return this.#readSnapshot(keys, scans)
      const { entries, scanned } = await this.#readSnapshot(keys, others)
      return { entries, scanned: [counted, ...scanned] }
    }
    // One reply shows one state, so a function with a single round of gets does not wait for the snapshot's index.
    const newest = newestIndex(clerk, keys[0]!, budget)
    let known: Index | undefined
    newest.then(
      (index) => (known = index),
      () => undefined,
    )
    const { entries, at } = await readPiece(clerk, keys, budget)
    this.#at = known === undefined ? newest.then((index) => Math.max(index, at)) : Math.max(known, at)
    if (typeof this.#at !== 'number') this.#at.catch(() => undefined)
    if (entries.length < keys.length) return this.#readSnapshot(keys, [])
    this.#firstAt = at
    return { entries, scanned: [] }
  }

  async #readSnapshot(keys: readonly Uint8Array[], scans: readonly Scan[]): Promise<Results> {
    const at = typeof this.#at === 'number' ? this.#at : await this.#at!
    const earlier = at > (this.#firstAt ?? at) ? [...this.#keys.values()] : []
    const reading = readAt(this.#clerk, [...earlier.map(({ key }) => key), ...keys], at, this.#budget)
    const scanning = scans.map((each) => scan(this.#clerk, each, this.#budget, at))
    const [{ entries }, ...scanned] = scans.length === 0 ? [await reading] : await Promise.all([reading, ...scanning])
    this.#advance(at, earlier, entries)
    return { entries: entries.slice(earlier.length), scanned }
  }

  /** Without the key history, reads new keys together with all earlier ones. If those are unchanged, the snapshot moves on. */
  async #reread(keys: readonly Uint8Array[]): Promise<Results> {
    const earlier = [...this.#keys.values()]
    const newest = await newestIndex(this.#clerk, keys[0]!, this.#budget)
    const { entries, at } = await readMany(this.#clerk, [...earlier.map(({ key }) => key), ...keys], this.#budget)
    this.#advance(Math.max(newest, at), earlier, entries)
    return { entries: entries.slice(earlier.length), scanned: [] }
  }

  /** Like `#reread`, with ranges. No query reads several of them at one index, but a transaction can check them. */
  async #readAndVerify(keys: readonly Uint8Array[], scans: readonly Scan[]): Promise<Results> {
    const [{ entries }, scanned] = await Promise.all([
      readMany(this.#clerk, keys, this.#budget),
      Promise.all(scans.map((each) => scan(this.#clerk, each, this.#budget))),
    ])
    const added = [...keys.map((key, i) => ({ key, found: entries[i] })), ...scanned.map(({ covered }) => covered)]
    const verdict = await this.#verify([...this.all, ...added])
    if (typeof verdict !== 'number') this.#fail(verdict)
    this.#advance(verdict, [], [])
    return { entries, scanned }
  }

  /** Makes `at` the snapshot, if the `earlier` keys are as they were. `entries` begins with their state at that index. */
  #advance(at: Index, earlier: readonly SeenKey[], entries: Results['entries']): void {
    const changed = earlier.find(({ found }, i) => found?.version !== entries[i]?.version)
    if (changed !== undefined) this.#fail(changed)
    this.#at = at
    this.#firstAt = undefined
  }

  #fail(changed: Seen): never {
    this.outdated = changed
    const message = 'transact: a key has changed since it was read, so the function runs again'
    throw new CoppiceError(message, { code: 'CONFLICT', outcome: 'not-applied' })
  }
}

function nameOf(span: KeySpan): string {
  const { start, behindStart, end } = boundsOf(span)
  return JSON.stringify([byteName(start), behindStart, byteName(end)])
}
