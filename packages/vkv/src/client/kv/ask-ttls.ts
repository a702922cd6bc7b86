// Reads that also say when keys end. Replicas of an older release do not know them and are asked in
// the older way, which says nothing of that.
import { CoppiceError, type Millis } from '@coppice/protocol'
import type { ClerkLike, ReadAnswer, ReadOptions } from '@coppice/clerk/core'
import { encodeEntry, encodeGet } from '../../core/wire/queries.js'
import { decodeEntryReply, decodeGetReply, type Found } from '../../core/wire/replies.js'

/** For so long after a refusal nobody is asked in the newer way. */
const OLDER_MS = 60_000

const olderUntil = new WeakMap<ClerkLike, Millis>()

/** An answer, and whether it says when keys end. */
export interface TtlAnswer {
  readonly answer: ReadAnswer
  readonly ttls: boolean
}

/** `query` makes the one or the other; `next`: options of the next read. */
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

/** One key. `keyOnly`: whether it is there. */
export async function askEntry(
  clerk: ClerkLike,
  key: Uint8Array,
  next: () => ReadOptions | undefined,
  keyOnly = false,
): Promise<{ readonly found: Found | undefined; readonly ageMs: Millis }> {
  const { answer, ttls } = await askTtls(clerk, (newer) => (newer ? encodeEntry(key, keyOnly) : encodeGet(key)), next)
  return { found: (ttls ? decodeEntryReply : decodeGetReply)(answer.bytes), ageMs: answer.ageMs }
}
