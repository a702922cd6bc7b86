// The clock and the event loop of one simulated process, as the ports of its driver.
import type { Clock } from '@coppice/protocol'
import { PULSE_MS, type EventLoop, type Pulsed } from '@coppice/protocol/internal/helpers'
import type { Host, Surroundings } from './host.ts'

/** Timers have a granularity, so a timer for a time in the past fires this many ms later. */
const GRAIN_MS = 0.05
/** Keeps a rounding error from firing a timer before the process's clock shows its time. */
const ROUNDING_MS = 1e-6

export class ProcessTime implements Clock, EventLoop {
  readonly #host: Host
  readonly #around: Surroundings
  #cancelPulse: (() => void) | undefined

  constructor(host: Host, around: Surroundings) {
    this.#host = host
    this.#around = around
  }

  now(): number {
    return this.#host.clock.now()
  }
  latest(): number {
    return this.#host.clock.latest()
  }
  get doubtMs(): number {
    return this.#host.clock.doubtMs
  }

  after(delayMs: number, run: () => void): () => void {
    const host = this.#host
    // A timer that has fired may still wait for a paused or busy process, and can be cancelled until it runs.
    const timer = host.later(Math.max(host.clock.trueDuration(delayMs) + ROUNDING_MS, GRAIN_MS), () => {
      if (!timer.cancelled) run()
    })
    return () => void (timer.cancelled = true)
  }

  /** A turn lasts a moment, in which more inputs can join its batch. Without a batch it ends at once, which is cheaper. */
  endOfTurn(run: () => void): void {
    const { core } = this.#host
    if (core?.wantsFlush !== true && core?.wantsCapture !== true) return run()
    this.#host.later(this.#around.random.between(0.01, 0.15), run)
  }

  /**
   * The delay is sometimes long, because a slow process may receive many other inputs first. If operations take time,
   * an idle delay would only falsify the process's capacity.
   */
  afterSending(run: () => void): void {
    const { random } = this.#around
    const isLong = this.#host.cpu.operationMs === 0 && random.chance(0.1)
    this.#host.later(isLong ? random.between(1, 20) : random.between(0.01, 0.3), run)
  }

  /** A simulated process has one core, which therefore has the shared timer to itself. */
  joinPulse(member: Pulsed): void {
    this.#cancelPulse = this.after(PULSE_MS, () => {
      this.joinPulse(member)
      member.onPulse()
    })
  }
  leavePulse(): void {
    this.#cancelPulse?.()
  }

  // A simulated process has no checks of its files and no heartbeats of its links.
  setIdle(): void {}
  onIdleTurn(): void {}
}
