// The resources that a connection holds in the store and releases when it is closed: locks, places in queues, sessions
// and cache leases. Their local users are notified before the store is.
import { CoppiceError, type Millis } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'

/** The longest time that a graceful close takes. Resources that were not released by then expire by their ttl. */
export const FAREWELL_MS: Millis = 1_000

/** Ends one resource locally at once, and then notifies the store. */
type GiveBack = () => Promise<unknown>

const byClerk = new WeakMap<ClerkLike, HeldResources>()

/** Returns the resources of one connection. */
export function heldResourcesOf(clerk: ClerkLike): HeldResources {
  let resources = byClerk.get(clerk)
  if (resources === undefined) byClerk.set(clerk, (resources = new HeldResources()))
  return resources
}

export class HeldResources {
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
   * Tracks work that can leave a resource in the store. A graceful close waits until it has settled, and then releases
   * that resource.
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
   * Tracks a request that releases a resource. Once a graceful close has begun, such a request cannot fail, because its
   * resource was released or will expire.
   */
  async returning(request: Promise<unknown>): Promise<void> {
    await this.track(this.closing ? request.catch(() => undefined) : request)
  }

  /**
   * Ends all resources locally before it returns. The promise resolves when the store has been notified of all that it
   * could be.
   */
  giveAllBack(): Promise<void> {
    if (this.#closed !== undefined) return this.#closed
    // A second close, perhaps from the listener of a signal that was just aborted, waits for the same graceful close
    // and does not cut it short.
    let follow!: (released: Promise<void>) => void
    this.#closed = new Promise((resolve) => (follow = resolve))
    follow(this.#giveAllBack())
    return this.#closed
  }

  async #giveAllBack(): Promise<void> {
    // Work that settles meanwhile can leave further resources.
    while (this.#all.size > 0) {
      const some = [...this.#all]
      this.#all.clear()
      await Promise.allSettled(some.map((giveBack) => giveBack()))
    }
  }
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
