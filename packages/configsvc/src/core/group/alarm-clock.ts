// When the leader looks at its groups again. Most of many rest: such a group is left alone until something
// is said of it, or a process that hosts it falls silent.
import type { GroupName, Millis, StoreId } from '@coppice/protocol'
import type { GroupController } from './controller.js'
import type { Processes, Voucher } from '../liveness/processes.js'

export class AlarmClock {
  readonly #controllerByGroup: ReadonlyMap<GroupName, GroupController>
  readonly #processes: Processes
  /**
   * Groups that do not rest, and when each wants to be looked after. It is found out anew once something has happened to
   * the group, or it was looked after: only then it may rest.
   */
  readonly #wakeAtByGroup = new Map<GroupName, Millis | 'touched' | 'looked after'>()
  /** Of each process that speaks for groups at rest what is asked of it most. */
  readonly #voucherByProcess = new Map<StoreId, Voucher>()

  constructor(controllerByGroup: ReadonlyMap<GroupName, GroupController>, processes: Processes) {
    this.#controllerByGroup = controllerByGroup
    this.#processes = processes
  }

  /** Something has happened to this group, or it is new. */
  touch(group: GroupName): void {
    if (this.#controllerByGroup.has(group)) this.#wakeAtByGroup.set(group, 'touched')
  }

  /** Something has happened that may matter to all. */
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
    return Math.min(at, this.#restUntil)
  }

  /** Groups to look after now. */
  awake(now: Millis): readonly GroupController[] {
    // Whose process is silent is found out group by group.
    if (now >= this.#restUntil) this.touchAll()
    const groups = [...this.#wakeAtByGroup.keys()]
    for (const group of groups) this.#wakeAtByGroup.set(group, 'looked after')
    return groups.map((group) => this.#controllerByGroup.get(group)!)
  }

  /** No group at rest needs anything before. */
  get #restUntil(): Millis {
    let until = Infinity
    for (const voucher of this.#voucherByProcess.values()) until = Math.min(until, this.#silentAt(voucher))
    return until
  }

  #silentAt({ process, reportedAt, failMs }: Voucher): Millis {
    return this.#processes.vouchedAt(process, reportedAt) + failMs
  }

  /** Lets a group rest if its processes speak. Answers whether. */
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
