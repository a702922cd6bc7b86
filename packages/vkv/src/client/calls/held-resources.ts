// The resources that a connection holds in the store and releases when it is closed: locks, places in lock queues,
// sessions and cache leases. On close, the local code that uses a resource is notified first, and the store afterwards.
import { CoppiceError, Deadline, within, type Millis } from '@coppice/protocol'
import { unlessUnreachable, WorkCount, type ClerkLike, type SubmitOptions } from '@coppice/clerk/core'
import type { Budget } from './budget.ts'
import { perClerk } from './per-clerk.ts'

/** The longest time that a graceful close takes. Resources that were not released by then expire by their ttl. */
export const FAREWELL_MS: Millis = 1_000

/** Ends one resource locally at once, and then notifies the store. */
type GiveBack = () => Promise<unknown>

/** Sends the request that frees a resource. */
export type Send = (options: SubmitOptions) => Promise<unknown>

/** Returns the resources of one connection. */
export const heldResourcesOf = perClerk(() => new HeldResources())

export class HeldResources {
  /** The locks and permits that the application has yet to release. */
  readonly locks = new WorkCount()
  /** The locks and sessions that have not ended. */
  readonly holds = new Set<{ readonly leftMs: Millis }>()
  /** The workers of queues that have not ended. */
  readonly workers = new Set<{ close(): Promise<void> }>()
  readonly #all = new Set<GiveBack>()
  #closed: Promise<void> | undefined

  /** Whether the connection is being closed. No resource may be acquired then. */
  get closing(): boolean {
    return this.#closed !== undefined
  }

  add(giveBack: GiveBack): void {
    this.#all.add(giveBack)
  }

  delete(giveBack: GiveBack): void {
    this.#all.delete(giveBack)
  }

  /**
   * Tracks work that may acquire a resource in the store. A graceful close waits until the work has settled, and then
   * releases any resource that the work has acquired.
   */
  async track<T>(work: Promise<T>): Promise<T> {
    const settled = (): Promise<unknown> => work
    this.#all.add(settled)
    try {
      return await work
    } finally {
      this.#all.delete(settled)
    }
  }

  /**
   * Ends all resources locally, and does so synchronously. The returned promise resolves when every attempt to release
   * a resource in the store has succeeded or failed.
   */
  giveAllBack(): Promise<void> {
    if (this.#closed !== undefined) return this.#closed
    // Set `#closed` before any resource is ended, because ending a resource aborts its signal, and a listener may call
    // close again. That second call then waits for the same graceful close instead of cutting it short.
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#closed = promise
    resolve(this.#giveAllBack())
    return promise
  }

  async #giveAllBack(): Promise<void> {
    // Tracked work that settles during the close can acquire more resources, so repeat until none is left.
    while (this.#all.size > 0) {
      const some = [...this.#all]
      this.#all.clear()
      await Promise.allSettled(some.map((giveBack) => giveBack()))
    }
  }
}

/** Sends a request that frees a resource. The result never rejects, because the resource otherwise expires. */
export async function tryToFree(clerk: ClerkLike, send: Send): Promise<void> {
  await heldResourcesOf(clerk)
    .track(send({ failFast: false }))
    .catch(() => undefined)
}

/** Gives up a resource that is no longer valid, but that the store may still have. A connected client waits briefly. */
export async function giveUpDoubtful(clerk: ClerkLike, send: Send): Promise<void> {
  const answer = tryToFree(clerk, send)
  if (clerk.state !== 'reconnecting') await unlessUnreachable(clerk, within(clerk.clock, FAREWELL_MS, answer))
}

/**
 * Tells the store that a resource has been given up. It would have been held for another `leftMs`. Giving up what is
 * lost cannot fail and does not wait, so the call fails only within that time, when a retry is still of use.
 */
export async function giveUp(
  clerk: ClerkLike,
  budget: Budget,
  what: string,
  leftMs: Millis,
  send: Send,
): Promise<void> {
  if (leftMs <= 0) return void tryToFree(clerk, send)
  const resources = heldResourcesOf(clerk)
  const held = new Deadline(clerk.clock, leftMs)
  const answer = resources.track(send({ ...budget.next(what), failFast: false })).catch((error: unknown) => {
    if (!held.hasPassed && !resources.closing) throw error
  })
  const whileReachable = (): Promise<unknown> => unlessUnreachable(clerk, answer)
  await (budget.failFast ? whileReachable() : within(clerk.clock, leftMs, answer, whileReachable))
}

/**
 * The error of a call that was waiting when its connection was closed. `what` names the call, and `cause` is the error
 * of its last request.
 */
export function closedError(what: string, cause?: CoppiceError): CoppiceError {
  const details = {
    outcome: cause?.outcome ?? 'not-applied',
    attempts: cause?.attempts ?? 0,
    epoch: cause?.epoch,
    cause,
  }
  return new CoppiceError(`${what}: the connection was closed`, { code: 'CLOSED', ...details })
}
