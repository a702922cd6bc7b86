// The keys and values of a thread. All keys start with the thread's id, so the thread can be deleted as one range:
//
//   THREAD/head/NS                   the id of the newest checkpoint
//   THREAD/writer                    the random id of the run that wrote last
//   THREAD/at/NS/CHECKPOINT          a checkpoint without its channel values
//   THREAD/value/NS/CHECKPOINT/NAME  the value of a channel that this checkpoint changed
//   THREAD/write/NS/CHECKPOINT/TASK/INDEX  a pending write
import { createHash } from 'node:crypto'

/** One namespace of a thread. */
export interface Place {
  readonly thread: string
  readonly ns: string
}

/** The output of LangGraph's serializer, with the fields that the checkpointer itself needs in `about`. */
export interface Stored<About> {
  readonly about: About
  readonly type: string
  readonly data: Uint8Array
}

export interface AboutCheckpoint {
  /** The id of the thread, if the keys have only its hash. */
  readonly thread?: string | undefined
  readonly parent?: string | undefined
  /** Each channel, with the id of the checkpoint under which its value is stored. */
  readonly values: readonly (readonly [channel: string, checkpoint: string])[]
}

export interface AboutWrite {
  readonly task: string
  readonly path: string
  readonly index: number
  readonly channel: string
  /** If true, the data is the list of all ordinary writes of the task, each as `[index, channel, value]`. */
  readonly isPacked?: boolean
}

const part = encodeURIComponent
/**
 * Longer thread ids are hashed. That is compatible with earlier releases, because the checkpoint key of such a thread
 * would have been too long for them to store.
 */
const MAX_THREAD_PART = 983
/** The first character of a hashed thread id. `part` never produces this character. */
const HASHED = '#'

/** Whether a thread's id is replaced by its hash, so that its keys stay short and sorted. */
export function isHashedThread(thread: string): boolean {
  return part(thread).length > MAX_THREAD_PART
}

function threadPart(thread: string): string {
  return isHashedThread(thread) ? HASHED + createHash('sha256').update(thread).digest('hex') : part(thread)
}

export const keys = {
  thread: (thread: string): string => `${threadPart(thread)}/`,
  head: ({ thread, ns }: Place): string => `${threadPart(thread)}/head/${part(ns)}`,
  writer: (thread: string): string => `${threadPart(thread)}/writer`,
  checkpoints: (thread: string, ns?: string): string =>
    `${threadPart(thread)}/at/${ns === undefined ? '' : `${part(ns)}/`}`,
  checkpoint: ({ thread, ns }: Place, id: string): string => `${threadPart(thread)}/at/${part(ns)}/${part(id)}`,
  value: ({ thread, ns }: Place, id: string, channel: string): string =>
    `${threadPart(thread)}/value/${part(ns)}/${part(id)}/${part(channel)}`,
  writes: ({ thread, ns }: Place, id: string): string => `${threadPart(thread)}/write/${part(ns)}/${part(id)}/`,
  write: (place: Place, id: string, task: string, index: number): string =>
    `${keys.writes(place, id)}${part(task)}/${index}`,
}

/** The checkpoint that a key names, or undefined for another kind of key. A hashed `thread` is undefined. */
export function checkpointOf(key: string): { thread: string | undefined; ns: string; id: string } | undefined {
  const [thread, kind, ns, id] = key.split('/').map(decodeURIComponent) as [string, string, string, string]
  return kind === 'at' ? { thread: key.startsWith(HASHED) ? undefined : thread, ns, id } : undefined
}

const NEWLINE = 10

/** Encodes a record as a line of JSON, followed by the serialized data. */
export function encode({ about, type, data }: Stored<unknown>): Uint8Array {
  return Buffer.concat([Buffer.from(`${JSON.stringify([type, about])}\n`), Buffer.from(data)])
}

export function decode<About>(bytes: Uint8Array): Stored<About> {
  const end = bytes.indexOf(NEWLINE)
  const [type, about] = JSON.parse(new TextDecoder().decode(bytes.subarray(0, end))) as [string, About]
  return { about, type, data: bytes.slice(end + 1) }
}
