// Reads a page or the size of a range for a transaction, with the condition under which that result still holds.
import type { Index } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import { encodeCount, encodeRange, TABLE_KEYS, type KeySpan } from '../../../core/wire/queries/queries.ts'
import { decodeCountReply, decodeRangeReply, type RangeEntry } from '../../../core/wire/replies/replies.ts'
import type { Budget } from '../../calls/budget.ts'
import { readOptions } from '../kv-types.ts'
import { pageAt } from '../reads/past.ts'
import type { CountedRange } from './unchanged.ts'

/** The number of keys per request, when they are listed only to count them. */
const COUNTED_PAGE = 4_096

export interface Scan {
  readonly span: KeySpan
  /** Undefined if the keys are only counted. */
  readonly page?: { readonly limit: number; readonly reverse: boolean; readonly keysOnly?: boolean }
}

export interface Scanned {
  /** The part of the span that the result covers. */
  readonly covered: CountedRange
  /** The remaining part, if there is one. */
  readonly rest?: KeySpan | undefined
  /** Empty for a count. */
  readonly entries: readonly RangeEntry[]
}

/**
 * Reads the range as it was just after the committed entry `at`, or else as it is now. Throws CompactedError if it may have
 * changed since, and the key history does not reach back to that entry.
 */
export async function scan(clerk: ClerkLike, { span, page }: Scan, budget: Budget, at?: Index): Promise<Scanned> {
  if (page === undefined) return { covered: await count(clerk, span, budget, at), entries: [] }
  const query = { ...span, ...page }
  const answer = await clerk.readAnswer(encodeRange({ ...query, table: TABLE_KEYS }), readOptions(budget, {}))
  const present = decodeRangeReply(answer.bytes, false)
  const since = Math.min(answer.minIndex - 1, at ?? Infinity)
  const { entries, next } =
    since < answer.minIndex - 1
      ? await pageAt(clerk, { ...query, at: since }, budget, {})
      : { entries: present.entries, next: present.more ? present.entries.at(-1)!.key : undefined }
  const [part, rest] =
    next === undefined
      ? [span, undefined]
      : page.reverse
        ? [
            { ...span, start: next },
            { ...span, end: next },
          ]
        : [
            { ...span, through: next },
            { ...span, after: next },
          ]
  return { covered: { span: part, since, keys: entries.length }, rest, entries }
}

async function count(clerk: ClerkLike, span: KeySpan, budget: Budget, at: Index | undefined): Promise<CountedRange> {
  const { bytes, minIndex } = await clerk.readAnswer(encodeCount(TABLE_KEYS, span), readOptions(budget, {}))
  if (at === undefined || minIndex - 1 === at) return { span, since: minIndex - 1, keys: decodeCountReply(bytes) }
  // A count depends on the whole log, whereas a page shows whether its own keys have changed.
  const page = { limit: COUNTED_PAGE, reverse: false, keysOnly: true }
  let keys = 0
  for (let rest: KeySpan | undefined = span; rest !== undefined;) {
    const scanned: Scanned = await scan(clerk, { span: rest, page }, budget, at)
    keys += scanned.covered.keys
    rest = scanned.rest
  }
  return { span, since: at, keys }
}
