// Reads that also return the ttls of keys. A replica of an older release does not support these reads, so the client
// falls back to an older query that returns no ttls.
import { CoppiceError, type Millis } from '@coppice/protocol'
import type { ClerkLike, ReadAnswer, ReadOptions } from '@coppice/clerk/core'
import { encodeEntry, encodeGet } from '../../../core/wire/queries/queries.js'
import { decodeEntryReply, decodeGetReply, type Found } from '../../../core/wire/replies/replies.js'

/**
 * After a replica has rejected the query that returns ttls, the client uses the older query without ttls for this many
 * ms.
 */
const OLDER_MS = 60_000

const olderUntil = new WeakMap<ClerkLike, Millis>()

/** A reply, and whether it includes ttls. */
export interface TtlAnswer {
  readonly answer: ReadAnswer
  readonly ttls: boolean
}

/** `query` builds the query with or without ttls, and `next` returns the options of the next read. */
export async function askTtls(
  clerk: ClerkLike,
  query: (ttls: boolean) => Uint8Array,
  next: () => ReadOptions | undefined,
): Promise<TtlAnswer> {
  if (clerk.clock.now() >= (olderUntil.get(clerk) ?? 0)) {
    try {
      return { answer: await clerk.readAnswer(query(true), next()), ttls: true }
    } catch (error) {
      if (!(error instanceof CoppiceError && error.unsupported === true)) throw error
      olderUntil.set(clerk, clerk.clock.now() + OLDER_MS)
    }
  }
  return { answer: await clerk.readAnswer(query(false), next()), ttls: false }
}

/** Reads one key. With `keyOnly`, the caller wants to know only whether the key exists, and does not need the value. */
export async function askEntry(
  clerk: ClerkLike,
  key: Uint8Array,
  next: () => ReadOptions | undefined,
  keyOnly = false,
): Promise<{ readonly found: Found | undefined; readonly ageMs: Millis }> {
  const { answer, ttls } = await askTtls(clerk, (newer) => (newer ? encodeEntry(key, keyOnly) : encodeGet(key)), next)
  return { found: (ttls ? decodeEntryReply : decodeGetReply)(answer.bytes), ageMs: answer.ageMs }
}
