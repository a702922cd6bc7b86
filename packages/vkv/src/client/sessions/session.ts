// A session. It ends when its process closes it, when an operator revokes it, or when its ttl passes without a
// keep-alive. The keys that are bound to the session are then deleted. The session's signal is aborted before any other
// client can see that the keys are gone.
import { CoppiceError, type AbortSignalLike, type Index, type Millis } from '@coppice/protocol'
import { type CallOptions, type ClerkLike } from '@coppice/clerk/core'
import { END_CLOSED } from '../../core/wire/changes.ts'
import { decodeDone } from '../../core/wire/replies/replies.ts'
import { encodeEndSession } from '../../core/wire/operations/session-operations.ts'
import { Budget, type Options } from '../calls/budget.ts'
import { Hold, type HoldState } from '../calls/hold.ts'
import { paramsOf, safeTtlMs } from '../calls/safe-time.ts'
import type { KvPorts } from '../ports.ts'
import { checkOptions, KNOWN } from '../calls/known-options.ts'
import type { Silence } from './silence.ts'

const ENDED = { code: 'SESSION_ENDED', outcome: 'unknown' } as const

/** The interface of the object that keeps all sessions of a connection alive. */
export interface Keeping {
  /** Stops keeping a session alive, because it has ended. */
  forget(session: Session): void
}

/** A session of this process. It is kept alive in the background, and its keys are deleted when it ends. */
export class Session {
  /** The session's id, which is the index of the log entry that opened the session. */
  readonly id: Index
  readonly ttlMs: Millis
  /** @internal Runs when the session has been closed in this process, and before the store is told. */
  beforeClose: (() => Promise<void>) | undefined
  /** @internal Present in a worker's session. */
  silence: Silence | undefined
  readonly #clerk: ClerkLike
  readonly #ports: KvPorts
  readonly #keeping: Keeping
  readonly #hold: Hold
  /** Whether a permanent error has ended the session, so that the store can no longer be notified. */
  #failed = false

  /** @internal */
  constructor(clerk: ClerkLike, ports: KvPorts, keeping: Keeping, id: Index, ttlMs: Millis, sentAt: Millis) {
    this.#clerk = clerk
    this.#ports = ports
    this.#keeping = keeping
    this.id = id
    this.ttlMs = ttlMs
    const owner = {
      late: () => this.lose('it could not be kept alive in time'),
      suspension: () => new CoppiceError(`session ${id} is suspended: it could not be kept alive in time`, ENDED),
      failed: (error: CoppiceError) => this.fail(error),
    }
    this.#hold = new Hold(clerk, ports, owner, sentAt, this.#safeMs())
  }

  /**
   * Aborted when the session is closed or lost. If the session is lost, the signal is aborted before any other client
   * can see that the session's keys are gone. Reading `aborted` checks the clock, so an expiry is seen at once. A
   * suspension aborts the signal too, and a resumed session has a new one.
   */
  get signal(): AbortSignalLike {
    return this.#hold.signal
  }

  /** Whether the session is certainly still valid, by this process's clock. */
  get valid(): boolean {
    return this.#hold.valid
  }

  /** `held`, `ended`, or with the option `suspend` also `suspended`. Reading it checks the clock. */
  get state(): HoldState {
    return this.#hold.state
  }

  /** Calls `listener` with each new state. Returns a function that ends the calls. */
  onState(listener: (state: HoldState) => void): () => void {
    return this.#hold.onState(listener)
  }

  /** @internal See `Hold.handOut`. */
  handOut(suspend: boolean | undefined): boolean {
    return this.#hold.handOut(suspend ?? this.#ports.suspend ?? false)
  }

  /** @internal See `Hold.ended`. */
  get ended(): AbortSignalLike {
    return this.#hold.ended
  }

  /** @internal */
  get suspends(): boolean {
    return this.#hold.suspends
  }

  /** @internal */
  get keepAliveTimeoutMs(): Millis {
    return this.#hold.renewalTimeoutMs(this.ttlMs)
  }

  /** The time until which the session is known to be valid, on this process's clock. */
  get validUntil(): Millis {
    return this.#hold.until - (this.#clerk.clock.doubtMs ?? 0)
  }

  /** Records a keep-alive that was sent no later than `sentAt`. */
  kept(sentAt: Millis): void {
    this.silence?.end()
    this.#hold.prolong(sentAt, this.#safeMs())
  }

  /** Ends the session in this process: its signal is aborted. */
  lose(why: string): void {
    const reason = ended(this.id, why)
    this.#hold.end(() => reason)
    this.#keeping.forget(this)
  }

  /**
   * Ends the session in this process with a permanent error, which becomes the reason of its signal.
   * @internal
   */
  fail(error: CoppiceError): void {
    this.#failed = true
    this.#hold.end(() => error)
    this.#keeping.forget(this)
  }

  /**
   * Ends the session and deletes its keys. If it is already lost, this neither waits nor fails, and if it is suspended,
   * it waits for at most a second. It fails only if the store has not answered while the session still lasts.
   */
  async close(options?: Options): Promise<void> {
    checkOptions(options, KNOWN.call, 'close')
    const budget = new Budget(this.#clerk, this.#ports, options)
    if (this.#failed) return
    const end = (): void => this.lose('it was closed')
    await this.#hold.giveUp(end, budget, `session ${this.id}`, async (call) => {
      if (this.beforeClose !== undefined) await this.beforeClose()
      return endSession(this.#clerk, this.id, END_CLOSED, call)
    })
  }

  /** Like `close`, but never fails: a session that could not be closed expires. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close().catch(() => undefined)
  }

  #safeMs(): Millis {
    return safeTtlMs(this.ttlMs, paramsOf(this.#clerk))
  }
}

/** Returns whether the session existed. */
export async function endSession(clerk: ClerkLike, id: Index, why: number, options: CallOptions): Promise<boolean> {
  return decodeDone(await clerk.submit(encodeEndSession(id, why), options))
}

function ended(id: Index, why: string): CoppiceError {
  return new CoppiceError(`session ${id} has ended: ${why}`, ENDED)
}
