// Finds and applies deltas on the stored JSON of a `listOf` without building that JSON. Both read only the elements that
// a change touches.
import { type Delta, deltaOf, firstAbove, isDeltaOf, matchLength, MIN_MATCH } from '../delta.js'
import type { Json } from '../elements/element.js'
import { isOwnMergeError } from '../errors.js'
import type { MergeType } from '../merge-type.js'
import { hasTextDeltas } from '../replay/legacy-rules.js'
import type { Chars } from '../structure/chars.js'
import { type ChangeSize, MAX_LITERAL_CHARS, type PatchLimits } from '../structure/patch.js'
import { readJson } from '../structure/read-json.js'
import type { Chunked } from '../structure/traits.js'
import { finderIn, type Identified, Item, type Items } from './list-items.js'

/** The approximate length of the JSON of one part of a delta, without its literal text. */
const PART_CHARS = 16
/** Each version of a list has its own arrays of elements, ids and positions. This is their size for one element. */
const OVERHEAD_CHARS = 4

/** The lists that `reusable` has returned in place of their JSON. */
const reusableLists = new WeakSet<object>()
export const isReusable = (json: unknown): json is Items => Array.isArray(json) && reusableLists.has(json)

/**
 * The operations on a list whose elements have the type `type`. `fromJson` reads such a list.
 *
 * Stores keep their deltas in the replicated state. A delta therefore depends only on the two texts, and never on which
 * elements are the same objects.
 */
export function chunkedItems(type: MergeType, fromJson: (json: unknown) => Items): Chunked<Items> {
  const stored = (items: Items): StoredItems => StoredItems.of(type, items)
  const reread = (item: Identified<unknown>): Identified<unknown> => fromJson([readJson(Item.textOf(type, item))])[0]!
  return {
    stored,
    delta: (before, after) =>
      hasTextDeltas()
        ? deltaOf(textOfItems(type, before), textOfItems(type, after), MAX_LITERAL_CHARS)
        : stored(before).deltaTo(stored(after)),
    patched: (items, delta, limits) =>
      hasTextDeltas() ? undefined : unlessInvalid(() => stored(items).patched(delta, limits, fromJson)),
    measure: (before, after) => measureItems(type, before, after),
    // A replica that has just started parses the stored text, so every other replica must keep exactly that result.
    reusable(items, isParsed) {
      const parsed = items.map((item) => (isParsed === true || Item.isFromStore(item) ? item : reread(item)))
      for (const item of parsed) Item.markFromStore(item)
      reusableLists.add(parsed)
      return parsed as unknown as Json
    },
    overhead: (items) => OVERHEAD_CHARS * items.length,
    isValid: (items) => unlessInvalid(() => items.every((item) => Item.isFromStore(item) || reread(item))) === true,
  }
}

/** After an error, the caller reads the whole list, and reports the error with its position in that list. */
function unlessInvalid<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (isOwnMergeError(error) || error instanceof SyntaxError) return undefined
    throw error
  }
}

export function textOfItems(type: MergeType, items: Items): string {
  return `[${items.map((item) => Item.textOf(type, item)).join(',')}]`
}

/** Measures the elements that only one of two lists has, and the first element of each run that has moved. */
export function measureItems(type: MergeType, before: Items, after: Items): ChangeSize {
  const shorter = Math.min(before.length, after.length)
  let [head, tail] = [0, 0]
  while (head < shorter && before[head] === after[head]) head++
  while (head + tail < shorter && before[before.length - 1 - tail] === after[after.length - 1 - tail]) tail++
  // Each element is followed by a comma or a bracket. An empty list has that bracket too.
  const charsOf = (items: Items): number => {
    let chars = items.length === 0 ? 1 : 0
    for (let i = head; i < items.length - tail; i++) chars += Item.textOf(type, items[i]!).length + 1
    return chars
  }
  const find = finderIn(before, head)
  let shared = 0
  for (let i = head, previous = -Infinity; i < after.length - tail && head < before.length - tail; i++) {
    const at = find(after[i]!.id)
    if (at === previous + 1 && before[at] === after[i]) shared += Item.textOf(type, after[i]!).length + 1
    if (at >= 0) previous = at
  }
  return { removed: charsOf(before) - shared, added: charsOf(after) - shared }
}

const storedLists = new WeakMap<Items, StoredItems>()

/** The stored JSON of a list. */
class StoredItems implements Chars {
  readonly length: number
  readonly #type: MergeType
  readonly #items: Items
  /** The position of the bracket or comma before each element, and then that of the closing bracket. */
  readonly #starts: Uint32Array

  private constructor(type: MergeType, items: Items) {
    const starts = new Uint32Array(items.length + 1)
    for (let i = 0; i < items.length; i++) starts[i + 1] = starts[i]! + 1 + Item.textOf(type, items[i]!).length
    if (items.length === 0) starts[0] = 1
    this.length = starts[items.length]! + 1
    this.#type = type
    this.#items = items
    this.#starts = starts
  }

  static of(type: MergeType, items: Items): StoredItems {
    let stored = storedLists.get(items)
    if (stored === undefined) storedLists.set(items, (stored = new StoredItems(type, items)))
    return stored
  }

  charCodeAt(at: number): number {
    return this.slice(at, at + 1).charCodeAt(0)
  }

  slice(from: number, to: number): string {
    if (this.#items.length === 0) return '[]'.slice(from, to)
    const end = Math.min(to, this.length)
    let text = ''
    for (let i = firstAbove(this.#starts, from) - 1; from + text.length < end; i++) {
      const part = i === this.#items.length ? ']' : (i === 0 ? '[' : ',') + this.#textAt(i)
      text += part.slice(from + text.length - this.#starts[i]!, end - this.#starts[i]!)
    }
    return text
  }

  /** Copies each element of `next` from the one that has its id. Returns undefined if the whole text is shorter. */
  deltaTo(next: StoredItems): Delta | undefined {
    const [before, after, starts] = [this.#items, next.#items, this.#starts]
    if (before.length === 0 || after.length === 0) return undefined
    const writer = new DeltaWriter()
    const find = finderIn(before)
    for (let i = 0; i < after.length; i++) {
      const at = find(after[i]!.id)
      if (at >= 0 && (at === 0) === (i === 0)) writer.copy(starts[at]!, 1)
      else writer.literal(i === 0 ? '[' : ',')
      if (at < 0) writer.literal(next.#textAt(i))
      else if (before[at] === after[i]) writer.copy(starts[at]! + 1, starts[at + 1]! - starts[at]! - 1)
      else writer.change(starts[at]! + 1, this.#textAt(at), next.#textAt(i))
    }
    writer.copy(this.length - 1, 1)
    const delta = writer.finish()
    const chars = delta.reduce((sum, part) => sum + PART_CHARS + (typeof part === 'string' ? part.length : 0), 0)
    return chars < next.length ? delta : undefined
  }

  /**
   * Applies a delta, and parses only the text between the elements that it copies whole. Returns undefined or throws if
   * the result is not valid, or if it keeps no element.
   */
  patched(delta: Json, { parse, maxChars }: PatchLimits, fromJson: (json: unknown) => Items): Items | undefined {
    if (!isDeltaOf(delta, this.length, maxChars)) return undefined
    const [before, starts] = [this.#items, this.#starts]
    const pieces: Items[] = []
    const added: Identified<unknown>[] = []
    const isKept = new Uint8Array(before.length)
    // The new JSON after the last kept element. Where it meets a kept element, it gets `[]` as a placeholder.
    let gap = ''
    const readGap = (isLast: boolean): void => {
      const json = parse(isLast ? gap : `${gap}[]]`) as readonly Json[]
      const items = fromJson(json.slice(pieces.length === 0 ? 0 : 1, isLast ? undefined : -1))
      for (const item of items) added.push(item)
      pieces.push(items)
    }
    for (const part of delta) {
      if (typeof part === 'string') {
        gap += part
        continue
      }
      const [from, to] = [part[0], part[0] + part[1]]
      const [first, end] = [firstAbove(starts, from - 2), firstAbove(starts, to) - 1]
      if (first >= end) {
        gap += this.slice(from, to)
        continue
      }
      if (isKept.subarray(first, end).includes(1)) return undefined
      isKept.fill(1, first, end)
      gap += this.slice(from, starts[first]! + 1)
      readGap(false)
      pieces.push(before.slice(first, end))
      gap = `[[]${this.slice(starts[end]!, to)}`
    }
    if (pieces.length === 0) return undefined
    readGap(true)
    const find = finderIn(before)
    const isUnique =
      new Set(added.map(({ id }) => id)).size === added.length && added.every(({ id }) => !isKept[find(id)])
    return isUnique ? joined(pieces) : undefined
  }

  #textAt(i: number): string {
    return Item.textOf(this.#type, this.#items[i]!)
  }
}

/** Like `pieces.flat()`, which is many times slower. */
function joined(pieces: readonly Items[]): Items {
  const all: Identified<unknown>[] = []
  for (const piece of pieces) for (const item of piece) all.push(item)
  return all
}

/** Builds a delta, and joins adjacent parts of one kind. */
class DeltaWriter {
  readonly #parts: Delta[number][] = []
  /** The part that is being built: either literal text, or the range [#from, #end) of the base. */
  #literal = ''
  #from = 0
  #end = 0

  copy(from: number, length: number): void {
    if (length === 0) return
    if (this.#literal !== '' || from !== this.#end) {
      this.#flush()
      this.#from = from
    }
    this.#end = from + length
  }

  literal(text: string): void {
    if (text !== '' && this.#from < this.#end) this.#flush()
    this.#literal += text
  }

  /** Writes `next`, a new version of the text `old`, which the base has at the position `at`. */
  change(at: number, old: string, next: string): void {
    const head = matchLength(old, 0, next, 0)
    const most = Math.min(old.length, next.length) - head
    let tail = 0
    while (tail < most && old.charCodeAt(old.length - 1 - tail) === next.charCodeAt(next.length - 1 - tail)) tail++
    const middle = next.slice(head, next.length - tail)
    const inner =
      middle.length < 4 * MIN_MATCH ? undefined : deltaOf(old.slice(head, old.length - tail), middle, MAX_LITERAL_CHARS)
    this.copy(at, head)
    for (const part of inner ?? [middle])
      if (typeof part === 'string') this.literal(part)
      else this.copy(at + head + part[0], part[1])
    this.copy(at + old.length - tail, tail)
  }

  finish(): Delta {
    this.#flush()
    return this.#parts
  }

  #flush(): void {
    if (this.#literal !== '') this.#parts.push(this.#literal)
    else if (this.#from < this.#end) this.#parts.push([this.#from, this.#end - this.#from])
    this.#literal = ''
    this.#from = this.#end
  }
}
