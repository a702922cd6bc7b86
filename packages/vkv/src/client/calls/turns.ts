// Lines in which one connection's calls for the same name take turns, oldest first.
//
// A semaphore serves requests in the order in which the store has queued them, but a call may need several requests to get
// there. A call therefore sends nothing until every earlier call has ended, or has sent the request that the store grants
// or queues. Transactions that write the same key take turns so that they do not make each other run again.
import type { ClerkLike } from '@coppice/clerk/core'
import type { Budget } from './budget.ts'
import { perClerk } from './per-clerk.ts'

/** The calls that hold up later ones, by name, oldest first. No line is empty. */
type Lines = Map<string, Turn[]>

const turnsOf = perClerk((): { readonly lines: Lines; calls: number } => ({ lines: new Map(), calls: 0 }))

/** Whether a call holds its turn for this name. */
export const hasLine = (clerk: ClerkLike, name: string): boolean => turnsOf(clerk).lines.has(name)
export const hasLines = (clerk: ClerkLike): boolean => turnsOf(clerk).lines.size > 0

/** The place of one call among the calls of its connection for the same name. */
export class Turn {
  /** Whether the call has had to wait for an earlier one. */
  hasWaited = false
  readonly #lines: Lines
  readonly #name: string
  readonly #order: number
  readonly #budget: Budget
  #isHolding = false
  #wake: (() => void) | undefined

  constructor(clerk: ClerkLike, name: string, budget: Budget) {
    const state = turnsOf(clerk)
    this.#lines = state.lines
    this.#name = name
    this.#order = state.calls++
    this.#budget = budget
  }

  /** Whether a call that holds its turn may send a request. */
  get isFirst(): boolean {
    return this.#line[0] === this
  }

  /** Holds up the later calls until `pass`. */
  hold(): void {
    if (this.#isHolding) return
    this.#isHolding = true
    const line = this.#line
    line.splice(line.findLastIndex((turn) => turn.#order < this.#order) + 1, 0, this)
    this.#lines.set(this.#name, line)
  }

  /** Resolves when no earlier call holds its turn. Errors: TIMEOUT and ABORTED. */
  async wait(what: string): Promise<void> {
    while (!this.isFirst) {
      this.hasWaited = true
      await this.#budget.within(new Promise<void>((resolve) => (this.#wake = resolve)), what)
    }
  }

  pass(): void {
    if (!this.#isHolding) return
    this.#isHolding = false
    const line = this.#line
    line.splice(line.indexOf(this), 1)
    if (line.length === 0) this.#lines.delete(this.#name)
    else line[0]!.#wake?.()
  }

  get #line(): Turn[] {
    return this.#lines.get(this.#name) ?? []
  }
}
