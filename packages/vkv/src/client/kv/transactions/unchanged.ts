// Builds the condition that nothing in a range has changed since a log index. The store knows the versions of existing
// keys but not of deleted ones, so versions alone would miss a deletion. The client therefore finds out how many keys
// the range had at that index, and the store compares that number with the current number of keys (PROTOCOL 9).
import { CompactedError, CoppiceError, type Index } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import { boundsOf, type KeySpan } from '../../../core/wire/queries/queries.ts'
import { MAX_UNCHANGED_KEYS, RANGE_UNCHANGED, type Comparison } from '../../../core/wire/operations/txn-operations.ts'
import type { Budget } from '../../calls/budget.ts'
import { pageAt } from '../reads/past.ts'

/** The number of keys per request. */
const PAGE = 4_096

/** A range that must be as it was after entry `since`. */
export interface UnchangedRange {
  readonly span: KeySpan
  readonly since: Index
  /**
   * The number of keys that the range had just after log entry `since`. If undefined, the number is read from the
   * store's history.
   */
  readonly keys?: number | undefined
}

/**
 * Returns the conditions for all ranges of one transaction: directly if all key counts are known, and otherwise as a
 * promise. `isNamed` means that the transaction has an idempotency key. Errors: those of any read, COMPACTED, and
 * TOO_LARGE for too many keys.
 */
export function unchanged(
  clerk: ClerkLike,
  ranges: readonly UnchangedRange[],
  isNamed: boolean,
  budget: Budget,
): Comparison[] | Promise<Comparison[]> {
  if (ranges.every(isCounted)) return comparisonsOf(ranges, budget)
  return counted(clerk, ranges, budget).then(
    (all) => comparisonsOf(all, budget),
    (error: unknown) => {
      throw isNamed && error instanceof CompactedError ? maybeDone(error, budget) : error
    },
  )
}

export type CountedRange = UnchangedRange & { readonly keys: number }

function isCounted(range: UnchangedRange): range is CountedRange {
  return range.keys !== undefined
}

function comparisonsOf(ranges: readonly CountedRange[], budget: Budget): Comparison[] {
  checkRangeKeys(
    ranges.reduce((sum, { keys }) => sum + keys, 0),
    budget,
  )
  return ranges.map(({ span, since, keys }) => {
    const { start, behindStart, end } = boundsOf(span)
    return { key: start, relation: RANGE_UNCHANGED, behindStart, end, since, keys }
  })
}

async function counted(clerk: ClerkLike, ranges: readonly UnchangedRange[], budget: Budget): Promise<CountedRange[]> {
  const all: CountedRange[] = []
  let remaining = MAX_UNCHANGED_KEYS
  for (const range of ranges) {
    const keys = range.keys ?? (await countAt(clerk, range.span, range.since, remaining, budget))
    remaining -= keys
    all.push({ ...range, keys })
  }
  return all
}

async function countAt(clerk: ClerkLike, span: KeySpan, at: Index, remaining: number, budget: Budget): Promise<number> {
  let keys = 0
  for (let rest: KeySpan | undefined = span; rest !== undefined;) {
    const page = await pageAt(clerk, { ...rest, at, limit: PAGE, keysOnly: true, reverse: false }, budget, {})
    keys += page.entries.length
    if (keys > remaining) throw tooMany(budget)
    rest = page.next === undefined ? undefined : { ...rest, after: page.next }
  }
  return keys
}

/** Throws TOO_LARGE if the ranges of one transaction cannot hold this many keys. */
export function checkRangeKeys(keys: number, budget: Budget): void {
  if (keys > MAX_UNCHANGED_KEYS) throw tooMany(budget)
}

function tooMany(budget: Budget): CoppiceError {
  return new CoppiceError(
    `txn: the ranges that must be unchanged hold more than ${MAX_UNCHANGED_KEYS} keys in total; use smaller ranges`,
    { code: 'TOO_LARGE', outcome: 'not-applied', ...budget.tried },
  )
}

/**
 * Reports COMPACTED with the outcome 'unknown', because an earlier commit with the same idempotency key may have been
 * applied. The client cannot ask the store about that commit. To ask, it would have to send the same operation again,
 * but the operation includes a count of keys that is no longer in the history.
 */
function maybeDone(error: CompactedError, budget: Budget): CoppiceError {
  const message = `txn: the transaction may already have run under its idempotency key; read the keys that it writes to find out. ${error.message}`
  return new CoppiceError(message, { code: 'COMPACTED', outcome: 'unknown', ...budget.tried, cause: error })
}
