// Schedules the leader's work on its groups. Most groups of a large cluster are quiescent. The leader skips a quiescent
// group until a message arrives for the group, or until a process that hosts one of the group's replicas stops
// reporting.
import type { GroupName, Millis, StoreId } from '@coppice/protocol'
import type { GroupController } from './controller.ts'
import type { Processes, Voucher } from '../liveness/processes.ts'

export class AlarmClock {
  readonly #controllerByGroup: ReadonlyMap<GroupName, GroupController>
  readonly #processes: Processes
  /**
   * The active groups, each with the time at which it next needs a tick. A string stands for a time that must be
   * recomputed after an event ('touched') or a tick ('looked after'). A group can become quiescent only during that
   * recomputation.
   */
  readonly #wakeAtByGroup = new Map<GroupName, Millis | 'touched' | 'looked after'>()
  /** For each process that hosts quiescent groups, the strictest liveness requirement of any of those groups. */
  readonly #voucherByProcess = new Map<StoreId, Voucher>()

  constructor(controllerByGroup: ReadonlyMap<GroupName, GroupController>, processes: Processes) {
    this.#controllerByGroup = controllerByGroup
    this.#processes = processes
  }

  /** Wakes a group that is new or has had an event. */
  touch(group: GroupName): void {
    if (this.#controllerByGroup.has(group)) this.#wakeAtByGroup.set(group, 'touched')
  }

  /** Wakes all groups. */
  touchAll(): void {
    this.#voucherByProcess.clear()
    for (const group of this.#controllerByGroup.keys()) this.#wakeAtByGroup.set(group, 'touched')
  }

  wakeAt(now: Millis): Millis {
    let at = Infinity
    for (const [group, known] of this.#wakeAtByGroup) {
      const controller = this.#controllerByGroup.get(group)!
      if (known === 'looked after' && this.#lay(controller.vouchers, now)) {
        this.#wakeAtByGroup.delete(group)
        continue
      }
      const ofGroup = typeof known === 'number' ? known : controller.wakeAt
      this.#wakeAtByGroup.set(group, ofGroup)
      at = Math.min(at, ofGroup)
    }
    return Math.min(at, this.#quiescentUntil)
  }

  /** The groups that need a tick now. */
  awake(now: Millis): readonly GroupController[] {
    // A process may have gone silent. Wake all groups, so that each group can check its own processes.
    if (now >= this.#quiescentUntil) this.touchAll()
    const groups = [...this.#wakeAtByGroup.keys()]
    for (const group of groups) this.#wakeAtByGroup.set(group, 'looked after')
    return groups.map((group) => this.#controllerByGroup.get(group)!)
  }

  /** The earliest time at which a quiescent group needs attention. */
  get #quiescentUntil(): Millis {
    let until = Infinity
    for (const voucher of this.#voucherByProcess.values()) until = Math.min(until, this.#silentAt(voucher))
    return until
  }

  #silentAt({ process, reportedAt, failMs }: Voucher): Millis {
    return this.#processes.vouchedAt(process, reportedAt) + failMs
  }

  /**
   * Stops scheduling a quiescent group if the processes that host its replicas are alive. Returns true if scheduling
   * was stopped.
   */
  #lay(vouchers: readonly Voucher[] | undefined, now: Millis): boolean {
    if (vouchers === undefined || vouchers.some((v) => this.#silentAt(v) <= now)) return false
    for (const { process, reportedAt, failMs } of vouchers) {
      const before = this.#voucherByProcess.get(process) ?? { reportedAt: Infinity, failMs: Infinity }
      this.#voucherByProcess.set(process, {
        process,
        reportedAt: Math.min(before.reportedAt, reportedAt),
        failMs: Math.min(before.failMs, failMs),
      })
    }
    return true
  }
}
