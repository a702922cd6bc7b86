// Obtains a lease before a member answers a status request, because health checks consider a member without one
// unhealthy (PROTOCOL 3). That lease is brief and not renewed, so monitoring prolongs no failover.
import type { Millis } from '@coppice/protocol'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { READS } from '../../tuning.ts'
import type { Lease } from '../lease.ts'
import type { Reporter } from './report.ts'

type Needs = Pick<Services, 'role' | 'scheduler' | 'step'>

export class StatusLease implements Task {
  /** The time until which a lease that was just requested is worth waiting for. */
  wakeAt: Millis = -Infinity
  readonly #s: Needs
  readonly #lease: Lease
  readonly #reporter: Reporter
  readonly #waiting: (() => void)[] = []
  #isBrief = false

  constructor(s: Needs, lease: Lease, reporter: Reporter) {
    this.#s = s
    this.#lease = lease
    this.#reporter = reporter
  }

  get isActive(): boolean {
    return this.#waiting.length > 0
  }

  /** Called when the member begins to request leases again. */
  expect(): void {
    this.wakeAt = this.#s.step.now + this.#s.role.params.renewMs
  }

  /** Calls `run` once the member has a lease, or none is to be expected. */
  whenHeld(run: () => void): void {
    const { scheduler, step } = this.#s
    if (this.#waiting.push(run) > 1) return
    this.#isBrief = !this.#lease.isNeeded
    if (this.#lacksLease && this.#isBrief) {
      this.wakeAt = step.now + READS.statusLeaseMs
      this.#reporter.requestLease(READS.statusLeaseMs)
    } else if (this.#lacksLease && this.#lease.isShort) this.expect()
    scheduler.activate(this)
    this.settle()
  }

  settle(): void {
    if (!this.isActive) return
    const { now } = this.#s.step
    // The grant takes longer than a brief lease lasts.
    if (this.#lacksLease && this.#isBrief && now >= this.wakeAt) {
      this.expect()
      this.#isBrief = false
      this.#lease.valid(now)
    }
    if (!this.#lacksLease || now >= this.wakeAt) for (const run of this.#waiting.splice(0)) run()
  }

  get #lacksLease(): boolean {
    const { role, step } = this.#s
    return role.running && role.params.leaseReads && !this.#lease.holds(step.now)
  }
}
