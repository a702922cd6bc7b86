// How many writes the primary admits (PROTOCOL 5 R6, R9). Only as much work enters the log as the members commit within
// a short time, so a renewal, a heartbeat or a failover never waits behind a backlog.
import { AdaptiveWindow, MAX_RECORD_BYTES, MAX_VALUE_BYTES, type Index, type Millis } from '@coppice/protocol'
import { WINDOW } from '../../tuning.ts'

export class WriteWindow {
  latency = newWindow()
  /** The operations that were recently completed and the processor time that was used meanwhile, as decaying sums. */
  readonly #recent = { operations: 0, cpuMs: 0, ms: 0 }
  #measured: { readonly at: Millis; readonly index: Index; readonly cpuMs: Millis } | undefined
  /**
   * The operations that take `workMs` of processor time. So many are admitted whatever the latency, because a smaller
   * window does not shorten the delays of a busy host or an erratic disk.
   */
  #affordable = 0

  get size(): number {
    return Math.max(this.latency.size, this.#affordable)
  }

  space(now: Millis, inFlight: number): number {
    return Math.max(this.latency.space(now, inFlight), this.#affordable - inFlight)
  }

  /** Called when this replica becomes the primary. The members, and thus their latency, may have changed. */
  begin(): void {
    this.latency = newWindow()
  }

  /** The entries below `index` are complete, and the process has used `cpuMs` of processor time so far. */
  onHealth(at: Millis, index: Index, cpuMs: Millis): void {
    const before = this.#measured ?? { at, index, cpuMs }
    this.#measured = { at, index, cpuMs }
    const recent = this.#recent
    const weight = 0.5 ** ((at - before.at) / WINDOW.halfLifeMs)
    recent.operations = weight * recent.operations + index - before.index
    recent.cpuMs = weight * recent.cpuMs + cpuMs - before.cpuMs
    recent.ms = weight * recent.ms + at - before.at
    // Groups share the process, so a group with few operations would take them for expensive, and stay behind.
    const least = recent.cpuMs < WINDOW.busyCpu * recent.ms ? WINDOW.initial : 0
    const affordable = Math.floor((recent.operations * WINDOW.workMs) / Math.max(WINDOW.minCpuMs, recent.cpuMs))
    this.#affordable = Math.min(WINDOW.max, Math.max(least, affordable))
  }
}

function newWindow(): AdaptiveWindow {
  return new AdaptiveWindow(WINDOW, (usualMs) => usualMs + WINDOW.workMs)
}

/** Whether a message of this size may enter the log. */
export function fits(bytes: number, uncommittedBytes: number): boolean {
  if (bytes <= MAX_RECORD_BYTES) return uncommittedBytes < WINDOW.bytes
  return uncommittedBytes + Math.min(bytes, MAX_VALUE_BYTES) <= WINDOW.largeBytes
}
