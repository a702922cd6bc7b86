// Asks one server about itself. Silence is an answer too: commands go on and say so.
import type { AdminClient } from '@coppice/clerk'
import type { ProcessStatus } from '@coppice/protocol'
import { messageOf } from './exit.js'

/**
 * A server that runs answers within this, also a closed one on a busy machine; one that is dead is
 * known at once.
 */
export const ASK_MS = 3_000

/** What a server says about itself, or why it says nothing. */
export type Answer = ProcessStatus | { readonly silence: string }

export function askServer(
  admin: AdminClient,
  kind: 'config' | 'replica',
  address: string,
  timeout = ASK_MS,
): Promise<Answer> {
  return admin.status(address, kind, { timeout }).catch((error: unknown) => ({ silence: messageOf(error) }))
}
