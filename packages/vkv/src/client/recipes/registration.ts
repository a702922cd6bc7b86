// Keeps a key in the store while this process lives, for service discovery. The key is bound to a session, and is
// written again whenever the session is lost or the key disappears. The session is sticky, so that an ordinary write
// of the key does not make it permanent.
import { CoppiceError, copyOf, isPermanent, type Duration, type Index } from '@coppice/protocol'
import { observed, drainOf } from '@coppice/clerk/core'
import { CHANGE_PUT, STREAM_KEYS } from '../../core/wire/changes.ts'
import { encodePut } from '../../core/wire/operations/operations.ts'
import { OP_OPEN_STICKY_SESSION } from '../../core/wire/operations/session-operations.ts'
import { plainAbort } from '../calls/abort.ts'
import { Budget, type Options } from '../calls/budget.ts'
import { closedError, heldResourcesOf } from '../calls/held-resources.ts'
import type { SuspendOptions } from '../calls/hold.ts'
import { checkOptions, KNOWN } from '../calls/known-options.ts'
import { submitWrite } from '../kv/writes/submit-write.ts'
import type { TxnPart } from '../kv/transactions/txn.ts'
import type { KvPorts } from '../ports.ts'
import type { Session } from '../sessions/session.ts'
import { sessionsOf } from '../sessions/sessions.ts'
import { backOff, nextChange, warnOfEnd } from './waiting.ts'

/** Options of a registration. `timeout` and `signal` apply only to its first write. */
export interface RegisterOptions extends Options, SuspendOptions {
  /** The key is deleted this long after the last sign of life from its process. Default 10 s. */
  readonly ttl?: Duration | undefined
}

/** A key that this process keeps in the store. If two processes register one key, it has the later value. */
export class Registration<V, W = never> {
  readonly #ports: KvPorts
  readonly #part: TxnPart<unknown, V>
  readonly #key: Uint8Array
  readonly #sessionOptions: RegisterOptions
  readonly #closing = plainAbort()
  #value: Uint8Array
  #session: Session | undefined
  #opening: Promise<Session> | undefined
  /** The latest write, until the key is found to be missing. */
  #written: { readonly session: Session; readonly version: Index } | undefined
  #error: Error | undefined
  #cancelDrain: (() => void) | undefined

  private constructor(ports: KvPorts, part: TxnPart<unknown, V>, key: unknown, value: V, options: RegisterOptions) {
    this.#ports = ports
    this.#part = part
    this.#key = part.view.key(key)
    this.#value = this.#encode(value)
    this.#sessionOptions = { ttl: options.ttl, suspend: options.suspend }
  }

  /** @internal */
  static async open<V>(
    ports: KvPorts,
    part: TxnPart<unknown, V>,
    key: unknown,
    value: V,
    options: RegisterOptions,
  ): Promise<Registration<V>> {
    checkOptions(options, KNOWN.register, 'register')
    const registration = new Registration(ports, part, key, value, options)
    const drain = drainOf(part.clerk)
    drain.admitEndless('register')
    try {
      await registration.#write(options)
    } catch (error) {
      registration.#fail(error as Error)
      throw error
    }
    registration.#keep().catch((error: Error) => {
      if (!registration.#closing.signal.aborted) warnOfEnd(part.clerk, 'registration', part.view.nameOf(key), error)
      registration.#fail(error)
    })
    // Others should stop sending work to a process that is about to end.
    registration.#cancelDrain = drain.onBegin(() => registration.#fail(drain.error('register')))
    return registration
  }

  /** Whether the key is in the store, as far as this process knows. False during a suspension. */
  get registered(): boolean {
    return this.#written?.session.valid === true
  }

  /** The error that has ended the registration: FENCED, or a permanent error such as CLOSED or UNAUTHORIZED. */
  get error(): Error | undefined {
    return this.#error
  }

  /** Replaces the value. Errors: those of `put`. Even after a timeout, the next re-registration uses the new value. */
  async update(value: V | W, options: Options = {}): Promise<void> {
    checkOptions(options, KNOWN.call, 'update')
    this.#value = this.#encode(value as V)
    await observed(
      this.#part.clerk,
      'register',
      () => this.#ports.text.decode(this.#key),
      () => this.#write(options),
    )
  }

  /**
   * Deletes the key, unless another process has registered it since. If this fails, the key expires after the ttl. It
   * waits and fails like the `close` of its session.
   */
  async close(options?: Options): Promise<void> {
    checkOptions(options, KNOWN.call, 'close')
    if (this.#closing.signal.aborted) return
    this.#closing.abort(undefined)
    this.#cancelDrain?.()
    await this.#session?.close(options)
  }

  /** Like `close`, but never fails. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close().catch(() => undefined)
  }

  async #keep(): Promise<never> {
    const { clerk } = this.#part
    const { signal } = this.#closing
    for (let failures = 0; ; failures++) {
      try {
        if (this.#written === undefined) await this.#write({ signal, failFast: false })
        const { session, version } = this.#written!
        const filter = { stream: STREAM_KEYS, topic: this.#key, exact: true, from: version + 1 }
        // A put is not undone, because two processes with the same key would overwrite each other forever.
        await nextChange(clerk, filter, [session.ended], ({ kind }) => kind !== CHANGE_PUT)
        failures = 0
      } catch (error) {
        if (!(error instanceof CoppiceError) || error.code === 'FENCED' || isPermanent(error)) throw error
      }
      this.#written = undefined
      await backOff(clerk, failures, signal)
    }
  }

  async #write(options: Options): Promise<void> {
    const { clerk, guards } = this.#part
    // The writes are ordered, so that a re-registration cannot overtake an update with an older value.
    const budget = new Budget(clerk, this.#ports, { ...options, ordered: true })
    for (;;) {
      if (this.#closing.signal.aborted || heldResourcesOf(clerk).closing) throw this.#error ?? closedError('register')
      const session = this.#session
      if (session === undefined || session.state === 'ended') {
        this.#opening ??= this.#openSession(budget).finally(() => (this.#opening = undefined))
        await budget.within(this.#opening, 'register')
        continue
      }
      try {
        const put = encodePut(this.#key, this.#value, { guards }, { session: session.id })
        const reply = await submitWrite({ clerk, guards, text: this.#ports.text }, put, budget, 'register')
        if (reply.kind === 'ok') this.#written = { session, version: reply.version }
        return
      } catch (error) {
        if (!(error instanceof CoppiceError) || error.code !== 'SESSION_ENDED') throw error
        session.lose('it expired or was revoked in the store')
      }
    }
  }

  async #openSession(budget: Budget): Promise<Session> {
    const { timeout, failFast } = budget.rest('register')
    const session = await sessionsOf(this.#part.clerk, this.#ports).open(
      { ...this.#sessionOptions, timeout, failFast },
      OP_OPEN_STICKY_SESSION,
    )
    this.#session = session
    if (this.#closing.signal.aborted) await session.close()
    return session
  }

  #encode(value: V): Uint8Array {
    return copyOf(this.#part.view.value(this.#key, value, 'value'))
  }

  #fail(error: Error): void {
    if (this.#closing.signal.aborted) return
    this.#error = error
    // A session that cannot be closed expires.
    this.close().catch(() => undefined)
  }
}
