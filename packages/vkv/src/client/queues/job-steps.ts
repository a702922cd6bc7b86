// Turns calls on a queue into steps of a transaction. Names and payloads are checked here, before anything is sent.
import { CoppiceError, EMPTY_BYTES, MAX_TTL_MS, plainDuration, type Duration, type Millis } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import { STEP_CANCEL, STEP_COMPLETE, STEP_ENQUEUE, STEP_RETRY } from '../../core/wire/operations/step-cursor.ts'
import type { Step } from '../../core/wire/operations/txn-operations.ts'
import { generatedId, idOf, jobName, MAX_JOB_ID_BYTES, queueOf } from '../../core/wire/queues/job-names.ts'
import { durationMs } from '../calls/duration.ts'
import type { StepList } from '../kv/transactions/txn-steps.ts'
import { invalid, isStoredForm, kindOf, textBytes, type Comparing } from '../values/codecs.ts'
import { ownEncoding } from '../values/filled-defaults.ts'
import type { View } from '../values/view.ts'
import { recallsOf } from './recalls.ts'

/** Options of a new job. */
export interface JobOptions {
  /**
   * Up to 256 bytes. A job with the same id is replaced, whatever its state. If it is running, the new job starts after that
   * attempt, which can commit nothing. Default: an id that the store chooses.
   */
  readonly id?: string | undefined
  /** The job does not start before this much of the store's time has passed. Up to ten years. A negative one means now. */
  readonly delay?: Duration | undefined
}

/** Options of `enqueue`, which may add no job. */
export interface EnqueueOptions extends JobOptions {
  /** If true, nothing changes while a ready, delayed or running job has this id. */
  readonly ifAbsent?: boolean | undefined
}

/** The result of `enqueue` or `cancel` in a transaction. */
export interface JobChange {
  readonly id: string
  /** Whether the queue had a job with this id before the transaction. With `ifAbsent`, true means that no job was added. */
  readonly existed: boolean
}

/** The parts of a queue that a transaction needs. */
export interface QueuePart<T, W = never> {
  readonly clerk: ClerkLike
  readonly name: Uint8Array
  /** @internal Encodes the payloads. */
  readonly view: View<string, T>
  /** @internal The limit of attempts that is stored with each job. */
  readonly attempts: number | undefined
  /** Never present. It carries the type of the payloads. */
  accepts?(data: T | W): void
}

const JOB_STEPS: ReadonlySet<number> = new Set([STEP_ENQUEUE, STEP_CANCEL, STEP_RETRY, STEP_COMPLETE])

export const JOB_OPTIONS: ReadonlySet<string> = new Set(['id', 'delay', 'ifAbsent'])

/** Returns the queue's part, if it belongs to this connection. */
export function partOf<T, W>(queue: { readonly part: QueuePart<T, W> }, clerk: ClerkLike): QueuePart<T, W> {
  const part = (queue as Partial<typeof queue> | undefined)?.part
  if (!(part?.name instanceof Uint8Array)) throw invalid('txn: expected a queue, as db.queue(name) returns it')
  if (part.clerk !== clerk) throw invalid('txn: the queue belongs to another connection')
  return part
}

export function addEnqueue<T>(
  list: StepList,
  part: QueuePart<T>,
  data: T,
  { id, delay, ifAbsent = false }: EnqueueOptions,
): void {
  const { view, attempts } = part
  if (typeof ifAbsent !== 'boolean') throw invalid(`enqueue: ifAbsent must be true or false, not ${kindOf(ifAbsent)}`)
  if (ifAbsent && id === undefined) throw invalid('enqueue: ifAbsent needs an id')
  const key = id === undefined ? jobName(part.name, EMPTY_BYTES) : nameOfJob(part, id)
  // A view takes bytes for the stored form, which no worker could decode.
  if (isStoredForm(view.values as Comparing, data))
    throw invalid('enqueue: the data of a job must be JSON; encode bytes as text, such as base64')
  const value = view.value(part.name, data, 'the job')
  const delayMs = delay === undefined ? 0 : pauseMs(delay, 'delay')
  const position = list.steps.length
  list.add(
    { kind: STEP_ENQUEUE, key, delayMs, ifAbsent, attempts, value: ownEncoding(value) },
    (existed, version): JobChange => {
      if (existed && !ifAbsent) recallsOf(part.clerk).recall(part.name, idOf(key))
      return { id: id ?? generatedId(version, position), existed }
    },
  )
}

export function addChange<T>(
  list: StepList,
  part: QueuePart<T>,
  id: string,
  kind: typeof STEP_CANCEL | typeof STEP_RETRY,
): void {
  const step: Step = { kind, key: nameOfJob(part, id) }
  list.add(step, (existed): JobChange => {
    if (existed && kind === STEP_CANCEL) recallsOf(part.clerk).recall(part.name, idOf(step.key))
    return { id, existed }
  })
}

export const isEnqueue = (step: Step): step is Step & { kind: typeof STEP_ENQUEUE } => step.kind === STEP_ENQUEUE

/** The name by which traces and timeouts know a step: its key, or the queue of its job. */
export function subjectOf(step: Step | undefined): Uint8Array | undefined {
  return step !== undefined && JOB_STEPS.has(step.kind) ? queueOf(step.key) : step?.key
}

export function nameOfJob<T>({ name, view }: QueuePart<T>, id: string): Uint8Array {
  return jobName(name, withinLimit(textBytes(id, 'the id of a job', view.text), 'the id of a job', MAX_JOB_ID_BYTES))
}

export function withinLimit(name: Uint8Array, what: string, maxBytes: number): Uint8Array {
  if (name.length === 0) throw invalid(`${what} is empty`)
  if (name.length <= maxBytes) return name
  const message = `${what} has ${name.length} bytes, above the limit of ${maxBytes}`
  throw new CoppiceError(message, { code: 'TOO_LARGE', outcome: 'not-applied' })
}

/** Converts a delay to whole milliseconds, rounded up so that no job starts early. One that has already passed means now. */
export function pauseMs(duration: Duration, what: string): Millis {
  const plain = plainDuration(duration)
  const ms = typeof plain === 'number' && plain < 0 ? 0 : Math.ceil(durationMs(duration, what))
  if (ms > MAX_TTL_MS) throw invalid(`${what} of ${ms} ms is above the limit of ten years`)
  return ms
}
