// Measures how long entries wait for their commit at this member, for the pace of bulk work (PROTOCOL 5 R11). One entry
// is timed at a time, so the waits do not overlap, and the rest of the time is what commits leave over.
import { CURRENT_MS, type Index, type Millis } from '@coppice/protocol'
import type { Services } from './services.ts'

type Needs = Pick<Services, 'log' | 'role' | 'step'>

/** The totals since a core was loaded. */
export interface CommitTotals {
  /** The number and the duration of the waits that have ended. */
  readonly count: number
  readonly waitedMs: Millis
  /** The duration of the current wait so far, or 0. */
  readonly pendingMs: Millis
}

export class CommitWaits {
  readonly #s: Needs
  #count = 0
  #waitedMs: Millis = 0
  /** The commit index that ends the current wait, or 0 if no entry waits. */
  #awaited: Index = 0
  #since: Millis = 0

  constructor(s: Needs) {
    this.#s = s
  }

  readonly totals = (): CommitTotals => {
    const ms = this.#s.step.now - this.#since
    // A group that cannot commit, for example without a quorum, leaves everything over.
    return { count: this.#count, waitedMs: this.#waitedMs, pendingMs: this.#awaited === 0 || ms > CURRENT_MS ? 0 : ms }
  }

  /** Called after each step. */
  update(): void {
    const { log, role, step } = this.#s
    if (this.#awaited !== 0) {
      if (role.commitIndex < this.#awaited && role.running) return
      this.#count++
      this.#waitedMs += step.now - this.#since
    }
    this.#awaited = log.nextIndex > role.commitIndex && role.running ? log.nextIndex : 0
    this.#since = step.now
  }
}
