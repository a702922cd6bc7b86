// Submits one encoded write and decodes its result (PROTOCOL 6, 9). If client caches hold leases on the key, the write
// waits until those leases have ended.
import { CoppiceError, type TextPort } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import type { Guard } from '../../../core/wire/operation-parts.ts'
import { decodeWriteReply, type WriteReply } from '../../../core/wire/replies/replies.ts'
import type { Budget } from '../../calls/budget.ts'
import { fencedError } from './fenced.ts'
import { WriteCall, type Accepted } from './write-call.ts'
import { refusal } from './write-options.ts'

/** The reply to a write that was applied, or whose condition failed. */
export type Written = Extract<WriteReply, { kind: 'ok' | 'mismatch' }>

/** The clerk that writes, and the locks that guard its writes. */
export interface Writing {
  readonly clerk: ClerkLike
  readonly text: TextPort
  readonly guards: readonly Guard[]
}

/**
 * Submits a write. The request is queued synchronously, before this function returns. Rejects with FENCED if a lock
 * that guards the write has been lost. `wasBlocked` means that the caller has already made one attempt, and learned in
 * the current event loop tick that cache leases blocked that attempt.
 */
export async function submitWrite(
  writing: Writing,
  operation: Uint8Array,
  budget: Budget,
  what: string,
  wasBlocked = false,
): Promise<Written> {
  const call = new WriteCall(writing.clerk, budget, what)
  if (wasBlocked) call.wasBlocked()
  try {
    for (;;) {
      const reply = await call.submit(operation, decodeWriteReply).catch(unlessForgotten)
      if (reply !== undefined) return unlessRefused(writing, reply, budget, what)
    }
  } finally {
    call.end()
  }
}

/** Throws the error for a write that the store has rejected. */
export function unlessRefused(
  { text, guards }: Writing,
  reply: Accepted<WriteReply>,
  budget: Budget,
  what: string,
): Written {
  if (reply.kind === 'ok' || reply.kind === 'mismatch') return reply
  if (reply.kind !== 'fenced') throw refusal(reply, what, budget.tried)
  throw fencedError(text, what, guards[reply.guard]!, reply.fence, budget.tried)
}

/**
 * Ignores the error that reports a reply too large for the server to store, and rethrows other errors. Only the reply
 * to a failed comparison can be that large, because it includes the current value. Nothing was written in that case, so
 * the caller repeats the write as a new request (PROTOCOL 6).
 */
export function unlessForgotten(error: unknown): undefined {
  if (error instanceof CoppiceError && error.code === 'TOO_LARGE' && error.outcome === 'applied') return undefined
  throw error
}

/**
 * Returns the value that was written, as a view of the last bytes of the encoded operation. The caller's own buffer
 * cannot be used, because the caller may have overwritten it since.
 */
export function writtenOf(operation: Uint8Array, value: Uint8Array): Uint8Array {
  // If the value is a Buffer, the result is one too.
  const { [Symbol.species]: Like } = value.constructor as unknown as Record<symbol, Uint8ArrayConstructor>
  return new Like!(operation.buffer, operation.byteOffset + operation.length - value.length, value.length)
}
