// Maps the values of a register to small integers, called states. Values that no read or comparison ever requires are
// indistinguishable, so they share the state DEAD. In a history with appends, a string has its own state only if it is
// a prefix of some required string.
import { canonical } from './json.ts'
import type { Json } from './json.ts'
import type { Operation } from './history.ts'

/** The state shared by all strings that no operation requires. Null never maps to this state. */
export const DEAD = 0
/** Like DEAD, for values that are neither strings nor null, to which nothing can be appended. */
export const DEAD_OTHER = 1
/** Absent: the state before the first write. */
export const ABSENT = 2

// The string that a state stands for: the first `length` code units of any of `texts[low]` to `texts[high - 1]`. No
// other text has this prefix.
interface Prefix {
  readonly low: number
  readonly high: number
  readonly length: number
}

/**
 * Assigns state numbers to the values of one key. `wanted` lists the values that reads return and that comparisons
 * expect.
 */
export class States {
  /**
   * True if the key's history has appends. Each string state is then a prefix of a string that some operation observed
   * or expected.
   */
  readonly appends: boolean
  readonly #idByCanon = new Map<string, number>([['null', ABSENT]])
  readonly #idByPrefix = new Map<string, number>()
  // The strings that operations observed or expected, except those that are a prefix of another. The list is sorted, so
  // strings with a common prefix are adjacent.
  readonly #texts: string[] = []
  readonly #prefixes = new Map<number, Prefix>()
  readonly #appendCache = new Map<number, Map<string, number>>()
  readonly #empty: Prefix
  #count = 3

  constructor(wanted: Iterable<Json>, appends: boolean) {
    this.appends = appends
    const texts = new Set<string>()
    for (const value of wanted) {
      if (appends && typeof value === 'string') texts.add(value)
      else this.#intern(canonical(value))
    }
    const sorted = [...texts].sort(byUnits)
    sorted.forEach((text, i) => {
      if (!(sorted[i + 1]?.startsWith(text) ?? false)) this.#texts.push(text)
    })
    this.#empty = { low: 0, high: this.#texts.length, length: 0 }
  }

  /** Number of states made so far. */
  get size(): number {
    return this.#count
  }

  /** State of a value. */
  of(value: Json): number {
    if (this.appends && typeof value === 'string') return this.#extend(this.#empty, value)
    const dead = this.appends && value !== null && typeof value !== 'string' ? DEAD_OTHER : DEAD
    return this.#idByCanon.get(canonical(value)) ?? dead
  }

  /** Returns the state after appending `text` to `state`, or -1 if `state` is not a string or absent. */
  append(state: number, text: string): number {
    if (state === DEAD) return DEAD
    if (state === ABSENT) return this.#extend(this.#empty, text)
    const prefix = this.#prefixes.get(state)
    if (prefix === undefined) return -1
    let after = this.#appendCache.get(state)
    if (after === undefined) this.#appendCache.set(state, (after = new Map()))
    let to = after.get(text)
    if (to === undefined) after.set(text, (to = this.#extend(prefix, text)))
    return to
  }

  #intern(canon: string): number {
    let id = this.#idByCanon.get(canon)
    if (id === undefined) this.#idByCanon.set(canon, (id = this.#count++))
    return id
  }

  // Returns the state of the string that consists of the given prefix followed by `text`.
  #extend({ low, high, length }: Prefix, text: string): number {
    const first = this.#partition(low, high, (candidate) => candidate.slice(length, length + text.length) < text)
    const end = this.#partition(first, high, (candidate) => candidate.startsWith(text, length))
    if (first === end) return DEAD
    const total = length + text.length
    const key = `${first}:${total}`
    let id = this.#idByPrefix.get(key)
    if (id === undefined) {
      this.#idByPrefix.set(key, (id = this.#count++))
      this.#prefixes.set(id, { low: first, high: end, length: total })
    }
    return id
  }

  // The first index in [low, high) whose text does not satisfy `before`. The predicate must hold for an initial part of
  // that range.
  #partition(low: number, high: number, before: (text: string) => boolean): number {
    while (low < high) {
      const middle = (low + high) >>> 1
      if (before(this.#texts[middle]!)) low = middle + 1
      else high = middle
    }
    return low
  }
}

// Order by UTF-16 units, which is the order `<` and slices use.
function byUnits(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}

/**
 * Yields the values of one key that reads return and that comparisons expect. Among unanswered operations, only a cas
 * expects a value.
 */
export function* wantedValues(operations: readonly Operation[]): Generator<Json> {
  for (const { f, outcome, value } of operations) {
    if (f === 'read' && outcome === 'ok') yield value
    if (f === 'cas') yield (value as readonly Json[])[0] ?? null
  }
}
