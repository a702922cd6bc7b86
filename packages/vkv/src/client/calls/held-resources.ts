// What a connection has in the store and gives back when it is closed: locks, places in queues,
// sessions, leases of caches. Whoever believes in one of them is told before the store is.
import { CoppiceError, type Millis } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'

/** So long a farewell takes at most; what the store was not told of by then ends by its time. */
export const FAREWELL_MS: Millis = 1_000

/** Ends one belonging here, at once, and then tells the store. */
type GiveBack = () => Promise<unknown>

const byClerk = new WeakMap<ClerkLike, HeldResources>()

/** Those of one connection. */
export function belongingsOf(clerk: ClerkLike): HeldResources {
  let belongings = byClerk.get(clerk)
  if (belongings === undefined) byClerk.set(clerk, (belongings = new HeldResources()))
  return belongings
}

export class HeldResources {
  readonly #all = new Set<GiveBack>()
  #farewell: Promise<void> | undefined

  /** The connection is being closed: nothing may be taken any more. */
  get closing(): boolean {
    return this.#farewell !== undefined
  }

  add(giveBack: GiveBack): void {
    this.#all.add(giveBack)
  }

  delete(giveBack: GiveBack): void {
    this.#all.delete(giveBack)
  }

  /**
   * Work that may leave something in the store: the farewell waits until it has settled, and gives
   * back what came of it.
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
   * Tracks a request that gives something back. One that is made once the farewell has begun fails
   * no more than that does: what it names was given back, or ends by its time.
   */
  async returning(request: Promise<unknown>): Promise<void> {
    await this.track(this.closing ? request.catch(() => undefined) : request)
  }

  /**
   * Everything ends here before this returns its promise, which resolves when the store was told of
   * all, as far as it could be.
   */
  giveAllBack(): Promise<void> {
    if (this.#farewell !== undefined) return this.#farewell
    // Whoever closes it again, perhaps because something of it has just ended, waits for the same
    // farewell and cuts nothing short.
    let follow!: (farewell: Promise<void>) => void
    this.#farewell = new Promise((resolve) => (follow = resolve))
    follow(this.#giveAllBack())
    return this.#farewell
  }

  async #giveAllBack(): Promise<void> {
    // What is settled meanwhile may have left something more.
    while (this.#all.size > 0) {
      const some = [...this.#all]
      this.#all.clear()
      await Promise.allSettled(some.map((giveBack) => giveBack()))
    }
  }
}

/**
 * How a call ends that waited for something when its connection was closed. `what` names it;
 * `cause`: how its last request ended.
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
