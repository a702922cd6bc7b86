// Changes the ttl of a key, and leaves its value and its session as they are.
import type { Duration, Index, Millis } from '@coppice/protocol'
import { decodeKeySession } from '../../../core/native/key-session.ts'
import { encodeExpire } from '../../../core/wire/operations/expire.ts'
import { encodeDelete, encodePut } from '../../../core/wire/operations/operations.ts'
import { encodeEntrySession, encodeGet } from '../../../core/wire/queries/queries.ts'
import { decodeEntryReply, decodeGetReply, decodeWriteReply } from '../../../core/wire/replies/replies.ts'
import type { Budget } from '../../calls/budget.ts'
import { unlessForgotten, unlessRefused, type Writing } from './submit-write.ts'
import { WriteCall } from './write-call.ts'
import { ttlMsOf } from './write-options.ts'

const WHAT = 'expire'

/** The result of changing a key's ttl. */
export interface Expiring {
  /** Whether the key exists. A missing key stays missing. */
  readonly existed: boolean
  readonly version: Index
  /** `kv.watch(prefix, { from: next })` reports every change after this one. */
  readonly next: Index
}

/** Errors: those of any write. */
export async function expire(
  writing: Writing,
  key: Uint8Array,
  ttl: Duration | null,
  budget: Budget,
): Promise<Expiring> {
  const ttlMs = ttl === null ? undefined : ttlMsOf(ttl, 'ttl')
  const call = new WriteCall(writing.clerk, budget, WHAT)
  try {
    let reply = await call.offer(encodeExpire(key, ttlMs ?? 0, writing.guards), decodeWriteReply)
    for (;;) {
      const written = reply && unlessRefused(writing, reply, budget, WHAT)
      if (written?.kind === 'ok')
        return { existed: written.existed, version: written.version, next: written.version + 1 }
      reply = await call.submit(await rewrite(writing, key, ttlMs, budget), decodeWriteReply).catch(unlessForgotten)
    }
  } finally {
    call.end()
  }
}

/** Upgrade from 0.10.0: returns a conditional write with the same effect, for a group that runs vkv/12. */
async function rewrite(
  { clerk, guards }: Writing,
  key: Uint8Array,
  ttlMs: Millis | undefined,
  budget: Budget,
): Promise<Uint8Array> {
  const found = decodeGetReply(await clerk.read(encodeGet(key), budget.next(WHAT)))
  if (found === undefined) return encodeDelete(key, { ifVersion: 0, guards })
  // If this read sees a later version, the write's condition fails.
  const bound = decodeEntryReply(await clerk.read(encodeEntrySession(key), budget.next(WHAT)))
  const session = bound && decodeKeySession(bound.value)?.id
  return encodePut(key, found.value, { ifVersion: found.version, guards }, { ttlMs, session })
}
