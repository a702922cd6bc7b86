// Requests the status of one server. No response is a result too, which commands report before they continue.
import type { AdminClient } from '@coppice/clerk'
import type { ProcessStatus } from '@coppice/protocol'
import { messageOf } from './exit.js'

/** A running server responds within this time, even with TLS on a busy host. A dead one fails immediately. */
export const ASK_MS = 3_000

/** A server's status, or the reason why it did not respond. */
export type Answer = ProcessStatus | { readonly silence: string }

export function askServer(
  admin: AdminClient,
  kind: 'config' | 'replica',
  address: string,
  timeout = ASK_MS,
): Promise<Answer> {
  return admin.status(address, kind, { timeout }).catch((error: unknown) => ({ silence: messageOf(error) }))
}
