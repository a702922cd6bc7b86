// Passes the log's time to the state machine (PROTOCOL 6). When data in the state is due to expire, the primary logs a
// tick entry, so that the data expires at the same index on every replica. No ticks are logged while nothing is due.
import { OUTAGE_CHECK_MS, type Epoch, type Index, type Millis } from '@coppice/protocol'
import type { Task } from '../../services/scheduler.js'
import type { Services } from '../../services/services.js'
import { UPKEEP } from '../../tuning.js'

type Needs = Pick<Services, 'due' | 'role' | 'state' | 'step' | 'time'>

/** The primary's access to the log. */
export interface LogTime {
  readonly mayPropose: boolean
  /** The age of the oldest uncommitted record, or 0. */
  readonly uncommittedMs: Millis
  /** Appends an entry without an effect, and returns its index. */
  barrier(): Index | undefined
  /** Appends a tick. */
  machineTick(): void
}

export class MachineTime implements Task {
  readonly #s: Needs
  readonly #log: LogTime
  /** The log time of the last tick. A new epoch may start long after the previous one ended. */
  #lastElapsed: Millis = -Infinity
  /** No unapplied entry was admitted before this log time. */
  #dueSince: Millis = -Infinity
  /** The barrier that precedes a late tick, until that tick is logged. */
  #probe: { readonly epoch: Epoch; readonly index: Index } | undefined

  constructor(s: Needs, log: LogTime) {
    this.#s = s
    this.#log = log
  }

  get isActive(): boolean {
    return this.#s.role.leading
  }

  get wakeAt(): Millis {
    return this.awaitsCommit && !this.#needsProbe ? Infinity : this.#tickAt
  }

  /**
   * G2: whether ticks and operations must wait. A primary whose backups are silent could go on logging them, and the log
   * would then not show the outage. A late tick tells the state machine that the outage is over, which a commit must
   * prove first.
   */
  get awaitsCommit(): boolean {
    const { role, state, time } = this.#s
    const from = state.detectsOutagesFrom
    if (from === Infinity || !this.#log.mayPropose || time.elapsedMs < from) return false
    if (this.#log.uncommittedMs >= OUTAGE_CHECK_MS) return true
    return this.#probe?.epoch === role.meta.epoch ? role.commitIndex <= this.#probe.index : this.#needsProbe
  }

  get #needsProbe(): boolean {
    const { role, state, time } = this.#s
    const lateMs = time.elapsedMs - Math.max(state.machineDueAt, this.#lastElapsed)
    return lateMs >= OUTAGE_CHECK_MS && this.#probe?.epoch !== role.meta.epoch
  }

  get #tickAt(): Millis {
    const s = this.#s
    // No more entries enter the log in this epoch. The next primary will log any tick that is due.
    if (!s.role.leading || !s.role.running || s.role.draining) return Infinity
    if (s.role.meta.diverged !== undefined) return Infinity
    // The due timers are known only once the pending entries have been applied.
    if (s.due.isBehind) return Infinity
    const { machineDueAt } = s.state
    if (machineDueAt === Infinity) return Infinity
    const dueAt = Math.max(machineDueAt, this.#lastElapsed + UPKEEP.tickMs)
    return s.step.now + Math.max(0, dueAt - s.time.elapsedMs)
  }

  /** Whether pending entries were admitted so long ago that they may have created data that has already expired. */
  get hasOldEntries(): boolean {
    return this.#s.due.any && this.#s.time.elapsedMs >= this.#dueSince + UPKEEP.tickMs
  }

  tick(): void {
    if (!this.awaitsCommit) this.#logTickIfDue()
    else if (this.#needsProbe) this.#probe = { epoch: this.#s.role.meta.epoch, index: this.#log.barrier()! }
  }

  #logTickIfDue(): void {
    if (this.#s.step.now < this.#tickAt) return
    this.#probe = undefined
    this.#lastElapsed = this.#s.time.elapsedMs
    this.#log.machineTick()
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
