// Limits TLS handshakes, each of which takes milliseconds of processor time. Hundreds of concurrent handshakes would
// all finish late, after their connections have been given up.
import { noteWait } from '../../process/time/backlog.ts'
import { monotonicMs, setImmediate } from '../../process/time/timers.ts'

/** The handshakes that this process makes with one server at a time. */
const MAX_DIALING = 8
/** The handshakes that a server begins in one event loop turn. */
const ACCEPTED_PER_TURN = 4

interface Dialing {
  running: number
  successes: number
  readonly waiting: (() => void)[]
}

const dialingByAddress = new Map<string, Dialing>()

/** The place of one connection in the queue of this process's handshakes with an address. */
export class HandshakeSlot {
  /** The queue while this connection waits in it, and afterwards a copy of its count. */
  #counted: Pick<Dialing, 'successes'> | undefined

  /** Grows when this connection's handshake or one ahead of it succeeds. Undefined if the connection has not had to wait. */
  get progress(): number | undefined {
    return this.#counted?.successes
  }

  /** Runs `shakeHands` once few enough handshakes with this address are running. */
  async run<T>(address: string, shakeHands: () => Promise<T>): Promise<T> {
    const dialing = dialingByAddress.get(address) ?? { running: 0, successes: 0, waiting: [] }
    dialingByAddress.set(address, dialing)
    if (dialing.running < MAX_DIALING) dialing.running++
    else {
      this.#counted = dialing
      await new Promise<void>((resolve) => dialing.waiting.push(resolve))
      this.#counted = { successes: dialing.successes }
    }
    try {
      const result = await shakeHands()
      dialing.successes++
      if (this.#counted !== undefined) this.#counted.successes++
      return result
    } finally {
      const next = dialing.waiting.shift()
      if (next !== undefined) next()
      else if (--dialing.running === 0) dialingByAddress.delete(address)
    }
  }
}

const accepted: (readonly [begin: () => void, since: number])[] = []
let begunInTurn = 0

/** Calls `begin` now, or in a later turn if this one has had its share of handshakes. */
export function paceHandshake(begin: () => void, since = monotonicMs()): void {
  if (begunInTurn === ACCEPTED_PER_TURN) return void accepted.push([begin, since])
  noteWait(since)
  if (begunInTurn++ === 0) setImmediate(nextTurn)
  begin()
}

function nextTurn(): void {
  begunInTurn = 0
  for (const waiting of accepted.splice(0, ACCEPTED_PER_TURN)) paceHandshake(...waiting)
}
