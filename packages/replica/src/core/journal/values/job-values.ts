// Supplies large values to the job that is running, which is the application of one log entry or the answer to one query
// (PROTOCOL 7 V3). A job that lacks a value pauses until the loader has found it, and the replica handles its other
// inputs meanwhile. A job needs a value in one of two ways:
//
// - Its result depends on the value, as in a comparison. It calls `read`, `readOrWait`, `load` or `repeat`. An entry
//   must have the same result on every member, so it waits for as long as the value is missing. A query fails instead.
// - It only copies the value into its reply. `writeTo` then leaves a gap, which `completeReply` fills afterwards.
import { assert, type Index, type Writer } from '@coppice/protocol'
import { VALUES } from '../../tuning.ts'
import type { NamedGap, NamedValue, NeededValue } from './ports.ts'
import { ReplyGaps } from './reply-gaps.ts'
import { DamagedValueError, ValueNotLoaded } from './value-errors.ts'
import { bufferFor, type ValueLoader } from './value-loader.ts'

/** Work that may pause. It must not be continued while `isWaiting` is true. */
type Waiting<Result> = Generator<void, Result, void>

/** The bytes of values, by address. */
export type HeldValues = Map<number, Uint8Array>

export class JobValues {
  readonly reply = new ReplyGaps()
  /** False for a stopped store, which has no core that could ask other replicas. */
  mayWait = false
  /** Whether the job cannot continue until a load has ended. */
  isWaiting = false
  /** The value on which the entry's result depends, if no replica has supplied it. */
  stuckOn: NamedValue | undefined
  /** Set by a restore that continues without lost values. It notes that the entry needs one, and returns a stand-in. */
  onLost: (() => Uint8Array) | undefined
  /** Returns the values that later entries will need. They are loaded ahead when an entry must wait anyway. */
  upcoming: () => readonly NamedValue[] = () => []
  /** How often entries have read a value. */
  uses = 0
  readonly #loader: ValueLoader
  /** The gaps that `completeReply` is filling. */
  #replyGaps: readonly NamedGap[] = []
  #isQuery = false
  /** The values that were loaded for earlier attempts of this job, which the cache may have dropped since. */
  #held: HeldValues | undefined
  /** True if no load is in progress, so that only a call of `retry` ends the wait. */
  #awaitsRetry = false
  /** The values that the latest entries have read, oldest first. Members that lag behind may ask for them. */
  #recentlyRead: NamedValue[] = []

  constructor(loader: ValueLoader) {
    this.#loader = loader
  }

  /** Begins a job whose replies go to `out`. `held` has the values that earlier attempts of a query have asked for. */
  begin(kind: 'entry' | 'query', out: Writer, held?: HeldValues): void {
    this.#isQuery = kind === 'query'
    this.reply.out = out
    this.#held = held
  }

  /**
   * Returns a value in a buffer that never changes, for code that cannot pause. Throws ValueNotLoaded if that would take
   * waiting, so the caller must not have changed the state yet.
   */
  read(value: NamedValue): Uint8Array {
    const { cache, counts } = this.#loader
    this.#noteUse(value)
    const known = this.#held?.get(value.address) ?? cache.get(value.address)
    if (known !== undefined) {
      counts.hits++
      return known
    }
    const bytes = new Uint8Array(value.length)
    if (!this.#loader.copy(value, bytes, 0)) throw new ValueNotLoaded(value)
    cache.set(value.address, bytes)
    return bytes
  }

  /**
   * Like `read`, for code that can pause. A paused query would hold up the entries behind it, so a query throws and is
   * run again with the value. It pauses only when it already holds the most values that it may.
   */
  *readOrWait(value: NamedValue): Waiting<Uint8Array> {
    try {
      return this.read(value)
    } catch (error) {
      const mayRunAgain = this.#isQuery && (this.#held?.size ?? 0) < VALUES.maxCachedPerQuery
      if (mayRunAgain || !(error instanceof ValueNotLoaded)) throw error
    }
    const [bytes] = yield* this.load([value])
    this.#loader.cache.set(value.address, bytes!)
    return bytes!
  }

  /** Appends a value to `out`. In a reply, it only leaves a gap. */
  writeTo(value: NamedValue, out: Writer): void {
    if (out === this.reply.out) this.reply.add(value)
    else out.raw(this.read(value))
  }

  /** Loads `needed`, and calls `attempt` until it no longer throws ValueNotLoaded. */
  *repeat<Result>(needed: readonly NeededValue[], attempt: () => Result): Waiting<Result> {
    const held: HeldValues = new Map()
    for (let lacking = needed; ;) {
      const loaded = yield* this.load(lacking)
      for (const [i, { address }] of lacking.entries()) held.set(address, loaded[i]!)
      this.#held = held
      try {
        return attempt()
      } catch (error) {
        if (!(error instanceof ValueNotLoaded)) throw error
        lacking = [error.value]
      } finally {
        this.#held = undefined
      }
    }
  }

  /** Returns the bytes of values on which the job's result depends. */
  *load(needed: readonly NeededValue[]): Waiting<Uint8Array[]> {
    const { into, gaps, views } = bufferFor(needed)
    const missing: NamedGap[] = []
    for (const gap of yield* this.#fill(into, gaps)) {
      // An entry may carry a copy of the value that it needs, as its operand.
      const { operand } = needed[gaps.indexOf(gap)]!
      if (operand === undefined || this.#isQuery) missing.push(gap)
      else into.set(operand, gap.at)
    }
    yield* this.#waitUntilFilled(into, missing)
    return views
  }

  /**
   * Fills the gaps of the reply in progress, and returns false if a value is lost. If the reply `isNeeded`, because the
   * state keeps it, the job instead waits until it has every value.
   */
  *completeReply(isNeeded = false): Waiting<boolean> {
    const { buffer } = this.reply.out!
    this.#replyGaps = this.reply.take()
    const missing = yield* this.#fill(buffer, this.#replyGaps)
    if (isNeeded) yield* this.#waitUntilFilled(buffer, missing)
    this.#replyGaps = []
    return isNeeded || missing.length === 0
  }

  /** If a value is a gap of the entry's reply, returns the distance from its start to the end of that reply. */
  tailOf(value: NamedValue): number | undefined {
    const gap = this.#replyGaps.find((each) => each === value)
    return gap && this.reply.out!.length - gap.at
  }

  /** Runs a job. If it needs a value that a restore lacks, it ends there, and the result is that of `onLost`. */
  *orStandIn<Result>(job: Waiting<Result>): Waiting<Result | Uint8Array> {
    try {
      return yield* job
    } catch (error) {
      if (this.onLost === undefined || !(error instanceof DamagedValueError)) throw error
      return this.onLost()
    }
  }

  /** Lets an entry look for its missing values again. */
  retry(): void {
    if (this.#awaitsRetry) this.isWaiting = false
    this.#awaitsRetry = false
  }

  #noteUse(value: NamedValue): void {
    if (this.#isQuery) return
    this.uses++
    this.#recentlyRead.push(value)
    if (this.#recentlyRead.length > 2 * VALUES.maxUsed) this.#recentlyRead = this.#recentlyRead.slice(VALUES.maxUsed)
  }

  /** Returns the values of a version that the latest entries have read, whether or not the state still has them. */
  usedOf(version: Index): NamedValue[] {
    return this.#recentlyRead.filter((each) => each.version === version)
  }

  /** Fills gaps at once where that is possible, and pauses for the rest. Returns those with no intact copy. */
  *#fill(into: Uint8Array, gaps: readonly NamedGap[]): Waiting<readonly NamedGap[]> {
    const loader = this.#loader
    const unloaded: NamedGap[] = []
    for (const gap of gaps) {
      this.#noteUse(gap)
      if (!loader.copy(gap, into, gap.at)) unloaded.push(gap)
      yield
    }
    if (unloaded.length === 0 || !this.mayWait) return unloaded
    if (!loader.isConnected) yield* this.#awaitRetry()
    let missing: readonly NamedGap[] = []
    const onLoaded = (notFound: readonly NamedGap[]): void => {
      missing = notFound
      this.isWaiting = false
    }
    this.isWaiting = true
    // Entries wait behind this job, so a query does not wait for other replicas.
    const load = (): void => loader.load(into, unloaded, onLoaded, () => !this.#isQuery, this.#isQuery)
    loader.preload(this.#isQuery ? [] : this.upcoming(), load, () => false)
    yield* this.#pause()
    return missing
  }

  /** An entry must have the same result on every member, so it waits for as long as a value is missing. */
  *#waitUntilFilled(into: Uint8Array, gaps: readonly NamedGap[]): Waiting<void> {
    for (let missing = gaps; missing.length > 0; missing = yield* this.#fill(into, missing)) {
      if (this.#isQuery || !this.mayWait) throw new DamagedValueError(missing[0]!)
      this.stuckOn = missing[0]
      yield* this.#awaitRetry()
    }
    this.stuckOn = undefined
  }

  *#awaitRetry(): Waiting<void> {
    this.isWaiting = true
    this.#awaitsRetry = true
    yield* this.#pause()
  }

  *#pause(): Waiting<void> {
    yield
    assert(!this.isWaiting, 'a job that waits for a value is not continued')
  }
}
