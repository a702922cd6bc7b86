// The holder's side of a lease (PROTOCOL 3, L1, L3). A lease is kept in memory only, and is dropped whenever the
// replica cannot trust its clock. A replica renews its lease only while it uses it, because the failover after a
// member's death must wait for that member's lease to expire.
import { CURRENT_MS, holderLeaseMs, LeaseDeadline, Recent, setNewest } from '@coppice/protocol'
import type { Epoch, Millis } from '@coppice/protocol'
import type { Services } from '../services/services.ts'
import { READS, REPORTS } from '../tuning.ts'

type Needs = Pick<Services, 'disk' | 'options' | 'random' | 'role' | 'step'>

export class Lease {
  /** The replica refuses lease grants for epochs below this one. RELINQUISH raises the value. */
  noLeaseBelow: Epoch = 0
  readonly #s: Needs
  /**
   * The outstanding lease requests by nonce. `sentAt` is the time just before the request was sent, plus the clock
   * uncertainty `#doubtMs`. `leaseMs` is the duration that the request stated, if any.
   */
  readonly #asked = new Map<string, { readonly sentAt: Millis; readonly leaseMs: Millis | undefined }>()
  /** How long the recent grants took. */
  readonly #grants = new Recent()
  /** The duration of the newest lease. */
  #grantedMs: Millis = Infinity
  readonly #deadline = new LeaseDeadline()
  /** The epoch of the current lease, or undefined if there is none. */
  #epoch: Epoch | undefined
  /**
   * The amount by which the real elapsed time may exceed what this process's clock shows, as last reported by the
   * driver.
   */
  #doubtMs: Millis = 0
  #nonces = 0
  /** The last time at which a request would have profited from a lease. */
  #neededAt: Millis = -Infinity
  readonly #incarnation: string

  constructor(s: Needs) {
    this.#s = s
    const word = (): string => Math.floor(s.random() * 0x1_0000_0000).toString(36)
    this.#incarnation = `${s.role.meta.storeId.slice(0, 16)}.${word()}${word()}`
  }

  /**
   * Returns a nonce for a lease request, which is unique across restarts (L1). The caller must send the request in the
   * same step. If `leaseMs` is given, the request must state it.
   */
  ask(leaseMs?: Millis): string {
    const nonce = `${this.#incarnation}.${++this.#nonces}`
    setNewest(this.#asked, nonce, { sentAt: this.#s.step.now + this.#doubtMs, leaseMs }, READS.maxLeaseRequests)
    return nonce
  }

  /**
   * Handles a lease grant (L3). The grant is accepted only if it answers an outstanding request and is for this
   * replica's epoch. That epoch must be active, and the replica must not have relinquished its leases for it.
   */
  onGrant(epoch: Epoch, nonce: string): void {
    const s = this.#s
    const asked = this.#asked.get(nonce)
    if (asked === undefined || epoch !== s.role.meta.epoch || !s.role.activated || epoch < this.noLeaseBelow) return
    this.#asked.delete(nonce)
    if (this.#epoch !== epoch) this.#deadline.end()
    this.#epoch = epoch
    this.#grants.add(s.step.now, s.step.now + this.#doubtMs - asked.sentAt)
    this.#grantedMs = Math.min(asked.leaseMs ?? Infinity, s.role.params.leaseMs)
    this.#deadline.prolong(asked.sentAt, holderLeaseMs({ ...s.role.params, leaseMs: this.#grantedMs }))
  }

  /**
   * While the group is written to, returns a short lease: one that lasts little longer than its renewal takes, given
   * the process's recent delay. An additional group gets none, because it shares a coarse timer with the other groups.
   */
  shortTerm(lateMs: Millis, isSteady: boolean): { readonly ms: Millis; readonly renewMs: Millis } | undefined {
    const { disk, options } = this.#s
    const { params } = this.#s.role
    const { now } = this.#s.step
    if (options.idleAfterMs === undefined || disk.recent.over(now, CURRENT_MS).count === 0) return undefined
    const delayMs = Math.max(this.#grants.over(now, CURRENT_MS).max, lateMs)
    const renewMs = Math.min(params.renewMs, isSteady && delayMs <= READS.quickMs ? READS.steadyRenewMs : Infinity)
    const heldMs = renewMs * (1 + REPORTS.jitter) + READS.spareLeaseMs + delayMs
    const ms = Math.ceil((heldMs * params.leaseMs) / holderLeaseMs(params))
    return ms < params.leaseMs ? { ms, renewMs } : undefined
  }

  /** Whether the newest lease was so short that one late renewal interrupts it. */
  get isShort(): boolean {
    return this.#grantedMs < this.#s.role.params.leaseMs
  }

  /** Whether the lease is worth renewing, because a request has asked for it lately. */
  get isNeeded(): boolean {
    const { options } = this.#s
    const { now } = this.#s.step
    return now - this.#neededAt <= (options.restAfterMs ?? options.idleAfterMs ?? Infinity)
  }

  /** Like `holds`, for a request that would rely on the lease. The replica then renews or requests a lease. */
  valid(now: Millis): boolean {
    this.#neededAt = now
    return this.holds(now)
  }

  /**
   * Whether reads may rely on the lease at `now`: it is for this replica's epoch, it has not expired, and the primary
   * has accepted this store's log.
   */
  holds(now: Millis): boolean {
    const s = this.#s
    const epoch = this.#epoch
    if (epoch === undefined || epoch !== s.role.meta.epoch || !s.role.activated || s.role.reloading) return false
    return this.#deadline.holds(now + this.#doubtMs) && s.role.acceptedByPrimary && epoch >= this.noLeaseBelow
  }

  /** The remaining duration in milliseconds, or 0 if there is no lease. */
  left(now: Millis): Millis {
    return this.holds(now) ? this.#deadline.until - now - this.#doubtMs : 0
  }

  /** Handles RELINQUISH: gives up all leases of epochs below `epoch`. */
  relinquish(epoch: Epoch): void {
    this.noLeaseBelow = Math.max(this.noLeaseBelow, epoch)
    if (this.#s.role.meta.epoch < epoch) this.drop('relinquished')
  }

  /** Drops the lease and every request for one. */
  drop(reason: string): void {
    this.#asked.clear()
    if (this.#epoch === undefined) return
    this.#epoch = undefined
    this.#deadline.end()
    this.#s.step.event('leaseLost', { reason })
  }

  /** After a pause or a clock jump, the process holds no lease until the config service has granted a new one. */
  onHealth(doubtMs: Millis, sleptMs: Millis): void {
    const jumpedMs = doubtMs - this.#doubtMs
    this.#doubtMs = doubtMs
    if (sleptMs > Math.min(this.#grantedMs, this.#s.role.params.leaseMs) / 2)
      this.drop(`the process was stopped for ${Math.round(sleptMs)} ms`)
    if (jumpedMs > READS.jumpMs) this.drop(`a clock of this host jumped by ${Math.round(jumpedMs)} ms`)
  }
}
