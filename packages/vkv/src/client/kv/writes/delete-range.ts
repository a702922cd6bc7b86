// Deletes all keys of a range, using several log entries if necessary. Each entry deletes a bounded number of keys. The
// deletion ends when all keys that existed at the time of the first entry are gone.
import type { Index } from '@coppice/protocol'
import {
  decodeDeleteRangeReply,
  encodeDeleteRange,
  isRangeUnfinished,
} from '../../../core/wire/operations/delete-range.ts'
import type { KeySpan } from '../../../core/wire/queries/queries.ts'
import type { Budget } from '../../calls/budget.ts'
import { fencedError } from './fenced.ts'
import { WriteCall } from './write-call.ts'
import type { Writing } from './submit-write.ts'

const WHAT = 'deleteRange'

/** The result of deleting a range. */
export interface DeletedRange {
  /** The number of deleted keys. */
  readonly deleted: number
  /** The index of the first log entry of the deletion. Just before that entry, the range still had all its keys. */
  readonly first: Index
  /** The index of the last entry of the deletion. */
  readonly version: Index
}

/** Errors: those of any write. Keys that were deleted before an error stay deleted. */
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
