// Deletes all keys of a range: one entry of the log after the other, each of a bounded number of keys,
// until all that were there at the first one are gone.
import type { Index } from '@coppice/protocol'
import { decodeDeleteRangeReply, encodeDeleteRange, isRangeUnfinished } from '../../core/wire/delete-range.js'
import type { KeySpan } from '../../core/wire/queries.js'
import type { Budget } from '../calls/budget.js'
import { fencedError } from './fenced.js'
import { WriteCall } from './write-call.js'
import type { Writing } from './submit-write.js'

const WHAT = 'deleteRange'

/** What the deletion of a range came to. */
export interface DeletedRange {
  /** Number of keys. */
  readonly deleted: number
  /** Index of the first entry that deleted some: the range was whole right before it. */
  readonly first: Index
  /** Index of the last one. */
  readonly version: Index
}

/** Errors: those of any write. What was deleted before one stays deleted. */
export async function deleteRange(
  { clerk, text, guards }: Writing,
  span: KeySpan,
  budget: Budget,
): Promise<DeletedRange> {
  const call = new WriteCall(clerk, budget, WHAT)
  let rest = span
  let deleted = 0
  let first = 0
  try {
    for (;;) {
      const reply = await call.submit(encodeDeleteRange(rest, first, guards), decodeDeleteRangeReply, isRangeUnfinished)
      if (reply.kind === 'fenced') throw fencedError(text, WHAT, guards[reply.guard]!, reply.fence, budget.tried)
      deleted += reply.deleted
      if (first === 0) first = reply.index
      if (reply.last === undefined) return { deleted, first, version: reply.index }
      rest = { ...rest, after: reply.last }
    }
  } finally {
    call.end()
  }
}
