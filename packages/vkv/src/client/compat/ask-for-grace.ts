// Only from vkv/10 on does the store keep a holder past its ttl after trouble, and a group switches versions only when a
// client needs that. A holder that can be suspended therefore asks for it, with a keep-alive for no session.
import type { Epoch, Millis } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import { encodeKeepAlive } from '../../core/wire/operations/session-operations.js'

/** A later epoch may have no older member any more. The pause keeps a fleet from asking at each step of a restart. */
const AGAIN_MS = 60_000

const asked = new WeakMap<ClerkLike, { readonly epoch: Epoch | undefined; readonly at: Millis }>()

export function askForGrace(clerk: ClerkLike): void {
  const [last, epoch, at] = [asked.get(clerk), clerk.configuration?.epoch, clerk.clock.now()]
  if (last !== undefined && (last.epoch === epoch || at < last.at + AGAIN_MS)) return
  asked.set(clerk, { epoch, at })
  // After a failure, the next renewal asks again.
  clerk
    .submit(encodeKeepAlive([]), { timeoutMs: AGAIN_MS, renewal: true, periodic: true, suspends: true })
    .catch(() => asked.delete(clerk))
}
