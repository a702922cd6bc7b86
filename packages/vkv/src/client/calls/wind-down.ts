// The part of `db.drain()` that precedes the close: it waits until the application has stopped using the connection.
import { Deadline, within } from '@coppice/protocol'
import { drainOf, unlessUnreachable, type ClerkLike } from '@coppice/clerk/core'
import { FAREWELL_MS, heldResourcesOf } from './held-resources.js'

export async function windDown(clerk: ClerkLike): Promise<void> {
  const drain = drainOf(clerk)
  drain.begin()
  do {
    await drain.work.idle()
    // Nothing tells when the program has made its last call, or whether it will ever release a lock that it has taken
    // without a callback. Both therefore get a limited time.
    const grace = new Deadline(clerk.clock, FAREWELL_MS)
    await within(clerk.clock, FAREWELL_MS, heldResourcesOf(clerk).locks.idle())
    while ((await awaitOpenCalls(clerk)) && !grace.hasPassed);
  } while (!drain.work.isIdle)
}

/** Returns whether calls were open, and have ended. */
async function awaitOpenCalls(clerk: ClerkLike): Promise<boolean> {
  if (clerk.awaitOpenCalls === undefined) return false
  return (await unlessUnreachable(clerk, within(clerk.clock, clerk.timeoutMs, clerk.awaitOpenCalls()))) === true
}
