// Lets an operator skip a log entry that never finishes.
import type { ClerkLike } from '@coppice/clerk/core'
import type { Index } from '@coppice/protocol'
import { submit } from './client/calls.js'
import { SKIP } from './core/wire.js'
import { portsOf } from './define.js'

/**
 * Confirms on all members that the poisoned entry at `index` has no effect, and resolves to the name of its command.
 * Rejects with INVALID_ARGUMENT if that entry does not block the group.
 * @internal
 */
export async function skipEntry(clerk: ClerkLike, index: Index): Promise<string> {
  return (await submit(portsOf(clerk), SKIP, index)) as string
}
