// Limits TLS handshakes, each of which takes milliseconds of processor time. Hundreds of concurrent handshakes would
// all finish late, after their connections have been given up.
import { monotonicMs, setImmediate } from '../time/timers.js'

/** The handshakes that this process makes with one server at a time. */
const MAX_DIALING = 8
/** The handshakes that a server begins in one event loop turn. */
const ACCEPTED_PER_TURN = 4
/** The queue for an address has stalled if no handshake has succeeded for this many ms. */
const STALLED_MS = 1_000

interface Dialing {
  running: number
  succeededAt: number
  readonly waiting: (() => void)[]
}

const dialingByAddress = new Map<string, Dialing>()

/** The place of one connection in the queue of this process's handshakes with an address. */
export class HandshakeSlot {
  /** The queue, and after this connection's handshake only the time of that. */
  #progress: Pick<Dialing, 'succeededAt'> = { succeededAt: -Infinity }

  /** Whether this connection's handshake, or one ahead of it, has just succeeded. The server is then not silent. */
  get isAdvancing(): boolean {
    return monotonicMs() - this.#progress.succeededAt < STALLED_MS
  }

  /** Runs `shakeHands` once few enough handshakes with this address are running. */
  async run<T>(address: string, shakeHands: () => Promise<T>): Promise<T> {
    const dialing = dialingByAddress.get(address) ?? { running: 0, succeededAt: -Infinity, waiting: [] }
    dialingByAddress.set(address, dialing)
    this.#progress = dialing
    if (dialing.running < MAX_DIALING) dialing.running++
    else await new Promise<void>((resolve) => dialing.waiting.push(resolve))
    try {
      const result = await shakeHands()
      dialing.succeededAt = monotonicMs()
      this.#progress = { succeededAt: dialing.succeededAt }
      return result
    } finally {
      const next = dialing.waiting.shift()
      if (next !== undefined) next()
      else if (--dialing.running === 0) dialingByAddress.delete(address)
    }
  }
}

const accepted: (() => void)[] = []
let begunInTurn = 0

/** Calls `begin` now, or in a later turn if this one has had its share of handshakes. */
export function paceHandshake(begin: () => void): void {
  if (begunInTurn === ACCEPTED_PER_TURN) return void accepted.push(begin)
  if (begunInTurn++ === 0) setImmediate(nextTurn)
  begin()
}

function nextTurn(): void {
  begunInTurn = 0
  for (const begin of accepted.splice(0, ACCEPTED_PER_TURN)) paceHandshake(begin)
}
