// Counts how much each token or user holds of something that has a limit (PROTOCOL 10). Each may hold up to the limit,
// and all together twice as much, so one of them at its limit stops no other. Callers without a token count as token 0.
import type { Index } from '../cluster/ids.ts'
import type { LimitUse } from '../admin/server-replies.ts'

export class TokenCounts {
  total = 0
  /** Invariant: every count is above 0, and their sum is `total`. */
  readonly #byToken = new Map<Index, number>()

  of(token: Index): number {
    return this.#byToken.get(token) ?? 0
  }

  /** `amount` is negative for something that the token has given up. */
  add(token: Index, amount: number): void {
    const count = this.of(token) + amount
    this.total += amount
    if (count === 0) this.#byToken.delete(token)
    else this.#byToken.set(token, count)
  }

  isFull(token: Index, limit: number): boolean {
    return this.of(token) >= limit || this.total >= 2 * limit
  }

  /** The token that holds the most, if any holds something. */
  get largest(): { readonly token: Index; readonly used: number } | undefined {
    let largest = { token: 0, used: 0 }
    for (const [token, used] of this.#byToken) if (used > largest.used) largest = { token, used }
    return largest.used > 0 ? largest : undefined
  }

  /** The use of the limit that is nearer: that of the largest holder, or that of all together. */
  useOf(limit: number): Pick<LimitUse, 'used' | 'limit'> {
    const used = this.largest?.used ?? 0
    return 2 * used >= this.total ? { used, limit } : { used: this.total, limit: 2 * limit }
  }
}
