// Calls to other groups. Each call waits in the outbox, in the queue for its target group. A courier, which runs in the
// primary's process, delivers the oldest calls of a queue as a batch and brings the replies back as a batch.
import { INDEXES_OF_A_LIFE, type Index, type Millis } from '@coppice/protocol'
import type { WorkContext } from '../context.ts'
import type { Data } from '../data/data.ts'
import type { Effect, GroupCall, Outbox, SentCall, SentCalls } from '../root.ts'

/** Calls or replies with their call numbers, in ascending order. */
export type Numbered = readonly (readonly [number: number, bytes: Uint8Array])[]

/** The outcome of a call, as its `then` command receives it. */
export type Answer =
  | { readonly result: Data }
  | { readonly error: { readonly name: string; readonly message: string; readonly code?: Data } }

/** The limits of one batch. A larger call is sent alone. */
const MAX_BATCH_CALLS = 64
const MAX_BATCH_BYTES = 64 * 1024

/**
 * The target of a call that a group makes to itself. The empty string is not a valid group name, so it cannot collide
 * with one.
 */
export const OWN_GROUP = ''
/** The name of the built-in effect that asks the courier to deliver the queued calls for one group. */
export const DELIVER = '$deliver'
/** The built-in command with which a courier reports replies and fetches the next batch. */
export const ACKNOWLEDGMENT = '$heard'
/** The effect name under which a failed call is listed among the dead effects, which wait for an operator. */
export const DEAD_CALL = '$call'

/**
 * The input of the ACKNOWLEDGMENT command: the replies that a courier has received from `group`. A courier's first request has
 * no replies.
 */
export interface Acknowledgment {
  readonly group: string
  /** Encoded replies. */
  readonly answers?: Numbered
}
/** The next batch of a queue. */
export interface NextCalls {
  readonly calls: Numbered
  /** The Unix time at which the calling group's log began. */
  readonly since: Millis
  /** Identifies the calling group's latest restore: see `SentCalls.born`. */
  readonly born?: Index
}
/** The replies of one batch, after their `then` commands have run. */
export interface Settled {
  readonly group: string
  /**
   * The finished calls. `dead` is set if the call failed and has no `then` command, or if its `then` command failed.
   */
  readonly finished: readonly { readonly number: number; readonly dead: Effect | undefined }[]
  readonly since: Millis
  /** The entry that reports the replies. */
  readonly index: Index
}

/** Returns true for a well-formed batch of calls or replies. */
export function isNumbered(input: unknown): input is Numbered {
  if (!Array.isArray(input) || input.length > MAX_BATCH_CALLS) return false
  let last = 0
  return input.every((each: unknown) => {
    if (!Array.isArray(each)) return false
    const [number, bytes] = each as [unknown, unknown]
    const isNext = Number.isSafeInteger(number) && (number as number) > last
    last = number as number
    return isNext && bytes instanceof Uint8Array
  })
}

/** Returns true for a well-formed input of ACKNOWLEDGMENT. */
export function isAcknowledgment(input: unknown): input is Acknowledgment {
  const { group, answers = [] } = (input ?? {}) as Partial<Acknowledgment>
  return typeof group === 'string' && isNumbered(answers)
}

export function addCall(
  outbox: Outbox,
  group: string,
  call: SentCall,
  context: Pick<WorkContext, 'serial' | 'now' | 'addEffect'>,
): void {
  outbox.calls ??= { last: 0, rows: new Map() }
  const { calls } = outbox
  const queue = calls.rows.get(group)
  calls.last++
  if (queue !== undefined) return void queue.set(calls.last, call)
  calls.rows.set(group, new Map([[calls.last, call]]))
  context.addEffect(context.serial(), { name: DELIVER, payload: { group }, tries: 0, notBefore: context.now })
}

/** Returns the dead-letter record of a failed call, which is stored until an operator retries the call. */
export const deadCall = (call: GroupCall, error: string): Effect => ({
  name: DEAD_CALL,
  payload: { ...call },
  tries: 1,
  notBefore: 0,
  error,
})

/**
 * Pairs each reply with the oldest unanswered call in the group's queue. Repeated and out-of-order replies are ignored.
 */
export function answeredCalls(
  outbox: Outbox,
  { group, answers = [] }: Acknowledgment,
): readonly { readonly number: number; readonly sent: SentCall; readonly reply: Uint8Array }[] {
  const queue = outbox.calls?.rows.get(group)?.entries()
  const answered = []
  let first = queue?.next().value
  for (const [number, reply] of answers) {
    if (first?.[0] !== number) continue
    answered.push({ number, sent: first[1], reply })
    first = queue!.next().value
  }
  return answered
}

/** Removes the finished calls from their queue, and returns the next batch. */
export function nextCalls(
  { calls, dead }: Outbox,
  { group, finished, since, index }: Settled,
  context: Pick<WorkContext, 'serial'>,
): NextCalls | undefined {
  const queue = calls?.rows.get(group)
  if (queue === undefined) return undefined
  for (const { number, dead: effect } of finished) {
    queue.delete(number)
    if (effect !== undefined) dead.set(context.serial(), effect)
  }
  if (queue.size === 0) {
    calls!.rows.delete(group)
    return undefined
  }
  noteOlderRestore(calls!, index)
  const batch: (readonly [number, Uint8Array])[] = []
  let bytes = 0
  for (const [number, { call }] of queue) {
    bytes += call.length
    if (batch.length > 0 && bytes > MAX_BATCH_BYTES) break
    batch.push([number, call])
    if (batch.length === MAX_BATCH_CALLS) break
  }
  return { calls: batch, since, ...(calls!.born === undefined ? {} : { born: calls!.born }) }
}

/**
 * Sets `born` if a release up to 0.10.0 has restored the group before entry `index`. Such a restore has left the state
 * unchanged, and has continued the log in a new range of indexes.
 */
export function noteOlderRestore(calls: SentCalls, index: Index): void {
  const lifeOf = (each: Index): number => Math.floor(each / INDEXES_OF_A_LIFE)
  if (calls.isBornExact !== true && lifeOf(index) > lifeOf(calls.born ?? 0)) calls.born = index
}
