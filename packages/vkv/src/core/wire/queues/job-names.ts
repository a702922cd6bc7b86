// The names of queues and jobs, and the limits of queues (PROTOCOL 9).
//
//   job name:  queue · u8 0 · id
//
// A job's name begins with that of its queue, so prefixes of tokens and quotas cover both.
import { copyOfRange, copyRange, Writer, type Index } from '@coppice/protocol'
import { byteName } from '../byte-name.ts'
import { keyEnd, writeKey } from '../operation-parts.ts'

export const MAX_QUEUE_NAME_BYTES = 256
export const MAX_JOB_ID_BYTES = 256
/** The stored error of a failed attempt is cut to this size. */
export const MAX_JOB_ERROR_BYTES = 1_024
/** The maximum number of jobs that one worker runs at a time. */
export const MAX_CONCURRENCY = 1_000
/** The maximum number of backoffs that a worker gives the store. The last one also serves all later attempts. */
export const MAX_BACKOFFS = 32
/** The maximum size of the trace context that is stored with a job. */
export const MAX_TRACE_BYTES = 64
const AT_SIGN = 0x40

export const JOB_STATES = ['ready', 'delayed', 'running', 'dead'] as const
/** The state of a job. One that waits for its backoff is delayed. */
export type JobState = (typeof JOB_STATES)[number]

/** The id is the bytes of `id` from `idAt` on. */
export function jobName(queue: Uint8Array, id: Uint8Array, idAt = 0): Uint8Array {
  const name = new Uint8Array(queue.length + 1 + id.length - idAt)
  copyRange(queue, 0, queue.length, name, 0)
  copyRange(id, idAt, id.length, name, queue.length + 1)
  return name
}

// A view of a small array costs more than a copy.
export const queueOf = (name: Uint8Array): Uint8Array => copyOfRange(name, 0, name.indexOf(0))
export const idOf = (name: Uint8Array): Uint8Array => copyOfRange(name, name.indexOf(0) + 1, name.length)

/** The id of a job that was enqueued without one, by the step at `position` of the entry `index`. */
export const generatedId = (index: Index, position: number): string => `@${index}.${position}`

/** Whether the entry `index` or a later one could generate the id in the job's name b[start, end). */
export function hasFutureId(b: Uint8Array, start: number, end: number, index: Index): boolean {
  const idAt = b.indexOf(0, start) + 1
  if (idAt === end || b[idAt] !== AT_SIGN) return false
  return Number(/^@(\d+)\.\d+$/.exec(byteName(b.subarray(idAt, end)))?.[1]) >= index
}

/** Returns why a job's name is invalid, or undefined if it is valid. */
export function jobNameProblem(name: Uint8Array, mayLackId: boolean): string | undefined {
  const queueBytes = name.indexOf(0)
  if (queueBytes < 1 || queueBytes > MAX_QUEUE_NAME_BYTES) return 'the name of a queue is missing or too long'
  const idBytes = name.length - queueBytes - 1
  return idBytes > MAX_JOB_ID_BYTES || (idBytes === 0 && !mayLackId)
    ? 'the id of a job is missing or too long'
    : undefined
}

/** Returns the end of the length-prefixed name of a queue at `at`, or a message if it is invalid. */
export function queueNameEnd(
  b: Uint8Array,
  at: number,
  end: number,
  what: string,
  mayBeEmpty = false,
): number | string {
  const nameEnd = keyEnd(b, at, end, `${what}: name of the queue`, mayBeEmpty)
  if (typeof nameEnd === 'string') return nameEnd
  const isValid = nameEnd - at - 2 <= MAX_QUEUE_NAME_BYTES && !b.subarray(at + 2, nameEnd).includes(0)
  return isValid ? nameEnd : `${what}: the name of the queue is too long or has a zero byte`
}

/** Returns the topic of the changes for one worker. Like that of a lock, it begins with the name that tokens cover. */
export function topicOfWorker(queue: Uint8Array, session: Index): Uint8Array {
  const w = new Writer(10 + queue.length)
  writeKey(w, queue)
  w.u53(session)
  return w.view()
}

/** Cuts UTF-8 text between two characters. */
export function shortened(text: Uint8Array, maxBytes: number): Uint8Array {
  let end = Math.min(text.length, maxBytes)
  while (end > 0 && end < text.length && (text[end]! & 0xc0) === 0x80) end--
  return text.subarray(0, end)
}
