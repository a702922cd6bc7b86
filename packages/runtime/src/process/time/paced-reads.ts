// Limits the time that one event loop turn spends on clients' input, so that a burst cannot delay heartbeats, timers or
// other servers' messages. Input that is left over waits, and its connections take turns. A connection with much
// waiting input is not read from, so TCP makes its client wait.
import { noteQueue, noteWait } from './backlog.ts'
import { monotonicMs, setImmediate } from './timers.ts'
import { atEndOfTurn } from './turn.ts'

/** A turn spends about this many ms on new input, and the same on waiting input. A frame is never interrupted. */
const PHASE_MS = 6
/** New connections get as many ms as all other work has taken since their last phase, within these bounds. */
const ACCEPT_MS = { least: 12, most: 100 }
/** The share of one waiting connection before the next one is served, in ms. */
const SLICE_MS = 0.5
/** Pausing a socket costs two system calls, which is not worthwhile for less input. */
const PAUSE_FROM_BYTES = 4 * 1024
/** Beyond this much waiting input in the process, new input is handled at once, because memory matters more. */
const MAX_WAITING_BYTES = 64 * 1024 * 1024
/** The streams that are written in a turn. Events get less while connections, input or replies are waiting. */
const PER_TURN = { replies: 128, events: 64, yieldingEvents: 8 }

/** Handles input, and asks `mayGoOn` between two frames. Returns the number of trailing bytes that it has left. */
export type Consume = (bytes: Uint8Array, mayGoOn: () => boolean) => number

interface Pausable {
  pause(): unknown
  resume(): unknown
  prependListener(event: 'end' | 'close', listener: () => void): unknown
}

/** The connections with waiting input, in the order in which they are served, and since when each has waited. */
const waiting = new Map<PacedReads, number>()
let waitingBytes = 0
let isServingDue = false
/** The end of the current phase or slice; 0 if this turn has had no input yet. */
let endsAt = 0
/** The end of the time for new connections; 0 outside that time. */
let acceptsUntil = 0
let acceptsEndedAt = 0
let hasAccepted = false
/** The time from which every turn has brought a connection; 0 if the last one has not. */
let acceptingSince = 0
/** The senders of watch events that wait for a turn, and the number that this turn has run. */
const senders: (() => void)[] = []
let sendersInTurn = 0
/** The same for the replies to renewals. */
const replies: (() => void)[] = []
let repliesInTurn = 0

const endPhase = (): void => void (endsAt = 0)

/**
 * Called for each accepted connection. Node accepts only one in a turn, so a busy server would need a minute for a fleet
 * that reconnects. The next turns therefore handle no client's input, for as long as they bring connections. Returns for
 * how many ms they have done so.
 */
export function onAccepted(): number {
  hasAccepted = true
  const now = monotonicMs()
  const othersMs = acceptingSince === 0 ? 0 : now - acceptsEndedAt
  acceptsUntil ||= now + Math.min(Math.max(othersMs, ACCEPT_MS.least), ACCEPT_MS.most)
  serveSoon()
  return acceptingSince === 0 ? 0 : now - acceptingSince
}

/**
 * Calls `send` when new connections and waiting input have had their share of the turn. Events for thousands of streams
 * thus do not delay renewals, and a stream that waits sends several events in one write.
 */
export function afterInput(send: () => void): void {
  serveSoon()
  if (senders.length > 0 || acceptsUntil !== 0 || sendersInTurn++ >= PER_TURN.events) senders.push(send)
  else send()
}

/**
 * Returns a promise if the reply to a renewal must wait for a later turn. The first commit after a stall completes those
 * of a whole fleet, and a server that wrote them all at once would be silent for long enough to cause another failover.
 */
export function turnToReply(): Promise<void> | undefined {
  serveSoon()
  if (replies.length === 0 && repliesInTurn++ < PER_TURN.replies) return undefined
  return new Promise((resume) => replies.push(resume))
}

function hasTime(): boolean {
  if (acceptsUntil !== 0) return false
  if (endsAt !== 0) return monotonicMs() < endsAt
  endsAt = monotonicMs() + PHASE_MS
  atEndOfTurn(endPhase)
  return true
}

function enqueue(reads: PacedReads): void {
  if (!waiting.has(reads)) waiting.set(reads, monotonicMs())
  serveSoon()
}

function serveSoon(): void {
  if (isServingDue) return
  isServingDue = true
  setImmediate(serveWaiting)
}

function serveWaiting(): void {
  isServingDue = false
  const isAccepting = hasAccepted && monotonicMs() < acceptsUntil
  acceptingSince = hasAccepted ? acceptingSince || monotonicMs() : 0
  if (hasAccepted) {
    noteQueue(acceptingSince)
    serveSoon()
  }
  hasAccepted = false
  if (isAccepting) return
  // The waiting input also gets the share of the new input that was held back.
  const phaseEndsAt = monotonicMs() + (acceptsUntil === 0 ? 1 : 2) * PHASE_MS
  acceptsUntil = 0
  acceptsEndedAt = monotonicMs()
  // A connection that still has input is added again, so this loop comes back to it.
  for (const [reads, since] of waiting) {
    const now = monotonicMs()
    if (now >= phaseEndsAt) break
    noteWait(since)
    waiting.delete(reads)
    endsAt = now + SLICE_MS
    reads.serve()
  }
  endPhase()
  sendersInTurn = repliesInTurn = 0
  for (const resume of replies.splice(0, PER_TURN.replies)) resume()
  const isBehind = acceptingSince !== 0 || waiting.size > PER_TURN.events || replies.length > 0
  for (const send of senders.splice(0, isBehind ? PER_TURN.yieldingEvents : PER_TURN.events)) send()
  if (waiting.size + replies.length + senders.length > 0) serveSoon()
}

/** The input of one connection. */
export class PacedReads {
  /** True for a connection whose input never waits for time, such as another server's. */
  isExempt = false
  readonly #socket: Pausable
  readonly #consume: Consume
  /** Invariant: if this is not empty, the connection is blocked or in `waiting`. */
  #held: Uint8Array[] = []
  #heldBytes = 0
  #isBlocked = false
  #isPaused = false

  constructor(socket: Pausable, consume: Consume) {
    this.#socket = socket
    this.#consume = consume
    // The last requests of a client count, even if it does not wait for their replies.
    socket.prependListener('end', () => this.#consumeHeld(() => !this.#isBlocked))
    socket.prependListener('close', () => {
      this.#held = []
      this.#count(-this.#heldBytes)
    })
  }

  /** Whether input waits here, so that silence is not the other end's fault. */
  get isBehind(): boolean {
    return this.#isBlocked || this.#held.length > 0
  }

  /** Takes the bytes of one socket read, which the caller may overwrite afterwards. */
  push(bytes: Uint8Array): void {
    const left = this.#held.length === 0 && this.#mayGoOn() ? this.#consume(bytes, this.#mayGoOn) : bytes.length
    if (left === 0) return
    this.#held.push(new Uint8Array(bytes.subarray(bytes.length - left)))
    this.#count(left)
    if (!this.#isBlocked) enqueue(this)
    if (this.#heldBytes >= PAUSE_FROM_BYTES) this.#pause()
  }

  /** Stops handling input after the current frame, or goes on with it. */
  setBlocked(isBlocked: boolean): void {
    this.#isBlocked = isBlocked
    if (isBlocked) this.#pause()
    else if (this.#isPaused) enqueue(this)
  }

  /** Handles at least one frame of the waiting input, unless the connection is blocked. */
  serve(): void {
    this.#consumeHeld(this.#mayGoOn)
    if (this.#isBlocked) return
    if (this.#held.length > 0) return enqueue(this)
    if (this.#isPaused) this.#socket.resume()
    this.#isPaused = false
  }

  readonly #mayGoOn = (): boolean =>
    !this.#isBlocked && (this.isExempt || hasTime() || (waitingBytes > MAX_WAITING_BYTES && this.#held.length === 0))

  #consumeHeld(mayGoOn: () => boolean): void {
    for (let go = !this.#isBlocked; go && this.#held.length > 0; go = mayGoOn()) {
      const bytes = this.#held[0]!
      const left = this.#consume(bytes, mayGoOn)
      this.#count(left - bytes.length)
      if (left === 0) this.#held.shift()
      else this.#held[0] = bytes.subarray(bytes.length - left)
    }
  }

  #pause(): void {
    this.#isPaused = true
    this.#socket.pause()
  }

  #count(bytes: number): void {
    this.#heldBytes += bytes
    waitingBytes += bytes
  }
}
