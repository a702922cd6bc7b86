// Holds large requests at the primary until they can be admitted (PROTOCOL 5 R6). Every entry after a large record must
// wait until that record is committed, so only about one large request enters the log at a time. The other large
// requests wait here in order, and have no log index yet.
import { MAX_RECORD_BYTES, MAX_UNCOMMITTED_BYTES, MAX_VALUE_BYTES } from '@coppice/protocol'
import type { ClerkId, ConnectionId, RequestsMessage } from '@coppice/protocol'

/**
 * A large request waits while more than this many bytes are uncommitted. The limit allows for one value of the maximum
 * size, or several values of 1 MiB.
 */
const LARGE_WINDOW_BYTES = MAX_VALUE_BYTES + 4 * MAX_RECORD_BYTES

export interface HeldFrame {
  readonly connection: ConnectionId
  readonly message: RequestsMessage
}

export class HeldFrames {
  #frames: HeldFrame[] = []
  #bytes = 0

  get size(): number {
    return this.#frames.length
  }

  /**
   * Whether a large request can be admitted in addition to the uncommitted bytes. Even a request that exceeds
   * LARGE_WINDOW_BYTES is admitted when little else is in flight.
   */
  fits(bytes: number, uncommittedBytes: number): boolean {
    return uncommittedBytes + Math.min(bytes, MAX_VALUE_BYTES) <= LARGE_WINDOW_BYTES
  }

  /**
   * Holds a large request message if too many bytes are uncommitted, or if other messages are already waiting. Returns
   * false if the message does not need to wait, or if there is no space to hold it.
   */
  hold(connection: ConnectionId, message: RequestsMessage, uncommittedBytes: number): boolean {
    const bytes = sizeOf(message)
    if (bytes <= MAX_RECORD_BYTES || (this.#frames.length === 0 && this.fits(bytes, uncommittedBytes))) return false
    // If the clerk has resent a held message, keep the new copy, so that the reply goes to the newest connection.
    const same = this.#frames.findIndex(
      (f) => f.message.clerkId === message.clerkId && f.message.firstRequestId === message.firstRequestId,
    )
    if (same >= 0) {
      this.#bytes += bytes - sizeOf(this.#frames[same]!.message)
      this.#frames[same] = { connection, message }
      return true
    }
    // R4: memory is bounded, and anything above the limit is rejected as overloaded.
    if (this.#bytes + bytes > MAX_UNCOMMITTED_BYTES) return false
    this.#frames.push({ connection, message })
    this.#bytes += bytes
    return true
  }

  /**
   * Removes and returns the oldest held message if it can be admitted now. If `any` is true, the message is returned
   * regardless of its size.
   */
  next(uncommittedBytes: number, any: boolean): HeldFrame | undefined {
    const first = this.#frames[0]
    if (first === undefined || !(any || this.fits(sizeOf(first.message), uncommittedBytes))) return undefined
    this.#frames.shift()
    this.#bytes -= sizeOf(first.message)
    return first
  }

  /**
   * Removes and returns all held messages of a clerk, so that the caller can handle them before that clerk's later
   * requests.
   */
  takeOf(clerkId: ClerkId): HeldFrame[] {
    return this.#take((frame) => frame.message.clerkId === clerkId)
  }

  clientGone(connection: ConnectionId): void {
    this.#take((frame) => frame.connection === connection)
  }

  #take(matches: (frame: HeldFrame) => boolean): HeldFrame[] {
    if (!this.#frames.some(matches)) return []
    const taken = this.#frames.filter(matches)
    this.#frames = this.#frames.filter((frame) => !matches(frame))
    for (const { message } of taken) this.#bytes -= sizeOf(message)
    return taken
  }
}

function sizeOf(message: RequestsMessage): number {
  return message.ops.end - message.ops.start
}
