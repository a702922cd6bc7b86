// Finds out whether a connection's group has the operations of vkv/9. One call at a time asks, and the others wait
// for its result, because the primary refuses a burst of unknown operations one round trip at a time.
import type { Clock, CoppiceError, Millis } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import type { Budget } from '../calls/budget.js'

/** The first request makes the group switch. If that takes longer than this, it probably has an older member. */
const SWITCH_MS = 2_000
const RETRY_MS = 25
/** A group that has refused is asked again after this time. */
export const REFUSED_MS = 5_000

const byClerk = new WeakMap<ClerkLike, Vkv9Support>()

export function vkv9SupportOf(clerk: ClerkLike): Vkv9Support {
  let support = byClerk.get(clerk)
  if (support === undefined) byClerk.set(clerk, (support = new Vkv9Support(clerk.clock)))
  return support
}

class Vkv9Support {
  /** A group never returns to an older version. */
  isPresent = false
  readonly #clock: Clock
  #askAt: Millis = -Infinity
  /** Until when calls wait for the switch. They do so only once for each connection. */
  #switchBy: Millis | undefined
  #probing: Promise<unknown> | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get isUnknown(): boolean {
    return !this.isPresent && this.#clock.now() >= this.#askAt
  }

  /** Tries such an operation with `ask`, unless another call is doing so. Returns its result if it has succeeded. */
  async probe<T>(
    budget: Budget,
    what: string,
    ask: () => Promise<T>,
    deadline = budget.deadline.at,
  ): Promise<T | undefined> {
    const now = this.#clock.now()
    // Half of every call's time is left for the protocol of older stores.
    const limit = (now + deadline) / 2
    if (this.#switchBy !== undefined) this.#switchBy = Math.min(this.#switchBy, limit)
    if (this.#probing !== undefined) return void (await budget.within(this.#probing, what))
    const result = this.#ask(budget, what, ask)
    const end = () => (this.#probing = undefined)
    this.#probing = result.then(end, end)
    return result
  }

  async #ask<T>(budget: Budget, what: string, ask: () => Promise<T>): Promise<T | undefined> {
    try {
      const result = await ask()
      this.isPresent = true
      return result
    } catch (error) {
      const { code = 'INVALID_ARGUMENT', unsupported } = error as Partial<CoppiceError>
      const now = this.#clock.now()
      if (code === 'LOCK_BUSY') this.isPresent = true
      // A refusal without a code counts as well, because the older protocol is safe on every store.
      else if (code !== 'INVALID_ARGUMENT') throw error
      else if (unsupported && now < (this.#switchBy ??= now + SWITCH_MS)) await budget.pause(RETRY_MS, what)
      else this.#askAt = now + REFUSED_MS
      return undefined
    }
  }
}
