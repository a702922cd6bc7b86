// Waits for a lock without polling. When the store grants the lock to a waiter, it publishes a change under a topic
// that belongs to that waiter. The waiter watches this topic, unless its own connection is ahead of it (local-line.ts).
import { isPermanent, Writer, whenAborted, type AbortSignalLike, type Index, type Millis } from '@coppice/protocol'
import type { ClerkLike, WatchHandle, WatchHandler } from '@coppice/clerk/core'
import { CHANGE_LOCK_GRANTED, decodeLockChange, STREAM_LOCKS, writeLockTopic } from '../../core/wire/changes.ts'
import { aborted } from '../calls/budget.ts'
import type { Holding } from './held-lock.ts'
import type { LinePlace } from './local-line.ts'
import type { KvPorts } from '../ports.ts'

export interface Grant {
  readonly fence: Index
  /** Whether the previous holder did not release the lock. */
  readonly inherited: boolean
}

export interface Patience {
  readonly place: LinePlace
  /** The deadline, on the clerk's clock. */
  readonly until: Millis
  /** The caller's signal. Aborting it rejects with an AbortError. */
  readonly signal: AbortSignalLike | undefined
  /** Aborted when the waiter's session has ended, which removes the waiter from the lock's queue. */
  readonly lapsed: AbortSignalLike
  /** Whether an outage ends the wait. */
  readonly failFast: boolean
  /** Calls made so far, for the error. */
  readonly attempts: number
}

/**
 * Waits until the lock is granted to this waiter. `from` is the first log index to watch; the waiter must have been in
 * the queue just before that index. Returns undefined if the deadline has passed, the waiter's place in the queue has
 * expired or the watch has failed. The caller must then request the lock again. Returns `released` if a call of this
 * connection has just made room. Rejects if the connection has a permanent error.
 */
export function grantOf(
  clerk: ClerkLike,
  ports: KvPorts,
  holding: Holding,
  from: Index,
  patience: Patience,
): Promise<Grant | 'released' | undefined> {
  const { signal, lapsed, place } = patience
  if (signal?.aborted === true) return Promise.reject(aborted(clerk, signal, holding.what, patience.attempts))
  if (lapsed.aborted) return Promise.resolve(undefined)
  return new Promise((resolve, reject) => {
    const release = ports.hold?.()
    let done = false
    let watch: WatchHandle | undefined
    const finish = (settle: () => void): void => {
      if (done) return
      done = true
      cancel()
      place.listen(undefined)
      for (const stopListening of listened) stopListening?.()
      release?.()
      // `watch` is still undefined here if the watch ended synchronously, inside the call that starts it.
      watch?.close()
      settle()
    }
    const onAbort = (): void => finish(() => reject(aborted(clerk, signal, holding.what, patience.attempts)))
    const onLapsed = (): void => finish(() => resolve(undefined))
    const cancel = clerk.clock.after(Math.max(0, patience.until - clerk.clock.now()), onLapsed)
    const listened: ((() => void) | undefined)[] = [whenAborted(signal, onAbort), whenAborted(lapsed, onLapsed)]
    if (patience.failFast) listened.push(clerk.onUnreachable?.((error) => finish(() => reject(error)), 'write'))
    const handler: WatchHandler = {
      changes: (batch) => {
        const granted = batch.find(({ kind }) => kind === CHANGE_LOCK_GRANTED)
        if (granted !== undefined) finish(() => resolve(decodeLockChange(granted.payload)))
      },
      end: (error) => (isPermanent(error) ? finish(() => reject(error)) : onLapsed()),
    }
    const startWatch = (): void => {
      if (watch !== undefined) return
      const topic = new Writer(3 + holding.lock.length + holding.owner.length)
      writeLockTopic(topic, holding.lock, holding.owner)
      try {
        watch = clerk.watch({ stream: STREAM_LOCKS, topic: topic.take(), exact: true, from }, handler)
        if (done) watch.close()
      } catch (error) {
        // The error belongs to this waiter, and not to the call that has made room for it.
        finish(() => reject(error as Error))
      }
    }
    if (!done) place.listen({ watch: startWatch, askAgain: () => finish(() => resolve('released')) })
  })
}
