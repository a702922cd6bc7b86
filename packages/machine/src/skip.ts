// Lets an operator skip a log entry that never finishes.
import type { ClerkLike } from '@coppice/clerk/core'
import type { Index } from '@coppice/protocol'
import { submit } from './client/calls.js'
import { SKIP } from './core/wire.js'
import { portsOf } from './define.js'

/**
 * Makes all members skip the entry at `index`, which exceeded a limit during replay and blocks the group. Resolves to
 * the name of the entry's command. Rejects with INVALID_ARGUMENT if that entry does not block the group.
 * @internal
 */
export async function skipEntry(clerk: ClerkLike, index: Index): Promise<string> {
  return (await submit(portsOf(clerk), SKIP, index)) as string
}
