// How far a standby is behind its group (PROTOCOL 2.9). The part `Standby` records each time that it has caught up.
import type { Millis } from '@coppice/protocol'
import { STANDBY } from '../tuning.ts'
import type { Services } from './services.ts'

type Needs = Pick<Services, 'options' | 'role' | 'step' | 'time'>

export class StandbyLag {
  readonly #s: Needs
  /** The store has every write that was acknowledged before this time. Undefined until this core has caught up. */
  #currentAt: Millis | undefined
  /** The callers of `afterCatchUp`, oldest first. */
  readonly #waiting: { readonly since: Millis; readonly run: () => void }[] = []

  constructor(s: Needs) {
    this.#s = s
  }

  /** Undefined unless this replica is a standby. One that has never caught up lags since its start. */
  get ms(): Millis | undefined {
    const { options, role, step, time } = this.#s
    if (!role.follows && !role.isStandby) return undefined
    const [stored, wallMs] = [role.meta.standby?.currentAtMs, time.trueTime.wallAt(step.now)]
    const storedAt = stored === undefined || wallMs === undefined ? options.startedAt : step.now - (wallMs - stored)
    return Math.max(0, Math.ceil(step.now - (this.#currentAt ?? storedAt)))
  }

  markCurrent(at: Millis): void {
    this.#currentAt = at
    this.#release(at)
  }

  /** Calls `run` once the standby has every write that is acknowledged now, or has failed to catch up in time. */
  afterCatchUp(run: () => void): void {
    this.#waiting.push({ since: this.#s.step.now, run })
  }

  /** The time of the oldest call of `afterCatchUp` that still waits, or Infinity. */
  get awaitedSince(): Millis {
    return this.#waiting[0]?.since ?? Infinity
  }

  tick(): void {
    this.#release(this.#s.step.now - STANDBY.tokenWaitMs)
  }

  #release(upTo: Millis): void {
    while (this.awaitedSince <= upTo) this.#waiting.shift()!.run()
  }
}
