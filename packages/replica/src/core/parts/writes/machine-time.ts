// Passes the log's time to the state machine (PROTOCOL 6). When data in the state is due to expire, the primary logs a
// tick entry, so that the data expires at the same index on every replica. No ticks are logged while nothing is due.
import { OUTAGE_CHECK_MS, type Millis } from '@coppice/protocol'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { UPKEEP } from '../../tuning.ts'
import type { Proposer } from './proposer.ts'
import type { Trouble } from './trouble.ts'

type Needs = Pick<Services, 'due' | 'log' | 'role' | 'state' | 'step' | 'time'>

/** The times of a primary that has committed and applied all its entries, in log time. */
export interface IdleTime {
  readonly nowMs: Millis
  /** The time of the newest entry. */
  readonly loggedMs: Millis
  /** When the state machine needs its next tick, or Infinity. */
  readonly dueMs: Millis
  /** The index of the next entry. */
  readonly nextIndex: number
}

export class MachineTime implements Task {
  readonly #s: Needs
  readonly #proposer: Proposer
  readonly #trouble: Trouble
  /** The log time of the last tick. A new epoch may start long after the previous one ended. */
  #lastElapsed: Millis = -Infinity
  /** No unapplied entry was admitted before this log time. */
  #dueSince: Millis = -Infinity

  constructor(s: Needs, proposer: Proposer, trouble: Trouble) {
    this.#s = s
    this.#proposer = proposer
    this.#trouble = trouble
  }

  get isActive(): boolean {
    return this.#s.role.leading
  }

  get wakeAt(): Millis {
    return this.awaitsCommit ? Infinity : this.#tickAt
  }

  /** G4: whether ticks and operations must wait, because vkv/9 recognizes an outage only by a gap in the log. */
  get awaitsCommit(): boolean {
    const { state, time } = this.#s
    const from = state.detectsOutagesFrom
    if (from === Infinity || !this.#proposer.mayPropose || time.elapsedMs < from) return false
    return this.#trouble.stalledMs >= OUTAGE_CHECK_MS
  }

  get #tickAt(): Millis {
    const s = this.#s
    // If no more entries enter the log in this epoch, the next primary will log any tick that is due.
    if (!this.#proposer.mayPropose) return Infinity
    // The due timers are known only once the pending entries have been applied.
    if (s.due.isBehind) return Infinity
    const { machineDueAt } = s.state
    const { logAt } = this.#trouble
    if (machineDueAt === Infinity) return logAt
    if (s.state.continuesTick && machineDueAt <= this.#lastElapsed) return s.step.now
    const dueAt = Math.max(machineDueAt, this.#lastElapsed + UPKEEP.tickMs)
    return Math.min(logAt, s.step.now + Math.max(0, dueAt - s.time.elapsedMs))
  }

  /** Whether pending entries were admitted so long ago that they may have created data that has already expired. */
  get hasOldEntries(): boolean {
    return this.#s.due.any && this.#s.time.elapsedMs >= this.#dueSince + UPKEEP.tickMs
  }

  tick(): void {
    if (!this.awaitsCommit) this.#logTickIfDue()
  }

  get idleTime(): IdleTime | undefined {
    const { due, log, role, state, time } = this.#s
    const isBusy = due.any || role.commitIndex < log.nextIndex || this.#trouble.logAt < Infinity
    if (isBusy || !this.#proposer.mayPropose) return undefined
    return { nowMs: time.elapsedMs, loggedMs: log.elapsedMs, dueMs: state.machineDueAt, nextIndex: log.nextIndex }
  }

  /** Moves the log's time forward, and logs an entry so that the next primary continues from there. */
  skipTo(toMs: Millis): void {
    const { idleTime } = this
    if (idleTime === undefined) return
    const ms = Math.max(0, toMs - idleTime.nowMs)
    this.#s.time.clock.skip(ms, this.#s.step.now)
    this.#proposer.onTimeSkipped(ms)
    this.#lastElapsed = -Infinity
    this.#logTickIfDue()
    this.#proposer.barrier()
  }

  #logTickIfDue(): void {
    if (this.#s.step.now < this.#tickAt) return
    this.#lastElapsed = this.#s.time.elapsedMs
    this.#proposer.machineTick(this.#trouble)
    if (this.#s.state.continuesTick) this.#logTickIfDue()
  }

  /**
   * Called before operations are admitted, to log any tick that is overdue. After a stall, a client's operations may be
   * processed before the expiry timer fires, and those operations must not see data that has expired.
   */
  beforeOperations(): void {
    const { due } = this.#s
    if (this.hasOldEntries) due.settle()
    if (!due.any) this.#dueSince = this.#s.time.elapsedMs
    this.#logTickIfDue()
  }
}
