// A worker of a queue. It keeps a session, opens another whenever that one ends, and closes once its jobs have ended.
import { CoppiceError, isPermanent, whenAborted, type Duration, type Millis } from '@coppice/protocol'
import { drainOf, inContext } from '@coppice/clerk/core'
import { OP_OPEN_WORKER_SESSION } from '../../core/wire/operations/session-operations.ts'
import { MAX_CONCURRENCY } from '../../core/wire/queues/job-names.ts'
import { plainAbort } from '../calls/abort.ts'
import type { Options } from '../calls/budget.ts'
import { durationMs } from '../calls/duration.ts'
import { heldResourcesOf } from '../calls/held-resources.ts'
import { checkOptions } from '../calls/known-options.ts'
import type { TxnPart } from '../kv/transactions/txn.ts'
import type { KvPorts } from '../ports.ts'
import { backOff, warnOfEnd } from '../recipes/waiting.ts'
import type { Session } from '../sessions/session.ts'
import { sessionsOf, sessionTtlMs } from '../sessions/sessions.ts'
import { checkFunction, invalid } from '../values/codecs.ts'
import { isIntegerFrom } from '../values/integers.ts'
import { Claims, type ClaimsOwner } from './claims.ts'
import { FailureLog } from './failure-log.ts'
import type { FailedJob, JobHandler } from './job.ts'
import type { Queue } from './queue.ts'
import type { Retries } from './retries.ts'
import { TimeSkips } from './time-skips.ts'

/** Options of a worker. */
export interface WorkOptions<T = unknown> {
  /** How many jobs run at a time, up to 1,000. Default 1. */
  readonly concurrency?: number | undefined
  /** An attempt fails when it has run for this long, by the worker's clock. Default 15 minutes; up to 24 days, or Infinity. */
  readonly timeout?: Duration | undefined
  /** The worker loses its jobs this long after its last sign of life. Default 35 s; from 200 ms to 24 h. */
  readonly ttl?: Duration | undefined
  /** Called for each attempt that fails, is lost or is given back. Default: a warning of the process. */
  readonly onError?: ((error: unknown, job: FailedJob<T>) => unknown) | undefined
}

/** The parts of a queue that its workers use. */
export interface Workplace {
  readonly queue: Queue
  readonly kv: TxnPart<string, string>
  readonly ports: KvPorts
  readonly retries: Retries
}

const WORK_OPTIONS = new Set(['concurrency', 'timeout', 'ttl', 'onError'])
/** The default ttl outlasts a handler that blocks the event loop for 25 s, just before a renewal is due. */
export const DEFAULT_TTL_MS = 35_000
/** A closing worker with nothing to report waits this long for its last request, and again for the end of its session. */
const IDLE_CLOSE_MS = 3_000
/** The connection's state already tells of these. */
const OUTAGE_CODES = ['TIMEOUT', 'UNAVAILABLE', 'ABORTED']
export const DEFAULT_TIMEOUT_MS = 15 * 60_000
/** No timer lasts much longer. */
const MAX_TIMEOUT_MS = 24 * 24 * 3_600_000

/** Runs the jobs of a queue, through outages of any length, until it is closed or its connection is drained. */
export class Worker {
  readonly #queue: Queue
  readonly #owner: ClaimsOwner
  readonly #ttlMs: Millis
  readonly #closing = plainAbort()
  #abandoned = plainAbort()
  readonly #closed: Promise<void>
  #claims: Claims | undefined
  #error: Error | undefined
  #onFinished: (() => void) | undefined
  #cancelIdleWait: (() => void) | undefined

  /** @internal */
  constructor({ queue, kv, ports, retries }: Workplace, handler: JobHandler<unknown>, options: WorkOptions = {}) {
    checkFunction(handler, 'work')
    checkOptions(options, WORK_OPTIONS, 'work')
    const { concurrency = 1, timeout = DEFAULT_TIMEOUT_MS, ttl = DEFAULT_TTL_MS, onError } = options
    if (!isIntegerFrom(1, concurrency) || concurrency > MAX_CONCURRENCY)
      throw invalid(`work: concurrency must be an integer from 1 to ${MAX_CONCURRENCY}, not ${String(concurrency)}`)
    const timeoutMs = durationMs(timeout, 'timeout')
    if (timeoutMs === 0 || (timeoutMs > MAX_TIMEOUT_MS && timeoutMs < Infinity))
      throw invalid(`work: a timeout of ${timeoutMs} ms is not between 1 ms and 24 days; for none, pass Infinity`)
    if (onError !== undefined) checkFunction(onError, 'onError')
    this.#queue = queue
    this.#ttlMs = sessionTtlMs(ttl)
    const { part } = queue
    const log = new FailureLog(part.clerk, queue.name, onError)
    this.#owner = {
      rules: {
        part,
        kv,
        ports,
        handler,
        timeoutMs,
        log,
        policy: retries.policy(),
        skips: new TimeSkips(part.clerk.clock),
        inContext: inContext(part.clerk, (run: () => void) => run()),
        backoffMs: inContext(part.clerk, (attempt, error) =>
          retries.pauseMs(attempt, error, (problem) => log.warn('the backoff has failed', problem)),
        ),
        abandoned: () => this.#abandoned.signal,
      },
      hasDefaultAttempts: retries.attempts === undefined,
      attempts: new Set(),
      lost: new Set(),
      concurrency,
      isClosing: () => this.#closing.signal.aborted,
      onTrouble: (error) => this.#onTrouble(error),
      onProgress: () => this.#onProgress(),
    }
    const drain = drainOf(part.clerk)
    if (drain.hasBegun) this.#closing.abort(undefined)
    const { workers } = heldResourcesOf(part.clerk)
    workers.add(this)
    this.#closed = this.#live().finally(() => {
      workers.delete(this)
      cancelDrain()
    })
    const cancelDrain = drain.onBegin(() => void this.close().finally(drain.work.enter()))
  }

  /** The permanent error that has ended the worker, such as UNAUTHORIZED. It is also logged as a warning. */
  get error(): Error | undefined {
    return this.#error
  }

  /** For tests. See `Queue.idle`. It also fails with the error that ends this worker. */
  async idle(options?: Options): Promise<void> {
    const failed = this.#closed.then(() => (this.#error === undefined ? idle : Promise.reject(this.#error)))
    const idle = this.#queue.idle(options)
    await Promise.race([idle, failed])
  }

  /**
   * Takes no new job, and resolves when the running ones have ended or timed out. It never fails. Awaiting it in one of
   * this worker's handlers would wait for that job's timeout.
   */
  close(): Promise<void> {
    this.#closing.abort(undefined)
    this.#onProgress()
    return this.#closed
  }

  /** Closes the worker. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #live(): Promise<void> {
    const { clerk } = this.#queue.part
    const { signal } = this.#closing
    const { skips } = this.#owner.rules
    let hasWarned = false
    for (let failures = 0; !signal.aborted && !heldResourcesOf(clerk).closing;) {
      try {
        // A session that is opened while a test skips time would lose its jobs to the rest of that skip.
        if (skips.isSkipping) await skips.end()
        const session = await this.#openSession()
        hasWarned = false
        await this.#serve(session)
        failures = 0
      } catch (error) {
        // A group that has no queues yet refuses the session as invalid, until its upgrade is complete.
        hasWarned ||= this.#onTrouble(error)
        if (isPermanent(error)) this.#fail(error)
        // The pause fails only if the worker is being closed.
        else await backOff(clerk, failures++, signal).catch(() => undefined)
      }
    }
    skips.close()
    await new Promise<void>((resolve) => {
      this.#onFinished = resolve
      this.#closing.abort(undefined)
      this.#onProgress()
    })
    this.#cancelIdleWait?.()
    // A session that cannot be closed expires.
    await this.#claims?.session.close({ timeout: IDLE_CLOSE_MS }).catch(() => undefined)
  }

  #openSession(): Promise<Session> {
    const options = { ttl: this.#ttlMs, suspend: true, failFast: false, signal: this.#closing.signal }
    return sessionsOf(this.#queue.part.clerk, this.#owner.rules.ports).open(options, OP_OPEN_WORKER_SESSION)
  }

  /** Returns when the session has ended or the worker is being closed. Throws the error that has ended the session. */
  async #serve(session: Session): Promise<void> {
    this.#claims = new Claims(this.#owner, session)
    const stops: (() => void)[] = []
    await new Promise<void>((resolve) => {
      for (const signal of [session.ended, this.#closing.signal]) {
        if (signal.aborted) resolve()
        stops.push(whenAborted(signal, resolve))
      }
    })
    for (const stop of stops) stop()
    if (isPermanent(session.ended.reason)) throw session.ended.reason
  }

  #fail(error: CoppiceError): void {
    if (error.code !== 'CLOSED') this.#error = error
    warnOfEnd(this.#queue.part.clerk, 'work', this.#queue.name, error)
    this.#closing.abort(undefined)
  }

  /** Returns whether the error is worth a warning. */
  #onTrouble(error: unknown): boolean {
    if (isPermanent(error) || (error instanceof CoppiceError && OUTAGE_CODES.includes(error.code))) return false
    this.#owner.rules.log.warn('the worker will try again', error)
    return true
  }

  #onProgress(): void {
    const claims = this.#claims
    claims?.schedule()
    if (this.#onFinished === undefined) return
    // A closing worker waits for the store only as long as its claims are certain to last.
    const isCutOff = claims?.session.valid !== true
    // A closing connection sends the last reports, and then ends all calls itself.
    if (isCutOff && !heldResourcesOf(this.#queue.part.clerk).closing) this.#abandoned.abort(undefined)
    // A session that has resumed still holds its jobs, which must be given back.
    else if (this.#abandoned.signal.aborted) this.#abandoned = plainAbort()
    if (this.#owner.attempts.size > 0) return
    if (isCutOff || claims.isReported) this.#onFinished()
    else if (!claims.hasOutcomes)
      this.#cancelIdleWait ??= this.#queue.part.clerk.clock.after(IDLE_CLOSE_MS, () => {
        this.#abandoned.abort(undefined)
        this.#onFinished!()
      })
  }
}
