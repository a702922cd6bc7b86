// Decides whether a member with work may report as rarely as a quiescent one (PROTOCOL 2). Frequent reports renew its
// lease, and expose a frozen member early during steady writes. With a few writes a second they serve neither purpose.
import { CURRENT_MS, type Millis, type Report } from '@coppice/protocol'
import type { Services } from '../../services/services.ts'
import { REPORTS } from '../../tuning.ts'

type Needs = Pick<Services, 'options' | 'role' | 'step'>

export class LightLoad {
  /** Whether the load was light at the last report. */
  isLight = false
  readonly #s: Needs
  /** The time of the last report that had a reason to be frequent. */
  #busyAt: Millis
  /** The version of the configuration at the last report. */
  #version: number | undefined

  constructor(s: Needs) {
    this.#s = s
    this.#busyAt = s.step.now
  }

  /** Whether a reconfiguration has begun since the last report, and must not wait for a rare one. */
  get isInterrupted(): boolean {
    return this.isLight && !this.#isStable
  }

  onReport(isBusy: boolean, { lateMs, writeMs, commits }: NonNullable<Report['timing']>): void {
    const { options, role, step } = this.#s
    const isDelayed = Math.max(lateMs, writeMs, commits?.worstMs ?? 0) > REPORTS.maxLightDelayMs
    if (isBusy || isDelayed || !this.#isStable) this.#busyAt = step.now
    this.#version = role.configuration?.version
    // Only a first group follows the leader's heartbeat.
    this.isLight = options.idleAfterMs !== undefined && step.now - this.#busyAt > CURRENT_MS
  }

  get #isStable(): boolean {
    const { role } = this.#s
    return role.running && !role.leaving && role.configuration?.version === this.#version
  }
}
