// Limits the bulk data that the other end of a tunnel has not read yet. The buffers of TCP take megabytes, and a small
// message, such as the renewal of a lease, would wait behind all of them. The window is as large as the path needs.
import { DecodeError } from '@coppice/protocol'

const WINDOW_BYTES = { least: 256 * 1024, most: 16 * 1024 * 1024 }
const PROBE_EVERY_BYTES = WINDOW_BYTES.least / 4
/** The window shrinks while a round trip takes this many ms longer than the shortest one. */
const TARGET_DELAY_MS = 25

export class BulkWindow {
  #windowBytes = WINDOW_BYTES.least
  /** The sum of `#unprobedBytes` and the bytes of `#probes`. */
  #unreadBytes = 0
  #unprobedBytes = 0
  /** The probes without an echo, oldest first, each with the bytes that were sent since the probe before it. */
  readonly #probes: { readonly sentAt: number; readonly bytes: number }[] = []
  #shortestMs = Infinity

  get isFull(): boolean {
    return this.#unreadBytes >= this.#windowBytes
  }

  /** Counts sent bytes. Returns whether a probe must follow them. */
  onSent(now: number, bytes: number): boolean {
    this.#unreadBytes += bytes
    this.#unprobedBytes += bytes
    if (this.#unprobedBytes < PROBE_EVERY_BYTES) return false
    this.#probes.push({ sentAt: now, bytes: this.#unprobedBytes })
    this.#unprobedBytes = 0
    return true
  }

  onEcho(now: number): void {
    const probe = this.#probes.shift()
    if (probe === undefined) throw new DecodeError('the echo answers no probe')
    const tookMs = now - probe.sentAt
    this.#shortestMs = Math.min(this.#shortestMs, tookMs)
    if (tookMs > this.#shortestMs + TARGET_DELAY_MS)
      this.#windowBytes = Math.max(WINDOW_BYTES.least, this.#windowBytes - probe.bytes / 2)
    // A window that is mostly unused does not show that the path carries more.
    else if (2 * this.#unreadBytes >= this.#windowBytes)
      this.#windowBytes = Math.min(WINDOW_BYTES.most, this.#windowBytes + probe.bytes)
    this.#unreadBytes -= probe.bytes
  }
}
