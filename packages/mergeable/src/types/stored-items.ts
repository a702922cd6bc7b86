// Finds and applies deltas on the stored JSON of a `listOf` without building that JSON. Both read only the elements that
// a change touches.
import { type Delta, deltaOf, firstAbove, isDeltaOf, matchLength, MIN_MATCH } from '../delta.ts'
import type { Json } from '../elements/element.ts'
import { isOwnMergeError } from '../errors.ts'
import type { MergeType } from '../merge-type.ts'
import { hasTextDeltas } from '../replay/legacy-rules.ts'
import type { Chars } from '../structure/chars.ts'
import { type ChangeSize, MAX_LITERAL_CHARS, type PatchLimits } from '../structure/patch.ts'
import { readJson } from '../structure/read-json.ts'
import type { Chunked } from '../structure/traits.ts'
import {
  arrayOfItems,
  Chunk,
  type Identified,
  Item,
  ItemList,
  type Items,
  listOfItems,
  ListWriter,
} from './list-items.ts'

/** The approximate length of the JSON of one part of a delta, without its literal text. */
const PART_CHARS = 16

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
  const stored = (items: Items): StoredItems => new StoredItems(type, listOfItems(items))
  const fromStore = (item: Identified<unknown>): Identified<unknown> =>
    Item.isFromStore(item) ? item : fromJson([readJson(Item.textOf(type, item))])[0]!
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
      const list = listOfItems(items)
      const chunks = list.chunks.map((chunk) => {
        if (chunk.isFromStore) return chunk
        const parsed = new Chunk(isParsed === true ? chunk.items : chunk.items.map(fromStore))
        parsed.items.forEach(Item.markFromStore)
        parsed.isFromStore = true
        return parsed
      })
      const array = arrayOfItems(new ItemList(chunks, list.length))
      reusableLists.add(array)
      return array as unknown as Json
    },
    isValid: (items) =>
      unlessInvalid(() =>
        listOfItems(items).chunks.every((chunk) => chunk.isFromStore || chunk.items.every(fromStore)),
      ) === true,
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
  return `[${listOfItems(items)
    .items()
    .map((item) => Item.textOf(type, item))
    .join(',')}]`
}

/** Measures the elements that only one of two lists has, and the first element of each run that has moved. */
export function measureItems(type: MergeType, before: Items, after: Items): ChangeSize {
  const [old, list] = [listOfItems(before), listOfItems(after)]
  let [added, next] = [0, 0]
  const visit = (item: Identified<unknown>, at: number, count = 1): void => {
    if (at !== next || old.at(at) !== item) added += Item.textOf(type, item).length + 1
    if (at >= 0) next = at + count
  }
  list.pairWith(old, visit, ({ items }, at) => visit(items[0]!, at, items.length))
  return { added, removed: added - (new StoredItems(type, list).length - new StoredItems(type, old).length) }
}

/** The stored JSON of a list. */
class StoredItems implements Chars {
  readonly length: number
  readonly #type: MergeType
  readonly #list: ItemList
  /** For each chunk, and for the end: the position of its first element in the list, and its position in the text. */
  readonly #firsts = [0]
  readonly #starts = [0]

  constructor(type: MergeType, list: ItemList) {
    let [first, start] = [0, 0]
    for (const chunk of list.chunks) {
      this.#firsts.push((first += chunk.items.length))
      this.#starts.push((start += chunk.offsets(type)[chunk.items.length]!))
    }
    this.length = Math.max(start, 1) + 1
    this.#type = type
    this.#list = list
  }

  charCodeAt(at: number): number {
    return this.slice(at, at + 1).charCodeAt(0)
  }

  slice(from: number, to: number): string {
    if (this.#list.length === 0) return '[]'.slice(from, to)
    const end = Math.min(to, this.length)
    let text = ''
    for (let i = this.#elementAt(from); from + text.length < end; i++) {
      const part = i === this.#list.length ? ']' : (i === 0 ? '[' : ',') + Item.textOf(this.#type, this.#list.at(i))
      const start = this.#startOf(i)
      text += part.slice(from + text.length - start, end - start)
    }
    return text
  }

  /** Copies each element of `next` from the one that has its id. Returns undefined if the whole text is shorter. */
  deltaTo(next: StoredItems): Delta | undefined {
    const [type, before] = [this.#type, this.#list]
    if (before.length === 0 || next.#list.length === 0) return undefined
    const writer = new DeltaWriter()
    let isFirst = true
    const visit = (item: Identified<unknown>, at: number, count = 1): void => {
      const start = at < 0 ? -1 : this.#startOf(at)
      if (at >= 0 && (at === 0) === isFirst) writer.copy(start, 1)
      else writer.literal(isFirst ? '[' : ',')
      isFirst = false
      if (at < 0) writer.literal(Item.textOf(type, item))
      else if (before.at(at) === item) writer.copy(start + 1, this.#startOf(at + count) - start - 1)
      else writer.change(start + 1, Item.textOf(type, before.at(at)), Item.textOf(type, item))
    }
    next.#list.pairWith(before, visit, ({ items }, at) => visit(items[0]!, at, items.length))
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
    const before = this.#list
    if (!isDeltaOf(delta, this.length, maxChars) || before.length === 0) return undefined
    const writer = new ListWriter()
    const isKept = new Uint8Array(before.length)
    /** The position after the last kept element, or 0 if there is none. */
    let next = 0
    /** The ids of the parsed elements, with their positions in `before`. */
    const parsed: [id: string, at: number][] = []
    // The new JSON after the last kept element. Where it meets a kept element, it gets `[]` as a placeholder.
    let gap = ''
    const readGap = (isLast: boolean): void => {
      const json = parse(isLast ? gap : `${gap}[]]`) as readonly Json[]
      for (const item of fromJson(json.slice(next === 0 ? 0 : 1, isLast ? undefined : -1))) {
        parsed.push([item.id, before.positionOf(item.id, next)])
        writer.add(item)
      }
    }
    for (const part of delta) {
      if (typeof part === 'string') {
        gap += part
        continue
      }
      const [from, to] = [part[0], part[0] + part[1]]
      const [first, end] = [from < 2 ? 0 : this.#elementAt(from - 2) + 1, this.#elementAt(to)]
      if (first >= end) {
        gap += this.slice(from, to)
        continue
      }
      if (isKept.subarray(first, end).includes(1)) return undefined
      isKept.fill(1, first, end)
      gap += this.slice(from, this.#startOf(first) + 1)
      readGap(false)
      writer.addRange(before, first, end)
      next = end
      gap = `[[]${this.slice(this.#startOf(end), to)}`
    }
    if (next === 0) return undefined
    readGap(true)
    const isUnique = new Map(parsed).size === parsed.length && parsed.every(([, at]) => at < 0 || isKept[at] === 0)
    return isUnique ? arrayOfItems(writer.finish()) : undefined
  }

  /** The position of the bracket or comma before an element. For the list's length, that of the closing bracket. */
  #startOf(element: number): number {
    const n = firstAbove(this.#firsts, element) - 1
    return this.#starts[n]! + (this.#list.chunks[n]?.offsets(this.#type)[element - this.#firsts[n]!] ?? 0)
  }

  /** The last element whose `#startOf` is at most `at`. */
  #elementAt(at: number): number {
    const n = firstAbove(this.#starts, at) - 1
    const offsets = this.#list.chunks[n]?.offsets(this.#type) ?? [0]
    return this.#firsts[n]! + firstAbove(offsets, at - this.#starts[n]!) - 1
  }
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
