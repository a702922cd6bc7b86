// This file implements one call of the admin client. It tracks the call's deadline, abort signal and sent requests, and
// builds the call's error.
import {
  asKnownOnClientLink,
  CoppiceError,
  Deadline,
  plainDuration,
  positiveDuration,
  shownDuration,
  whenAborted,
} from '@coppice/protocol'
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
import { isSignal, refusedCall } from '../calls/failures.ts'
import { lastingRefusal } from '../routing/refusal.ts'

/** Options of one call of the admin client. */
export interface AdminCallOptions {
  /**
   * Aborting this signal ends the call immediately with an AbortError. A change that was already sent may still take
   * effect.
   */
  readonly signal?: AbortSignalLike | undefined
  /**
   * The timeout of the whole call, including all its requests. A number is milliseconds. Default: the client's timeout.
   */
  readonly timeout?: Duration | undefined
}

/** The parts of the admin client that a call uses. */
export interface AdminCallHost {
  readonly clock: Clock
  /** The default timeout of a call, in ms. */
  readonly timeoutMs: number
  readonly closed: () => boolean
  /** The newest epoch that the client has seen. */
  readonly epoch: () => Epoch | undefined
}

/** Why a server gave no answer. */
export interface Silence {
  readonly description: string
  /** Set if the server rejects this client permanently. */
  readonly refused: ErrorCode | undefined
  /** True if the server has rejected the client's token. Every other server would reject the token too. */
  readonly denied?: true
  /** The server has reached its limit of clients. */
  readonly overloaded?: boolean
  /** The server was reached, but had not replied when the timeout expired. */
  readonly owed: boolean
}

type AnswerOf<A> = Extract<A, { requestId: number }>

export class AdminCall {
  readonly #host: AdminCallHost
  readonly #signal: AbortSignalLike | undefined
  readonly #deadline: Deadline
  /** The number of requests that were sent on an open link. */
  #attempts = 0
  /** The number of sent requests that ask for a change. */
  #changes = 0
  /** Each of these interrupts one wait of this call. */
  readonly #waits = new Set<() => void>()
  readonly #stopListening: () => void

  /** Throws INVALID_ARGUMENT for invalid options, and CLOSED, ABORTED or TIMEOUT if the call cannot start. */
  constructor(host: AdminCallHost, options: AdminCallOptions) {
    const epoch = host.epoch()
    if (typeof options !== 'object' || Array.isArray(options))
      throw refusedCall('INVALID_ARGUMENT', 'options must be an object with a signal or a timeout', epoch)
    const { signal, timeout, ...others } = options
    const [unknown] = Object.keys(others)
    if (unknown !== undefined)
      throw refusedCall('INVALID_ARGUMENT', `unknown option "${unknown}"; the options are signal and timeout`, epoch)
    if (host.closed()) throw refusedCall('CLOSED', 'the client is closed', epoch)
    // Reject a signal that has no `addEventListener` method, because such a signal could never abort the call.
    if (signal !== undefined && !isSignal(signal))
      throw refusedCall('INVALID_ARGUMENT', 'signal must be an AbortSignal', epoch)
    if (signal?.aborted === true)
      throw refusedCall('ABORTED', 'the call was aborted before it was sent', epoch, signal.reason)
    this.#host = host
    this.#signal = signal
    this.#deadline = new Deadline(host.clock, timeoutMsOf(timeout, host))
    this.#stopListening = whenAborted(signal, () => this.#wake())
  }

  /** The call was aborted or its client was closed. */
  get abandoned(): boolean {
    return this.#host.closed() || this.#signal?.aborted === true
  }

  /** The call was abandoned or has timed out. */
  get over(): boolean {
    return this.abandoned || this.#deadline.hasPassed
  }

  /** Removes the abort listener and interrupts all waits. */
  end(): void {
    this.#stopListening()
    this.#wake()
  }

  #wake(): void {
    for (const interrupt of this.#waits) interrupt()
  }

  /**
   * Sends one request on a new link. Admin requests are rare, and a new link shows at once whether the server is up.
   */
  ask<Q extends ClientToConfig | ClientToReplica, A extends ConfigToClient | ReplicaToClient>(
    dialer: Dialer<Q, A>,
    address: string,
    question: Q & { readonly requestId: number },
    waitMs: number,
    id?: string,
  ): Promise<AnswerOf<A> | Silence> {
    return new Promise((resolve) => {
      const link: ClientLink<Q, A> = dialer.dial(address, id)
      const settle = (answer: AnswerOf<A> | Silence): void => {
        this.#waits.delete(giveUp)
        cancel()
        resolve(answer)
        link.close()
      }
      const giveUp = (): void =>
        settle({
          description: link.open ? 'connected, but no answer' : 'no answer',
          refused: undefined,
          owed: link.open,
        })
      const cancel = this.#deadline.after(waitMs, giveUp)
      this.#waits.add(giveUp)
      link.onOpen = () => {
        if (asKnownOnClientLink(question, link.version) === undefined) return settle(TOO_OLD)
        this.#attempts++
        if (isChange(question)) this.#changes++
      }
      link.onMessage = (message) => {
        if (!('requestId' in message) || message.requestId !== question.requestId) return
        if (message.kind !== 'denied') return settle(message as AnswerOf<A>)
        settle({ description: message.message, refused: 'UNAUTHORIZED', denied: true, owed: false })
      }
      link.onClose = (reason, refusal) =>
        settle({
          description: reason,
          refused: lastingRefusal(refusal),
          overloaded: refusal === 'OVERLOADED',
          owed: false,
        })
      link.send(question)
    })
  }

  /** Waits for `ms`, or until the call ends. */
  pause(ms: number): Promise<void> {
    if (this.over) return Promise.resolve()
    return new Promise((resolve) => {
      const settle = (): void => {
        this.#waits.delete(settle)
        cancel()
        resolve()
      }
      const cancel = this.#deadline.after(ms, settle)
      this.#waits.add(settle)
    })
  }

  /**
   * Creates the error of a call that got no answer. `message` describes the servers' last responses, and `silences` holds
   * the reason for each server.
   */
  failure(message: string, silences: readonly Silence[]): CoppiceError {
    if (this.#signal?.aborted === true)
      return this.#error('ABORTED', 'the call was aborted', false, this.#signal.reason)
    if (this.#host.closed()) return this.#error('CLOSED', 'the client was closed', false)
    const denied = silences.find((silence) => silence.denied === true)
    if (denied !== undefined) {
      // A change that was sent only once and was rejected has not been applied.
      if (this.#changes === 1) this.#changes = 0
      return this.#error('UNAUTHORIZED', denied.description, false)
    }
    const refused = silences.find((silence) => silence.refused !== undefined)?.refused
    const code = refused ?? (silences.some(({ owed }) => owed) ? 'TIMEOUT' : 'UNAVAILABLE')
    const full = silences.find(({ overloaded }) => overloaded === true)
    return this.#error(
      code,
      `no answer: ${message}`,
      refused === undefined,
      full && refusedCall('OVERLOADED', full.description),
    )
  }

  // Creates the call's error. The error is marked as retryable only if the call certainly had no effect. Even without
  // that mark, the caller can safely retry a change under the same adminId (the id by which servers deduplicate
  // changes).
  #error(code: ErrorCode, message: string, passing: boolean, cause?: unknown): CoppiceError {
    const outcome: Outcome = this.#changes === 0 ? 'not-applied' : 'unknown'
    const retryable = passing && outcome === 'not-applied'
    const details = { code, outcome, retryable, attempts: this.#attempts, epoch: this.#host.epoch(), cause }
    return new CoppiceError(message, details)
  }
}

const TOO_OLD: Silence = {
  description: 'runs an older version that does not support this request: upgrade it first',
  refused: 'PROTOCOL_VERSION',
  owed: false,
}

function isChange(question: ClientToConfig | ClientToReplica): boolean {
  const { kind } = question
  return (
    kind === 'admin' ||
    kind === 'changeConfigServers' ||
    (kind === 'tokens' && (question.users ?? question.change) !== null)
  )
}

function timeoutMsOf(timeout: Duration | undefined, host: AdminCallHost): Millis {
  if (timeout === undefined) return host.timeoutMs
  const epoch = host.epoch()
  if (plainDuration(timeout) === 0) {
    const details = { code: 'TIMEOUT', outcome: 'not-applied', retryable: true, epoch } as const
    throw new CoppiceError('the timeout has expired', details)
  }
  const ms = positiveDuration(timeout)
  if (ms !== undefined) return ms
  const message = `timeout: ${shownDuration(timeout)} is not a valid duration (use milliseconds, or '10s', '5m')`
  throw refusedCall('INVALID_ARGUMENT', message, epoch)
}
