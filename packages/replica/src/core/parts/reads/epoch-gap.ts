// The time between two epochs, when a member's old lease has ended and its new lease has not arrived (PROTOCOL 2.3 to
// 2.6). A read then waits for the next epoch, which is only a few messages away. If the read were rejected instead, the
// clerk would retry at another member, be rejected there too, and then back off.
import type { Millis } from '@coppice/protocol'
import type { Services } from '../../services/services.ts'
import { INBOX } from '../../tuning.ts'
import type { Lease } from '../lease.ts'

type Needs = Pick<Services, 'recovered' | 'role' | 'step'>

export class EpochGap {
  /** The time until which reads wait. */
  until: Millis = -Infinity
  readonly #s: Needs
  readonly #lease: Lease

  constructor(s: Needs, lease: Lease) {
    this.#s = s
    this.#lease = lease
  }

  /** Whether a read without a lease should wait. The first such read starts the timeout. */
  shouldWait(): boolean {
    const { now } = this.#s.step
    if (this.#isBetween && this.until === -Infinity) this.until = now + INBOX.epochWaitMs
    return this.until !== -Infinity
  }

  /** Whether the waiting reads must be handled now. */
  isOver(): boolean {
    const { role, step } = this.#s
    if (role.running && role.params.leaseReads) this.until = Math.min(this.until, step.now + INBOX.grantWaitMs)
    else if (!this.#isBetween) this.until = step.now
    if (step.now < this.until && !role.reloading && !this.#lease.valid(step.now)) return false
    this.until = -Infinity
    return true
  }

  /**
   * True if the replica has promised or entered an epoch, and does not yet know that this epoch or a later one is
   * active.
   */
  get #isBetween(): boolean {
    const { recovered } = this.#s
    const { running, reloading, meta, configuration } = this.#s.role
    if (running || reloading) return false
    // Wait only if the current process made the promise or entered the epoch. A promise or epoch that was read from the
    // disk after a restart may be arbitrarily old.
    const isNews = meta.epoch !== recovered.meta.epoch || meta.sealedFor !== recovered.meta.sealedFor
    return isNews && meta.sealedFor > (configuration?.epoch ?? 0)
  }
}
