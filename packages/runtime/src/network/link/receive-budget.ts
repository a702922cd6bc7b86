// Bounds the memory of the large messages that clients are still sending to this process. A message reserves its size
// with its first fragment. If there is no space, its connection is not read from until there is.
import { announcedBytes, MAX_MESSAGE_BYTES } from '@coppice/protocol'
import { monotonicMs } from '../../process/time/timers.ts'
import { atEndOfTurn } from '../../process/time/turn.ts'

/** While others wait for space, a sender that falls below this rate after GRACE_MS is disconnected. */
const MIN_BYTES_PER_MS = 256
const GRACE_MS = 2_000

export class ReceiveBudget {
  /** In the order of arrival. */
  readonly waiting = new Set<Uploads>()
  freeBytes: number

  /** `bytes` must be enough for the largest message. */
  constructor(bytes: number) {
    this.freeBytes = bytes
  }

  give(bytes: number): void {
    this.freeBytes += bytes
    for (const uploads of this.waiting) if (!uploads.tryResume()) return
  }
}

/** The budget of all clients that have shown a valid token, or need none. */
const verifiedUploads = new ReceiveBudget(4 * MAX_MESSAGE_BYTES)
/** The budget of all other clients, which is separate, so that they cannot make verified clients wait. */
const unverifiedUploads = new ReceiveBudget(MAX_MESSAGE_BYTES)

export interface UploadPorts {
  /** Stops or resumes reading from the connection. */
  setBlocked(isBlocked: boolean): void
  /** Receives a frame that had to wait. */
  replay(frame: Uint8Array): void
  close(reason: string): void
}

/** Servers pass this to their links, so that a client's bundle needs nothing of this file. */
export const newUploads = (ports: UploadPorts): Uploads => new Uploads(unverifiedUploads, ports)

/** The reservations of one connection. */
export class Uploads {
  readonly #ports: UploadPorts
  /** The budget for the next reservation. */
  #budget: ReceiveBudget
  /** The budget that `#reservedBytes` were taken from. */
  #lender: ReceiveBudget
  #reservedBytes = 0
  #reservedAt = 0
  #receivedBytes = 0
  /** A first fragment that waits for space, and the frames that were read after it. */
  #held: Uint8Array[] = []
  /** Whether space has been reserved for the first of the held frames. */
  #isGranted = false

  constructor(budget: ReceiveBudget, ports: UploadPorts) {
    this.#budget = this.#lender = budget
    this.#ports = ports
  }

  /** Changes the budget for messages that have no reservation yet. */
  onVerified(): void {
    const budget = verifiedUploads
    const before = this.#budget
    this.#budget = budget
    if (!before.waiting.delete(this)) return
    budget.waiting.add(this)
    for (const each of [before, budget]) each.give(0)
  }

  /** Whether the frame may be handled now. If not, it will be replayed, or the connection was closed. */
  accept(frame: Uint8Array): boolean {
    if (this.#held.length > 0) return this.#hold(frame)
    this.#receivedBytes += frame.length
    const bytes = sizeOf(frame)
    if (bytes === 0) return true
    if (this.#isGranted) {
      this.#isGranted = false
      return true
    }
    const budget = this.#reservedBytes > 0 ? this.#lender : this.#budget
    if (budget.waiting.size === 0 && this.#reserve(budget, bytes)) return true
    // No client interleaves large messages. Waiting for space while holding some could deadlock.
    if (this.#reservedBytes > 0) {
      this.#ports.close('the server has no memory for a second large message of this connection')
      return false
    }
    budget.waiting.add(this)
    this.#ports.setBlocked(true)
    return this.#hold(frame)
  }

  /** Called when a message of this size is complete. */
  release(bytes: number): void {
    this.#reservedBytes -= bytes
    this.#lender.give(bytes)
  }

  /** Reserves space for the waiting message, and returns whether there was enough. */
  tryResume(): boolean {
    if (!this.#reserve(this.#budget, sizeOf(this.#held[0]!))) return false
    this.#budget.waiting.delete(this)
    this.#isGranted = true
    atEndOfTurn(() => {
      this.#ports.setBlocked(false)
      for (const frame of this.#held.splice(0)) this.#ports.replay(frame)
    })
    return true
  }

  /** Disconnects a sender that keeps others waiting. Call this regularly. */
  check(now: number): void {
    if (this.#reservedBytes === 0 || this.#lender.waiting.size === 0) return
    if (this.#receivedBytes < (now - this.#reservedAt - GRACE_MS) * MIN_BYTES_PER_MS)
      this.#ports.close('a large message arrives too slowly, and other clients are waiting for its memory')
  }

  end(): void {
    this.#held = []
    this.#ports.setBlocked(false)
    if (this.#budget.waiting.delete(this)) this.#budget.give(0)
    this.release(this.#reservedBytes)
  }

  #reserve(budget: ReceiveBudget, bytes: number): boolean {
    if (bytes > budget.freeBytes) return false
    budget.freeBytes -= bytes
    if (this.#reservedBytes === 0) {
      this.#lender = budget
      this.#reservedAt = monotonicMs()
      this.#receivedBytes = 0
    }
    this.#reservedBytes += bytes
    return true
  }

  #hold(frame: Uint8Array): false {
    this.#held.push(frame.slice())
    return false
  }
}

/** A message above the limit needs no reservation, because reassembly rejects it. */
function sizeOf(frame: Uint8Array): number {
  const bytes = announcedBytes(frame)
  return bytes > MAX_MESSAGE_BYTES ? 0 : bytes
}
