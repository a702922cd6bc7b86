// Requests the status of one server. A missing response is returned as a result instead of being thrown, so that
// commands can report it and continue.
import type { AdminClient } from '@coppice/clerk'
import type { ProcessStatus } from '@coppice/protocol'
import { messageOf } from './exit.ts'

/**
 * The timeout of a status request. A running server responds within this time, even with TLS on a busy host, and a
 * request to a dead server fails immediately.
 */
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

/** Asks a server whose id is known. A new server may have taken over the address of a lost one, which is then silent. */
export async function askNamedServer(
  admin: AdminClient,
  kind: 'config' | 'replica',
  { id, address }: { readonly id: string; readonly address: string },
): Promise<Answer> {
  const answer = await askServer(admin, kind, address)
  return 'silence' in answer || answer.id === id ? answer : { silence: `the address of ${id} leads to ${answer.id}` }
}
