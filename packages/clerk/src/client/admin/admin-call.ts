// One call of an operator's client: its time, its signal, what was sent, and how it fails.
import { asKnownBy, CoppiceError, positiveDuration, whenAborted } from '@coppice/protocol'
import type {
  AbortSignalLike,
  ClientLink,
  ClientToConfig,
  ClientToReplica,
  Clock,
  ConfigToClient,
  Dialer,
  Duration,
  Epoch,
  ErrorCode,
  Millis,
  Outcome,
  ReplicaToClient,
} from '@coppice/protocol'
import { isSignal, refusedCall } from '../calls/failures.js'
import { lastingRefusal } from '../routing/refusal.js'

/** Of any one call of an operator's client. */
export interface AdminCallOptions {
  /**
   * Aborting it ends the call at once with an AbortError; a change that was sent may still happen.
   */
  readonly signal?: AbortSignalLike | undefined
  /**
   * Covers the whole call, all its questions included. A number is milliseconds; default: the
   * client's.
   */
  readonly timeout?: Duration | undefined
}

/** What a call needs of its client. */
export interface AdminCallHost {
  readonly clock: Clock
  /** Timeout of calls that name none, ms. */
  readonly timeoutMs: number
  readonly closed: () => boolean
  /** Newest epoch that the client was told of. */
  readonly epoch: () => Epoch | undefined
}

/** Why a server gave no answer. */
export interface Silence {
  readonly said: string
  /** It will not answer this client, ever. */
  readonly refused: ErrorCode | undefined
  /** It has judged the client's token: so would any other server. */
  readonly denied?: true
  /** The server has no room for another client now. */
  readonly overloaded?: boolean
  /** It was reached, and owed the answer when the time was up. */
  readonly owed: boolean
}

type AnswerOf<A> = Extract<A, { requestId: number }>

export class AdminCall {
  readonly #host: AdminCallHost
  readonly #signal: AbortSignalLike | undefined
  readonly #deadline: Millis
  /** Questions that went out on an open link. */
  #attempts = 0
  /** Those of them that ask for a change. */
  #changes = 0
  /** The deadline's timer has run, which may be early by the clock. */
  #late = false
  /** Ends what this call waits for. */
  #wake: () => void = () => undefined
  readonly #stopListening: () => void

  /**
   * Throws INVALID_ARGUMENT, and CLOSED, ABORTED or TIMEOUT when it is over before it began.
   */
  constructor(host: AdminCallHost, options: AdminCallOptions) {
    const epoch = host.epoch()
    if (typeof options !== 'object' || Array.isArray(options))
      throw refusedCall('INVALID_ARGUMENT', 'options must be an object with a signal or a timeout', epoch)
    const { signal, timeout, ...others } = options
    const [unknown] = Object.keys(others)
    if (unknown !== undefined)
      throw refusedCall('INVALID_ARGUMENT', `unknown option "${unknown}"; the options are signal and timeout`, epoch)
    if (host.closed()) throw refusedCall('CLOSED', 'the client is closed', epoch)
    // A call whose signal cannot be heard could not be ended by it.
    if (signal !== undefined && !isSignal(signal))
      throw refusedCall('INVALID_ARGUMENT', 'signal must be an AbortSignal', epoch)
    if (signal?.aborted === true) throw refusedCall('ABORTED', 'aborted before it began', epoch, signal.reason)
    this.#host = host
    this.#signal = signal
    this.#deadline = host.clock.now() + timeoutMsOf(timeout, host)
    this.#stopListening = whenAborted(signal, () => this.#wake())
  }

  /** Until its deadline, ms; may be negative. */
  get leftMs(): Millis {
    return this.#deadline - this.#host.clock.now()
  }

  /** Nobody waits for it any more. */
  get abandoned(): boolean {
    return this.#host.closed() || this.#signal?.aborted === true
  }

  /** That, or its time is up. */
  get over(): boolean {
    return this.abandoned || this.#late || this.leftMs <= 0
  }

  /** Nothing of it stays: no listener, and whatever it waits for ends. */
  end(): void {
    this.#stopListening()
    this.#wake()
  }

  /**
   * One question on a link of its own: operators ask rarely, and a fresh link tells at once whether
   * the server is there.
   */
  ask<Q extends ClientToConfig | ClientToReplica, A extends ConfigToClient | ReplicaToClient>(
    dialer: Dialer<Q, A>,
    address: string,
    question: Q & { readonly requestId: number },
    patienceMs: number,
    id?: string,
  ): Promise<AnswerOf<A> | Silence> {
    return new Promise((resolve) => {
      const link: ClientLink<Q, A> = dialer.dial(address, id)
      const settle = (answer: AnswerOf<A> | Silence): void => {
        this.#wake = () => undefined
        cancel()
        resolve(answer)
        link.close()
      }
      const giveUp = (): void =>
        settle({ said: link.open ? 'connected, no answer' : 'no answer', refused: undefined, owed: link.open })
      const cancel = this.#after(patienceMs, giveUp)
      this.#wake = giveUp
      link.onOpen = () => {
        if (asKnownBy(question, link.version) === undefined) return settle(TOO_OLD)
        this.#attempts++
        if (isChange(question)) this.#changes++
      }
      link.onMessage = (message) => {
        if (!('requestId' in message) || message.requestId !== question.requestId) return
        if (message.kind !== 'denied') return settle(message as AnswerOf<A>)
        settle({ said: message.message, refused: 'UNAUTHORIZED', denied: true, owed: false })
      }
      link.onClose = (reason, refusal) =>
        settle({ said: reason, refused: lastingRefusal(refusal), overloaded: refusal === 'OVERLOADED', owed: false })
      link.send(question)
    })
  }

  /** Waits so long, or until the call is over. */
  pause(ms: number): Promise<void> {
    if (this.over) return Promise.resolve()
    return new Promise((resolve) => {
      const settle = (): void => {
        this.#wake = () => undefined
        cancel()
        resolve()
      }
      const cancel = this.#after(ms, settle)
      this.#wake = settle
    })
  }

  /** Runs `then` after so long, or at the deadline. */
  #after(ms: Millis, then: () => void): () => void {
    const { leftMs } = this
    return this.#host.clock.after(Math.max(0, Math.min(ms, leftMs)), () => {
      this.#late = ms >= leftMs
      then()
    })
  }

  /**
   * How it ends without an answer. `words`: what the servers said last; `silences`: why each of
   * them gave no answer.
   */
  failure(words: string, silences: readonly Silence[]): CoppiceError {
    if (this.#signal?.aborted === true)
      return this.#error('ABORTED', 'the call was aborted', false, this.#signal.reason)
    if (this.#host.closed()) return this.#error('CLOSED', 'the client was closed', false)
    const denied = silences.find((silence) => silence.denied === true)
    if (denied !== undefined) {
      // What was asked for once, and refused, did not happen.
      if (this.#changes === 1) this.#changes = 0
      return this.#error('UNAUTHORIZED', denied.said, false)
    }
    const refused = silences.find((silence) => silence.refused !== undefined)?.refused
    const code = refused ?? (silences.some(({ owed }) => owed) ? 'TIMEOUT' : 'UNAVAILABLE')
    const full = silences.find(({ overloaded }) => overloaded === true)
    return this.#error(code, `no answer: ${words}`, refused === undefined, full && refusedCall('OVERLOADED', full.said))
  }

  // Retryable only if it certainly had no effect, as the errors of any call. A change can always be
  // asked for again under its adminId.
  #error(code: ErrorCode, message: string, passing: boolean, cause?: unknown): CoppiceError {
    const outcome: Outcome = this.#changes === 0 ? 'not-applied' : 'unknown'
    const retryable = passing && outcome === 'not-applied'
    const details = { code, outcome, retryable, attempts: this.#attempts, epoch: this.#host.epoch(), cause }
    return new CoppiceError(message, details)
  }
}

const TOO_OLD: Silence = {
  said: 'runs an older version that does not support this request: upgrade it first',
  refused: 'PROTOCOL_VERSION',
  owed: false,
}

function isChange(question: ClientToConfig | ClientToReplica): boolean {
  const { kind } = question
  return kind === 'admin' || kind === 'changeConfigServers' || (kind === 'tokens' && question.change !== null)
}

function timeoutMsOf(timeout: Duration | undefined, host: AdminCallHost): Millis {
  if (timeout === undefined) return host.timeoutMs
  const epoch = host.epoch()
  if (timeout === 0) {
    const details = { code: 'TIMEOUT', outcome: 'not-applied', retryable: true, epoch } as const
    throw new CoppiceError('the timeout has expired', details)
  }
  const ms = positiveDuration(timeout)
  if (ms !== undefined) return ms
  const words = `timeout: ${JSON.stringify(timeout)} is not a valid duration (use milliseconds, or '10s', '5m')`
  throw refusedCall('INVALID_ARGUMENT', words, epoch)
}
