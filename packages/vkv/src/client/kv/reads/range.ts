// Scans keys in byte order, page by page. Each page shows the store at one log index, but different pages of a range
// may be read at different indexes.
import { copyOf, type Index } from '@coppice/protocol'
import { observed, type ClerkLike } from '@coppice/clerk/core'
import { encodeCount, encodeRange, TABLE_KEYS, type KeySpan } from '../../../core/wire/queries/queries.js'
import { decodeCountReply, decodeRangeReply, type RangeEntry } from '../../../core/wire/replies/replies.js'
import { Budget } from '../../calls/budget.js'
import { invalid } from '../../values/codecs.js'
import { checkOptions, KNOWN } from '../../calls/known-options.js'
import type { KvPorts } from '../../ports.js'
import { askTtls } from './ask-ttls.js'
import { readOptions, type ChangedOptions, type ReadOptions, type SpanOptions, type RangeOptions } from '../kv-types.js'
import { changedPage, checkIndex, pageAt, type KeyChange } from './past.js'
import type { View } from '../../values/view.js'
import { unlessInvalid } from '../../values/invalid-value.js'
import { isIntegerFrom } from '../../values/integers.js'

const DEFAULT_PAGE = 1_000
/** The number of keys that a replica compares for one page of `changed`. */
const CHANGED_PAGE = 4_096

/** Entries that were read at one index. */
export interface Page<T> {
  readonly entries: readonly T[]
  /** The page reflects all log entries below this index. */
  readonly index: Index
  /** Whether the range continues after this page, regardless of `limit`. */
  readonly more: boolean
  /** For a stale read, the time since the replica last knew that it was current, in ms. */
  readonly ageMs?: number
}

/**
 * The entries of a range. Each iteration reads them from the store again, and fetches only the pages that it reaches.
 */
export class Range<T> implements AsyncIterable<T> {
  readonly #pages: () => AsyncGenerator<Page<T>, void, undefined>

  constructor(pages: () => AsyncGenerator<Page<T>, void, undefined>) {
    this.#pages = pages
  }

  /** The range page by page; the last page may be empty. Each page may fail like any call. */
  pages(): AsyncGenerator<Page<T>, void, undefined> {
    return this.#pages()
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<T, void, undefined> {
    for await (const { entries } of this.#pages()) yield* entries
  }
}

/** `make` converts an entry to the form that the user gets. */
export function rangeOf<K, T>(
  clerk: ClerkLike,
  ports: KvPorts,
  view: View<K, unknown>,
  options: RangeOptions<K>,
  keysOnly: boolean,
  make: (entry: RangeEntry) => T,
): Range<T> {
  checkOptions(options, KNOWN.range, 'range')
  const span = spanOf(view, options)
  const total = countOption(options.limit, 'limit', 0) ?? Infinity
  const pageSize = countOption(options.pageSize, 'pageSize', 1) ?? DEFAULT_PAGE
  const reverse = options.reverse === true
  if (options.at !== undefined && options.at !== 'now') checkIndex(options.at, 'at')
  const decode = (entries: readonly RangeEntry[]): T[] =>
    entries.map((entry) => unlessInvalid(() => make(entry), options)).filter((entry) => entry !== undefined)
  const request = <R>(run: () => Promise<R>): Promise<R> =>
    observed(clerk, keysOnly ? 'keys' : 'range', () => view.nameOf(options.prefix), run)
  return new Range(async function* () {
    let rest: KeySpan = span
    let left = total
    let at = options.at === 'now' ? undefined : options.at
    while (left > 0) {
      if (at !== undefined) {
        const limit = Math.min(left, pageSize)
        const budget = new Budget(clerk, ports, options)
        const query = { ...rest, at, limit, keysOnly, reverse }
        const page = await request(() => pageAt(clerk, query, budget, options))
        const entries = decode(page.entries)
        left -= entries.length
        const more = page.next !== undefined
        yield { entries, index: at + 1, more }
        if (page.next === undefined) return
        rest = reverse ? { ...rest, end: page.next } : { ...rest, after: page.next }
        continue
      }
      const query = { ...rest, table: TABLE_KEYS, limit: Math.min(left, pageSize), keysOnly, reverse } as const
      // Each page has its own timeout, so that the time spent in the loop's body does not count.
      const budget = new Budget(clerk, ports, options)
      const { answer, ttls } = await request(() =>
        askTtls(
          clerk,
          (newer) => encodeRange({ ...query, ttls: newer && !keysOnly }),
          () => readOptions(budget, options),
        ),
      )
      const { entries, more } = decodeRangeReply(answer.bytes, ttls && !keysOnly)
      const last = entries.length === 0 ? undefined : copyOf(entries.at(-1)!.key)
      const page = { entries: decode(entries), index: answer.minIndex, more }
      left -= page.entries.length
      yield options.consistency === 'stale' ? { ...page, ageMs: answer.ageMs } : page
      if (!more || last === undefined) return
      rest = reverse ? { ...rest, end: last } : { ...rest, after: last }
      // Read the following pages at the same index as this one.
      if (options.at === 'now') at = answer.minIndex - 1
    }
  })
}

/** The keys of a range that have changed since entry `since`. */
export function changedIn<K, V>(
  clerk: ClerkLike,
  ports: KvPorts,
  view: View<K, V>,
  options: ChangedOptions<K>,
): Range<KeyChange<K, V>> {
  checkOptions(options, KNOWN.changed, 'changed')
  const { since } = options
  checkIndex(since, 'since')
  const span = spanOf(view, options)
  return new Range(async function* () {
    let rest: KeySpan = span
    for (;;) {
      const query = { ...rest, at: since, limit: CHANGED_PAGE }
      const budget = new Budget(clerk, ports, options)
      const { entries, next, index } = await observed(
        clerk,
        'changed',
        () => view.nameOf(options.prefix),
        () => changedPage(clerk, view, query, budget, options),
      )
      yield { entries, index, more: next !== undefined }
      if (next === undefined) return
      rest = { ...rest, after: next }
    }
  })
}

/** Returns the number of keys within the bounds, at one index. */
export async function countOf<K>(
  clerk: ClerkLike,
  ports: KvPorts,
  view: View<K, unknown>,
  options: SpanOptions<K> & ReadOptions,
): Promise<number> {
  checkOptions(options, KNOWN.count, 'count')
  const query = encodeCount(TABLE_KEYS, spanOf(view, options))
  return decodeCountReply(await clerk.read(query, readOptions(new Budget(clerk, ports, options), options)))
}

/** The bounds as bytes. */
export function spanOf<K>(view: View<K, unknown>, { prefix, start, after, end, through }: SpanOptions<K>): KeySpan {
  return {
    prefix: view.prefixOf(prefix),
    start: view.bound(start),
    after: view.bound(after),
    // No key sorts before the empty one, so an empty `end` means no upper bound.
    end: isEmpty(end) ? undefined : view.bound(end),
    through: through === undefined ? undefined : view.bound(through),
  }
}

function isEmpty(key: unknown): boolean {
  return key === '' || (key instanceof Uint8Array && key.length === 0)
}

function countOption(count: number | undefined, what: string, least: number): number | undefined {
  if (count === undefined || count === Infinity) return undefined
  if (isIntegerFrom(least, count)) return count
  throw invalid(`${what} must be an integer of at least ${least}, not ${count}`)
}
