// Lists the keys and folders directly under a prefix, from ordinary pages of keys. Each page starts behind the last folder of
// the page before it, so the cost does not depend on the number of keys within the folders.
import { compareBytes } from '../../../core/table/compare-bytes.ts'
import { keyBehindPrefix, type KeySpan } from '../../../core/wire/queries/queries.ts'

export interface Child {
  /** A key, or a folder: the beginning of some keys, up to and including the separator. */
  readonly key: Uint8Array
  readonly isFolder: boolean
}

export interface KeyPage {
  readonly entries: readonly { readonly key: Uint8Array }[]
  /** The range continues beyond this key. It is undefined on the last page. */
  readonly next: Uint8Array | undefined
}

export interface ChildPage<Page> {
  readonly children: Child[]
  /** Whether further children may follow. */
  readonly more: boolean
  readonly source: Page
}

/** `read` returns the first page of a span, or with `reverse` the last one. */
export async function* childPages<Page extends KeyPage>(
  read: (span: KeySpan) => Promise<Page>,
  span: KeySpan,
  separator: Uint8Array,
  reverse = false,
): AsyncGenerator<ChildPage<Page>, void, undefined> {
  const prefix = span.prefix ?? new Uint8Array()
  const childOf = (key: Uint8Array): Child => cutAfter(separator, key, prefix.length)
  const { after } = span
  const isWithin = after !== undefined && startsWith(after, prefix)
  for (let rest = isWithin ? beyond(span, childOf(after), false) : span; rest !== undefined;) {
    const source = await read(rest)
    const children: Child[] = []
    for (const { key } of source.entries) {
      const last = children.at(-1)
      if (last?.isFolder !== true || !startsWith(key, last.key)) children.push(childOf(key))
    }
    const { next } = source
    const last = children.at(-1)
    // A page of the past may end beyond its last entry.
    rest =
      next &&
      beyond(rest, last?.isFolder && startsWith(next, last.key) ? last : { key: next, isFolder: false }, reverse)
    yield { children, more: rest !== undefined, source }
  }
}

/** Returns the part of the span that follows the child, or undefined if no key can follow it. */
function beyond(span: KeySpan, { key, isFolder }: Child, reverse: boolean): KeySpan | undefined {
  if (reverse) return { ...span, end: key }
  if (!isFolder) return { ...span, after: key }
  const { start = new Uint8Array() } = span
  const behind = keyBehindPrefix(key)
  if (behind.length === 0) return undefined
  return compareBytes(start, 0, start.length, behind, 0, behind.length) < 0 ? { ...span, start: behind } : span
}

/** Cuts the key after the first separator that begins at `from` or later. */
function cutAfter(separator: Uint8Array, key: Uint8Array, from: number): Child {
  for (let at = key.indexOf(separator[0]!, from); at >= 0; at = key.indexOf(separator[0]!, at + 1))
    if (startsWith(key, separator, at)) return { key: key.subarray(0, at + separator.length), isFolder: true }
  return { key, isFolder: false }
}

function startsWith(key: Uint8Array, part: Uint8Array, at = 0): boolean {
  for (let i = 0; i < part.length; i++) if (key[at + i] !== part[i]) return false
  return true
}
