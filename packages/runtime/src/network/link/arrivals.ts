// Tells a link on which a message arrives slowly from a silent one (PROTOCOL 5, R6). It assumes no bandwidth: any byte
// counts. Only the receiver can see progress, because a sender's bytes disappear into buffers and proxies.
import { PROGRESS_MS } from '@coppice/protocol'
import { monotonicMs } from '../../process/time/timers.ts'

export class Arrivals {
  readonly #onProgress: () => void
  /** The time of the next report of progress, or 0 between two messages. */
  #dueAt = 0
  #hasReceived = false
  #socketBytes = 0

  /** `onProgress` is called every PROGRESS_MS at most, while bytes arrive that leave a message incomplete. */
  constructor(onProgress: () => void) {
    this.#onProgress = onProgress
  }

  onFrame(): void {
    this.#hasReceived = true
  }

  /** Records that bytes have arrived. `isPartial` is true if they end within a message. */
  onBytes(isPartial: boolean): void {
    if (!isPartial) return void (this.#dueAt = 0)
    this.#hasReceived = true
    const now = monotonicMs()
    if (now < this.#dueAt) return
    if (this.#dueAt !== 0) this.#onProgress()
    this.#dueAt = now + PROGRESS_MS
  }

  /** Returns whether anything has arrived since the last beat. `socketBytes` reveals what lower layers hold back. */
  onBeat(socketBytes = 0): boolean {
    const isHeldBack = !this.#hasReceived && socketBytes > this.#socketBytes
    const hasArrived = this.#hasReceived || isHeldBack
    this.#hasReceived = false
    this.#socketBytes = socketBytes
    if (isHeldBack) this.#onProgress()
    return hasArrived
  }
}
