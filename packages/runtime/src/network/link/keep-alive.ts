// Decides when one end of a link sends a ping, and when it gives the other end up. Servers ping each other every second.
// A fleet has thousands of clients, so their links are quiet: a server is heard more often only by a client that
// watches there or has just sent something.

/** An end that must be heard promptly pings after PING_MS without a sent frame. */
const PING_MS = 1_000
/** The interval of a quiet link. Proxies close idle connections after 30 to 60 s. */
const QUIET_PING_MS = 10_000
/** An end is given up after this many of its intervals. */
const INTERVALS_TO_TIMEOUT = 3
/** A server pings its watchers a second later for each this many of them, up to MAX_WATCH_PING_MS. */
const WATCHERS_PER_SECOND = 64
const MAX_WATCH_PING_MS = 5_000

/** The links on which a server of this process has been asked for a watch. */
let watchers = 0

export class KeepAlive {
  /** Which end of a quiet link this is. Undefined during the handshake, and between servers. */
  end: 'client' | 'server' | undefined
  /** The server's interval on a link with a watch. The server announces each change. */
  watchPingMs = PING_MS
  /** Set while a handshake may take as long as the interval of a quiet link. */
  isPatient = false
  #isWatched = false
  /** A watch of locks or cache leases keeps the shortest interval, because its client must react within seconds. */
  #isUrgent = false
  /**
   * Whether the client has sent a message since the server's last frame, as this end sees it. If the two cross, the
   * client takes that frame for an answer, so it never expects more than the server sends.
   */
  #isAnswerOwed = false
  #hasReceived = false
  #hasSent = false
  /** For how long nothing has been received, nothing has been sent, and an answer has been owed, as of the last beat. */
  #silentMs = 0
  #unusedMs = 0
  #owedMs = 0

  /** Called when the client starts a watch on this link. Stream 0 has the changes of keys. */
  onWatch(stream: number): void {
    this.#isUrgent ||= stream !== 0
    if (this.#isWatched) return
    this.#isWatched = true
    // The server's silence so far was no fault.
    this.#silentMs = 0
    if (this.end === 'server') watchers++
  }

  onClosed(): void {
    if (this.#isWatched && this.end === 'server') watchers--
  }

  onReceived(isPing: boolean): void {
    this.#hasReceived = true
    if (this.end === 'client') this.#onAnswered()
    else if (this.end === 'server' && !isPing) this.#isAnswerOwed = true
  }

  onMessageSent(): void {
    this.#hasSent = true
    if (this.end === 'client') this.#isAnswerOwed = true
    else this.#onAnswered()
  }

  /** Returns true if `watchPingMs` has changed, and must be sent with this ping. */
  onPingSent(): boolean {
    this.#unusedMs = 0
    if (this.end !== 'server') return false
    this.#onAnswered()
    if (!this.#isWatched) return false
    const before = this.watchPingMs
    this.watchPingMs = Math.min(
      this.#isUrgent ? PING_MS : MAX_WATCH_PING_MS,
      PING_MS * Math.ceil(watchers / WATCHERS_PER_SECOND),
    )
    return this.watchPingMs !== before
  }

  /** `hasArrived`: bytes have arrived since the last beat, even if they complete no frame. */
  onBeat(elapsedMs: number, hasArrived: boolean): void {
    this.#silentMs = this.#hasReceived || hasArrived ? 0 : this.#silentMs + elapsedMs
    this.#unusedMs = this.#hasSent ? 0 : this.#unusedMs + elapsedMs
    if (this.#isAnswerOwed) this.#owedMs += elapsedMs
    this.#hasReceived = this.#hasSent = false
  }

  get timeoutMs(): number {
    return this.isPatient ? QUIET_PING_MS : this.#usualTimeoutMs
  }

  get #usualTimeoutMs(): number {
    const promptMs = INTERVALS_TO_TIMEOUT * PING_MS
    if (this.end === 'client' && this.#owedMs > promptMs) return promptMs
    return INTERVALS_TO_TIMEOUT * this.#intervalOf(this.end === 'client' ? 'server' : 'client')
  }

  get isDead(): boolean {
    return this.#silentMs >= this.timeoutMs
  }

  /** Whether the other end has been silent for half of its usual timeout. */
  get isOverdue(): boolean {
    return this.#silentMs >= this.#usualTimeoutMs / 2
  }

  get isPingDue(): boolean {
    if (this.end === 'server' && this.#isUrgent && this.watchPingMs > PING_MS) return true
    const intervalMs = this.#intervalOf(this.end)
    // The longest timeout of a watcher leaves room for the interval of a quiet link.
    const dueMs = intervalMs === MAX_WATCH_PING_MS ? QUIET_PING_MS : intervalMs
    return this.#unusedMs >= dueMs || (this.end === 'server' && this.#owedMs >= PING_MS)
  }

  #onAnswered(): void {
    this.#isAnswerOwed = false
    this.#owedMs = 0
  }

  #intervalOf(sender: KeepAlive['end']): number {
    if (this.end === undefined) return PING_MS
    return sender === 'server' && this.#isWatched ? this.watchPingMs : QUIET_PING_MS
  }
}
