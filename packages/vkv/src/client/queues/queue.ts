// A durable queue of jobs (PROTOCOL 9). Every change of a job is a step of a transaction.
import { backoffMs, EMPTY_BYTES, MAX_TTL_MS, type AbortSignalLike, type Duration, type Millis } from '@coppice/protocol'
import { observed, type ClerkLike } from '@coppice/clerk/core'
import { STEP_CANCEL, STEP_RETRY } from '../../core/wire/operations/step-cursor.ts'
import { MAX_QUEUE_NAME_BYTES } from '../../core/wire/queues/job-names.ts'
import { decodeDeadJobs, decodeJob, decodeQueues, encodeQueueQuery } from '../../core/wire/queues/queue-queries.ts'
import { QUERY_DEAD_JOBS, QUERY_JOB, QUERY_QUEUES, type FoundJob } from '../../core/wire/queues/queue-queries.ts'
import { ttlLeft } from '../../core/wire/replies/replies.ts'
import { Budget, type Options } from '../calls/budget.ts'
import { durationMs } from '../calls/duration.ts'
import { checkOptions, KNOWN } from '../calls/known-options.ts'
import type { Kv, OnceOptions } from '../kv/kv.ts'
import { Txn } from '../kv/transactions/txn.ts'
import type { KvPorts } from '../ports.ts'
import { invalid, textBytes } from '../values/codecs.ts'
import { isIntegerFrom } from '../values/integers.ts'
import type { Schema, StandardSchema, WithOptionalDefaults } from '../values/schema.ts'
import type { JobHandler } from './attempt.ts'
import { JOB_OPTIONS, nameOfJob, withinLimit, type JobOptions, type QueuePart } from './job-steps.ts'
import { Worker, type WorkOptions } from './worker.ts'

/** Options of a queue. `attempts` and `backoff` apply to the jobs that this object's workers run. */
export interface QueueOptions<T = unknown, Input = unknown> {
  /** Validates the data of each job when it is enqueued and before it runs, as in `kv.typed`. Default: any JSON. */
  readonly schema?: Schema<T> | StandardSchema<T, Input> | undefined
  /** How often a job is tried before it is dead. Default 12. */
  readonly attempts?: number | undefined
  /**
   * The pause after a failed attempt, or a function of that attempt's number, which begins at 1. Default: one second,
   * doubled with each attempt, up to an hour.
   */
  readonly backoff?: Duration | ((attempt: number) => Duration) | undefined
}

/** The data that `enqueue` takes besides T: the schema's input, if fields with defaults may be missing from it. */
export type JobInput<T, Input> = unknown extends Input
  ? never
  : [Input] extends [T]
    ? never
    : WithOptionalDefaults<T, Input>

/** The numbers of a queue's jobs. A job that waits for its backoff is delayed. */
export interface JobCounts {
  readonly ready: number
  readonly delayed: number
  readonly running: number
  readonly dead: number
}

/** A queue in the list of `db.queues()`. */
export interface QueueInfo extends JobCounts {
  readonly name: string
  /** How long the oldest ready job has been ready, in ms, or 0 if there is none. */
  readonly oldestReadyMs: Millis
}

/** A job as the store knows it. */
export interface JobInfo<T> {
  readonly id: string
  readonly state: 'ready' | 'delayed' | 'running' | 'dead'
  readonly data: T
  /** The number of attempts so far, including one that is running. */
  readonly attempt: number
  /** The message of the latest failed attempt, cut to 1 KiB. */
  readonly error?: string
  /** The remaining delay of a delayed job, in ms. */
  readonly delayMs?: Millis
}

/** Options of `db.queues()`. */
export interface ListQueuesOptions extends Options {
  /** Only the queues whose names begin with this. */
  readonly prefix?: string
}

const QUEUE_OPTIONS = new Set(['schema', 'attempts', 'backoff'])
const ENQUEUE_OPTIONS = new Set([...KNOWN.commit, ...JOB_OPTIONS])
const LIST_OPTIONS = new Set([...KNOWN.call, 'prefix'])
const MAX_ATTEMPTS = 1_000_000_000
/** The shortest and the longest pause between two checks of `idle`. */
const FIRST_IDLE_MS = 2
const MAX_IDLE_MS = 50

const defaultBackoff = (attempt: number): Millis => backoffMs(attempt - 1, 1_000, 3_600_000)

/**
 * A queue whose jobs have data of type T. `enqueue` also takes data of type W, which may lack the fields with defaults.
 * Each job runs at least once, and completes at most once. A queue needs no setup, and exists while it has jobs.
 */
export class Queue<T = unknown, W = never, Signal = AbortSignalLike> {
  readonly name: string
  /** The parts of the queue that `txn.enqueue` and `txn.cancel` use. */
  readonly part: QueuePart<T, W>
  readonly #ports: KvPorts
  readonly #attempts: number
  readonly #backoffMs: (attempt: number) => Millis

  /** @internal */
  constructor(kv: Kv, ports: KvPorts, name: string, options: QueueOptions<T> = {}) {
    checkOptions(options, QUEUE_OPTIONS, 'queue')
    const { schema, attempts = 12, backoff = defaultBackoff } = options
    if (!isIntegerFrom(1, attempts) || attempts > MAX_ATTEMPTS)
      throw invalid(`queue: attempts must be an integer from 1 to ${MAX_ATTEMPTS}, not ${String(attempts)}`)
    // An exponential backoff soon exceeds any limit.
    const toMs = (pause: Duration): Millis => Math.min(Math.ceil(durationMs(pause, 'backoff')), MAX_TTL_MS)
    if (typeof backoff !== 'function') toMs(backoff)
    const { clerk, view } = (schema === undefined ? kv.json<T>() : kv.typed(schema)).part
    this.part = { clerk, view, name: withinLimit(queueName(name, ports), 'the name of a queue', MAX_QUEUE_NAME_BYTES) }
    this.name = name
    this.#ports = ports
    this.#attempts = attempts
    this.#backoffMs = (attempt) => toMs(typeof backoff === 'function' ? backoff(attempt) : backoff)
  }

  /** Adds a job, and returns its id. Errors: those of any write, and an InvalidValueError for bad data. */
  async enqueue(data: T | W, options: JobOptions & Options & OnceOptions = {}): Promise<string> {
    checkOptions(options, ENQUEUE_OPTIONS, 'enqueue')
    const { id, delay, ...call } = options
    return (await this.#txn('enqueue').enqueue<T, W>(this, data, { id, delay }).commit(call)).results[0]!.id
  }

  /** Deletes a job in any state, and returns whether it existed. A running job's signal is aborted. */
  cancel(id: string, options?: Options & OnceOptions): Promise<boolean> {
    return this.#change('cancel', STEP_CANCEL, id, options)
  }

  /** Makes a dead job ready, with all its attempts. Returns false if there is no dead job with this id. */
  retry(id: string, options?: Options & OnceOptions): Promise<boolean> {
    return this.#change('retry', STEP_RETRY, id, options)
  }

  /** Returns the job with this id, or undefined if there is none. A completed job is deleted. */
  async get(id: string, options?: Options): Promise<JobInfo<T> | undefined> {
    const found = decodeJob(await this.#read('get', encodeQueueQuery(QUERY_JOB, nameOfJob(this.part, id)), options))
    return found && this.#withData(found)
  }

  /** Returns the numbers of jobs in each state, at one moment. */
  async counts(options?: Options): Promise<JobCounts> {
    const query = encodeQueueQuery(QUERY_QUEUES, this.part.name, true, EMPTY_BYTES)
    const { ready, delayed, running, dead } = decodeQueues(await this.#read('counts', query, options)).queues[0]!
    return { ready, delayed, running, dead }
  }

  /** The dead jobs, in the order in which they died: `for await (const job of queue.dead())`, or `toArray()`. */
  dead(options?: Options): AsyncGenerator<JobInfo<T>, void, undefined> & { toArray(): Promise<JobInfo<T>[]> } {
    const jobs = () => this.#dead(true, options, (found) => this.#withData(found))
    const toArray = async (): Promise<JobInfo<T>[]> => {
      const all: JobInfo<T>[] = []
      for await (const job of jobs()) all.push(job)
      return all
    }
    return Object.assign(jobs(), { toArray })
  }

  /** @internal Like `dead`, for tools that do not show the data. */
  deadWithoutData(options?: Options): AsyncGenerator<Omit<JobInfo<T>, 'data'>, void, undefined> {
    return this.#dead(false, options, (found) => this.#infoOf(found))
  }

  /**
   * Starts a worker, which calls `handler` for each job until it is closed. A job is completed when its handler returns,
   * and has used an attempt when it throws.
   */
  work(handler: JobHandler<T, Signal>, options?: WorkOptions): Worker {
    const retries = { attempts: this.#attempts, backoffMs: this.#backoffMs }
    return new Worker(this as never, this.#ports, retries, handler as never, options)
  }

  /** For tests. Waits until no job is ready or running; delayed and dead jobs may remain. It has no default timeout. */
  async idle(options: Options = {}): Promise<void> {
    checkOptions(options, KNOWN.call, 'idle')
    const budget = new Budget(this.part.clerk, this.#ports, { ...options, timeout: options.timeout ?? Infinity })
    for (let checks = 0; ; checks++) {
      const { ready, running } = await this.counts(budget.rest('idle'))
      if (ready + running === 0) return
      await budget.pause(backoffMs(checks, FIRST_IDLE_MS, MAX_IDLE_MS), 'idle')
    }
  }

  async #change(
    what: string,
    kind: typeof STEP_CANCEL | typeof STEP_RETRY,
    id: string,
    options: Options | undefined,
  ): Promise<boolean> {
    checkOptions(options, KNOWN.commit, what)
    return (await this.#txn(what).changeJob(this, id, kind).commit(options)).results[0]!.existed
  }

  #txn(operation: string): Txn<string, T> {
    return new Txn(this.#ports, { clerk: this.part.clerk, view: this.part.view, guards: [] }, operation)
  }

  async *#dead<Info>(
    withPayloads: boolean,
    options: Options | undefined,
    infoOf: (found: FoundJob) => Info,
  ): AsyncGenerator<Info, void, undefined> {
    for (let cursor: Uint8Array = EMPTY_BYTES; ;) {
      const query = encodeQueueQuery(QUERY_DEAD_JOBS, this.part.name, withPayloads, cursor)
      const page = decodeDeadJobs(await this.#read('dead', query, options))
      if (page.length === 0) return
      for (const found of page) yield infoOf(found)
      cursor = page.at(-1)!.cursor
    }
  }

  #read(what: string, query: Uint8Array, options: Options | undefined): Promise<Uint8Array> {
    checkOptions(options, KNOWN.call, what)
    const { clerk } = this.part
    const budget = new Budget(clerk, this.#ports, options)
    return observed(
      clerk,
      what,
      () => this.name,
      () => clerk.read(query, budget.next(what)),
    )
  }

  #withData(found: FoundJob): JobInfo<T> {
    return { ...this.#infoOf(found), data: this.part.view.decode(this.part.name, found.payload) }
  }

  #infoOf({ id, state, attempt, error, readyInMs }: FoundJob): Omit<JobInfo<T>, 'data'> {
    const { text } = this.#ports
    return {
      id: text.decode(id),
      state,
      attempt,
      ...(error.length > 0 && { error: text.decode(error) }),
      ...(state === 'delayed' && { delayMs: ttlLeft(readyInMs) }),
    }
  }
}

/** Yields the queues that have jobs, in the order of their names. */
export async function* listQueues(
  clerk: ClerkLike,
  ports: KvPorts,
  options: ListQueuesOptions = {},
): AsyncGenerator<QueueInfo, void, undefined> {
  checkOptions(options, LIST_OPTIONS, 'queues')
  const prefix = queueName(options.prefix ?? '', ports)
  for (let after: Uint8Array = EMPTY_BYTES; ;) {
    const query = encodeQueueQuery(QUERY_QUEUES, prefix, false, after)
    const { more, queues } = decodeQueues(await clerk.read(query, new Budget(clerk, ports, options).next('queues')))
    for (const queue of queues) yield { ...queue, name: ports.text.decode(queue.name) }
    if (!more) return
    after = queues.at(-1)!.name
  }
}

function queueName(name: string, { text }: KvPorts): Uint8Array {
  const bytes = textBytes(name, 'the name of a queue', text)
  if (bytes.includes(0)) throw invalid('the name of a queue cannot contain the character U+0000')
  return bytes
}
