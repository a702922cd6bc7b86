// Reads the store's record of one lock, for clients that do not hold it.
import { EMPTY_BYTES, type Index } from '@coppice/protocol'
import type { CallOptions, ClerkLike } from '@coppice/clerk/core'
import { decodeLock, FREE, type LockRecord } from '../../core/store/locks/lock-record.ts'
import { encodeRange, TABLE_LOCKS } from '../../core/wire/queries/queries.ts'
import { decodeRangeReply } from '../../core/wire/replies/replies.ts'

/** Returns the lock's record, and the first index whose changes the record does not include. */
export async function readLock(
  clerk: ClerkLike,
  name: Uint8Array,
  options: CallOptions,
): Promise<{ readonly lock: LockRecord; readonly minIndex: Index }> {
  // A prefix scan with a limit of one finds the lock, because its name sorts first among all names that begin with it.
  const query = encodeRange({ table: TABLE_LOCKS, prefix: name, after: EMPTY_BYTES, limit: 1 })
  const { bytes, minIndex } = await clerk.readAnswer(query, options)
  const entry = decodeRangeReply(bytes).entries[0]
  return { lock: entry?.key.length === name.length ? decodeLock(entry.value) : FREE, minIndex }
}
