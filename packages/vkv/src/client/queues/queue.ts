// A durable queue of jobs (PROTOCOL 9). Every change of a job is a step of a transaction.
import { backoffMs, EMPTY_BYTES, type AbortSignalLike, type Duration, type Millis } from '@coppice/protocol'
import { observed, type ClerkLike } from '@coppice/clerk/core'
import { STEP_CANCEL, STEP_RETRY } from '../../core/wire/operations/step-cursor.ts'
import { JOB_STATES, MAX_QUEUE_NAME_BYTES, type JobState } from '../../core/wire/queues/job-names.ts'
import {
  decodeClearReply,
  encodeClear,
  encodeLimit,
  type LimitChange,
} from '../../core/wire/queues/queue-operations.ts'
import { decodeJob, decodeJobs, decodeQueues, decodeSummary } from '../../core/wire/queues/queue-queries.ts'
import { encodeQueueQuery, type FoundJob, type FoundQueue } from '../../core/wire/queues/queue-queries.ts'
import { QUERY_JOB, QUERY_JOBS, QUERY_QUEUES, QUERY_SUMMARIES } from '../../core/wire/queues/queue-queries.ts'
import { ttlLeft } from '../../core/wire/replies/replies.ts'
import { abortCheck, Budget, type Options } from '../calls/budget.ts'
import { durationMs } from '../calls/duration.ts'
import { checkOptions, KNOWN } from '../calls/known-options.ts'
import type { Kv, OnceOptions } from '../kv/kv.ts'
import { Txn } from '../kv/transactions/txn.ts'
import { submitOperation } from '../kv/writes/write-call.ts'
import type { KvPorts } from '../ports.ts'
import { invalid, textBytes } from '../values/codecs.ts'
import type { Schema, StandardSchema, WithOptionalDefaults } from '../values/schema.ts'
import {
  JOB_OPTIONS,
  nameOfJob,
  withinLimit,
  type EnqueueOptions,
  type JobOptions,
  type QueuePart,
} from './job-steps.ts'
import type { JobHandler } from './job.ts'
import { changeOf, limitOf, type QueueLimit } from './queue-limit.ts'
import { recallsOf } from './recalls.ts'
import { Retries } from './retries.ts'
import { Worker, type WorkOptions } from './worker.ts'

/** Options of a queue. */
export interface QueueOptions<T = unknown, Input = unknown> {
  /** Validates the data of each job when it is enqueued and before it runs, as in `kv.typed`. Default: any JSON. */
  readonly schema?: Schema<T> | StandardSchema<T, Input> | undefined
  /**
   * How many attempts may fail before a job is dead. It is stored with the jobs that this object enqueues. If a job and its
   * worker both have a number, the smaller one holds. Default 12.
   */
  readonly attempts?: number | undefined
  /**
   * The pause after a failed attempt in this object's workers, or a function of that attempt's number and error. If the
   * function returns false, the job is dead at once. Default: half a second to a second, doubled each time, up to an hour.
   */
  readonly backoff?: Duration | ((attempt: number, error: unknown) => Duration | false) | undefined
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
  readonly workers: number
  /** True after an operator's pause, and with the limit `running: 0`. */
  readonly paused: boolean
  readonly limit?: QueueLimit<Millis>
}

/** A job as the store knows it. */
export interface JobInfo<T> {
  readonly id: string
  readonly state: 'ready' | 'delayed' | 'running' | 'dead'
  readonly data: T
  /** The number of attempts so far, including one that is running. */
  readonly attempt: number
  /** The time that the job has spent in its state, in ms. */
  readonly ageMs: Millis
  /** The name, code, message, causes and first frames of the latest failed attempt's error, in up to 1 KiB. */
  readonly error?: string
  /** The remaining delay of a delayed job, in ms. */
  readonly delayMs?: Millis
  /** The host and process that run a running job. */
  readonly worker?: string
}

/** The jobs of a queue: `for await (const job of queue.jobs())`, or `toArray()`. */
export type JobList<T> = AsyncGenerator<JobInfo<T>, void, undefined> & { toArray(): Promise<JobInfo<T>[]> }

/** Options of `queue.jobs()`. The timeout applies to each page. */
export interface ListJobsOptions extends Options {
  /** Default: the ready, delayed, running and dead jobs, in this order. */
  readonly state?: JobInfo<unknown>['state']
}

/** Options of `queue.clear()`. The timeout applies to each batch. */
export interface ClearOptions extends Options {
  readonly state: 'ready' | 'delayed' | 'dead'
  /** Only the jobs that have been in that state for at least this long. */
  readonly olderThan?: Duration
}

/** Options of `db.queues()`. */
export interface ListQueuesOptions extends Options {
  /** Only the queues whose names begin with this. */
  readonly prefix?: string
}

const QUEUE_OPTIONS = new Set(['schema', 'attempts', 'backoff'])
const ENQUEUE_OPTIONS = new Set([...KNOWN.commit, ...JOB_OPTIONS])
const LIST_OPTIONS = new Set([...KNOWN.call, 'prefix'])
const JOBS_OPTIONS = new Set([...KNOWN.call, 'state'])
const CLEAR_OPTIONS = new Set([...JOBS_OPTIONS, 'olderThan'])
/** The shortest and the longest pause between two checks of `idle`. */
const FIRST_IDLE_MS = 2
const MAX_IDLE_MS = 50

/**
 * A queue whose jobs have data of type T. `enqueue` also takes data of type W, which may lack the fields with defaults.
 * Each job runs at least once, and completes at most once. A queue needs no setup, and exists while it has jobs, workers or a limit.
 */
export class Queue<T = unknown, W = never, Signal = AbortSignalLike> {
  readonly name: string
  /** The parts of the queue that `txn.enqueue` and `txn.cancel` use. */
  readonly part: QueuePart<T, W>
  readonly #ports: KvPorts
  readonly #kv: Kv
  readonly #retries: Retries

  /** @internal */
  constructor(kv: Kv, ports: KvPorts, name: string, options: QueueOptions<T> = {}) {
    checkOptions(options, QUEUE_OPTIONS, 'queue')
    const { schema, attempts, backoff } = options
    const { clerk, view } = (schema === undefined ? kv.json<T>() : kv.typed(schema)).part
    this.part = {
      clerk,
      view,
      attempts,
      name: withinLimit(queueName(name, ports), 'the name of a queue', MAX_QUEUE_NAME_BYTES),
    }
    this.name = name
    this.#ports = ports
    this.#kv = kv
    this.#retries = new Retries(attempts, backoff, clerk.random)
  }

  /**
   * Adds a job, and returns its id. With `ifAbsent`, it returns undefined if another job has that id. Errors: those of any
   * write, and an InvalidValueError for bad data.
   */
  enqueue(data: T | W, options?: JobOptions & Options & OnceOptions & { readonly ifAbsent?: false }): Promise<string>
  enqueue(data: T | W, options: EnqueueOptions & Options & OnceOptions): Promise<string | undefined>
  async enqueue(data: T | W, options: EnqueueOptions & Options & OnceOptions = {}): Promise<string | undefined> {
    checkOptions(options, ENQUEUE_OPTIONS, 'enqueue')
    const { id, delay, ifAbsent = false, ...call } = options
    const { results } = await this.#txn('enqueue').enqueue<T, W>(this, data, { id, delay, ifAbsent }).commit(call)
    return ifAbsent && results[0]!.existed ? undefined : results[0]!.id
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
    const query = encodeQueueQuery(QUERY_SUMMARIES, this.part.name, true, EMPTY_BYTES)
    const { ready, delayed, running, dead } = decodeSummary(await this.#read('counts', query, options))
    return { ready, delayed, running, dead }
  }

  /** @internal Returns undefined if the queue has no jobs, workers or limit. */
  async info(options?: Options): Promise<QueueInfo | undefined> {
    const query = encodeQueueQuery(QUERY_QUEUES, this.part.name, true, EMPTY_BYTES)
    const [found] = decodeQueues(await this.#read('queues', query, options)).queues
    return found && queueInfoOf(found, this.#ports)
  }

  /**
   * Lists ready and delayed jobs in the order in which they will start, running ones by worker, and dead ones in the order in
   * which they died. It reads page by page, so a job that changes meanwhile may be missed, or listed twice.
   */
  jobs(options: ListJobsOptions = {}): JobList<T> {
    const jobs = () => this.#jobs(true, options, (found) => this.#withData(found))
    const toArray = async (): Promise<JobInfo<T>[]> => {
      const all: JobInfo<T>[] = []
      for await (const job of jobs()) all.push(job)
      return all
    }
    return Object.assign(jobs(), { toArray })
  }

  /** Short for `jobs({ state: 'dead' })`. */
  dead(options?: Options): JobList<T> {
    return this.jobs({ ...options, state: 'dead' })
  }

  /** @internal Like `jobs`, for tools that do not show the data. */
  jobsWithoutData(options: ListJobsOptions): AsyncGenerator<Omit<JobInfo<T>, 'data'>, void, undefined> {
    return this.#jobs(false, options, (found) => this.#infoOf(found))
  }

  /**
   * Deletes the jobs of one state, and returns their number. It works in batches, so an error can leave some of them. A job
   * that is enqueued, replaced or retried after the first batch survives.
   */
  async clear(options: ClearOptions): Promise<number> {
    let total = 0
    for await (const deleted of this.clearInBatches(options)) total += deleted
    return total
  }

  /** @internal Like `clear`, but yields the number of each batch. */
  async *clearInBatches(options: ClearOptions): AsyncGenerator<number, void, undefined> {
    checkOptions(options, CLEAR_OPTIONS, 'clear')
    const state = checkedState('clear', options?.state, ['ready', 'delayed', 'dead'])
    const olderThanMs = 'olderThan' in options ? durationMs(options.olderThan!, 'olderThan') : 0
    const minAgeMs = Math.min(Math.ceil(olderThanMs), Number.MAX_SAFE_INTEGER)
    let cursor: Uint8Array = EMPTY_BYTES
    do {
      const operation = encodeClear({ queue: this.part.name, state, minAgeMs, cursor })
      const batch = decodeClearReply(await this.#write('clear', operation, options))
      yield batch.deleted
      cursor = batch.cursor
    } while (cursor.length > 0)
  }

  /**
   * Replaces the limit that all workers of the queue share, or removes it. Jobs that it holds back stay ready, and running
   * ones go on. Setting a limit does not lift an operator's pause, but `null` does.
   */
  async limit(limit: QueueLimit | null, options?: Options): Promise<void> {
    await this.changeLimit(changeOf(limit), options)
  }

  /** @internal */
  async changeLimit(change: LimitChange, options?: Options): Promise<void> {
    checkOptions(options, KNOWN.call, 'limit')
    await this.#write('limit', encodeLimit(this.part.name, change), options)
    if (change !== 'remove' && change !== 'resume') recallsOf(this.part.clerk).recall(this.part.name)
  }

  /**
   * Starts a worker, which calls `handler` for each job until it is closed. A job is completed when its handler returns,
   * and has used an attempt when it throws. The handler runs in the async context of this call.
   */
  work(handler: JobHandler<T, Signal>, options?: WorkOptions<T>): Worker {
    const place = { queue: this as never, kv: this.#kv.part, ports: this.#ports, retries: this.#retries }
    return new Worker(place, handler as never, options as never)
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

  async *#jobs<Info>(
    withPayloads: boolean,
    options: ListJobsOptions,
    infoOf: (found: FoundJob) => Info,
  ): AsyncGenerator<Info, void, undefined> {
    checkOptions(options, JOBS_OPTIONS, 'jobs')
    const { state: _, ...call } = options
    const check = abortCheck(this.part.clerk, options, 'jobs')
    for (const state of 'state' in options ? [checkedState('jobs', options.state!, JOB_STATES)] : JOB_STATES) {
      for (let cursor: Uint8Array | undefined = EMPTY_BYTES; cursor !== undefined;) {
        const query = encodeQueueQuery(QUERY_JOBS, this.part.name, withPayloads, cursor, state)
        const page = decodeJobs(await this.#read('jobs', query, call))
        for (const found of page) {
          check()
          yield infoOf(found)
        }
        cursor = page.at(-1)?.cursor
      }
    }
  }

  #write(what: string, operation: Uint8Array, options: Options | undefined): Promise<Uint8Array> {
    const { clerk } = this.part
    const budget = new Budget(clerk, this.#ports, options)
    const submit = () => submitOperation(clerk, operation, budget, what, (bytes) => ({ kind: 'reply', bytes }) as const)
    return observed(clerk, what, () => this.name, submit).then(({ bytes }) => bytes)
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

  #infoOf({ id, state, attempt, ageMs, error, readyInMs, worker }: FoundJob): Omit<JobInfo<T>, 'data'> {
    const { text } = this.#ports
    return {
      id: text.decode(id),
      state,
      attempt,
      ageMs,
      ...(error.length > 0 && { error: text.decode(error) }),
      ...(state === 'delayed' && { delayMs: ttlLeft(readyInMs) }),
      ...(state === 'running' && { worker: text.decode(worker) }),
    }
  }
}

/** Yields the queues that have jobs, workers or a limit, in the order of their names. */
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
    for (const queue of queues) yield queueInfoOf(queue, ports)
    if (!more) return
    after = queues.at(-1)!.name
  }
}

function queueInfoOf({ name, isPaused, limit: stored, ...counts }: FoundQueue, { text }: KvPorts): QueueInfo {
  const limit = limitOf(stored)
  return { name: text.decode(name), ...counts, paused: isPaused, ...(limit && { limit }) }
}

function checkedState<State extends JobState>(what: string, state: State, states: readonly JobState[]): State {
  if (states.includes(state)) return state
  const hint = state === 'running' ? '; to stop a running job, cancel it' : ''
  throw invalid(`${what}: state must be one of ${states.join(', ')}, not ${String(state)}${hint}`)
}

function queueName(name: string, { text }: KvPorts): Uint8Array {
  const bytes = textBytes(name, 'the name of a queue', text)
  if (bytes.includes(0)) throw invalid('the name of a queue cannot contain the character U+0000')
  return bytes
}
