// The part of `db.drain()` that precedes the close: it waits until the application has stopped using the connection.
import { Deadline, within } from '@coppice/protocol'
import { drainOf, unlessUnreachable, type ClerkLike } from '@coppice/clerk/core'
import { FAREWELL_MS, heldResourcesOf } from './held-resources.ts'
import type { KvPorts } from '../ports.ts'

export async function windDown(clerk: ClerkLike, ports: KvPorts): Promise<void> {
  const drain = drainOf(clerk)
  drain.begin(ports.newContext?.())
  await drain.work.idle()
  for (;;) {
    // Nothing tells when the program has made its last call, or whether it will ever release a lock that it has taken
    // without a callback. Both therefore get a limited time.
    const grace = new Deadline(clerk.clock, FAREWELL_MS)
    await within(clerk.clock, FAREWELL_MS, heldResourcesOf(clerk).locks.idle())
    drain.beginClosing()
    while ((await awaitOpenCalls(clerk)) && !grace.hasPassed);
    if (drain.work.isIdle && drain.lateWork.isIdle) return
    await Promise.all([drain.work.idle(), drain.lateWork.idle()])
  }
}

/** Returns whether calls were open, and have ended. */
async function awaitOpenCalls(clerk: ClerkLike): Promise<boolean> {
  if (clerk.awaitOpenCalls === undefined) return false
  return (await unlessUnreachable(clerk, within(clerk.clock, clerk.timeoutMs, clerk.awaitOpenCalls()))) === true
}
