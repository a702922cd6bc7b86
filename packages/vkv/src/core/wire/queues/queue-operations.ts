// The operations that concern a whole queue (vkv/14; PROTOCOL 9, rules Q10 and Q11).
//
//   limit:  u8 93 · u16 n · queue · u8 change · [limit]         reply: u8 whether the queue had a limit or a pause
//           limit:  u32 running (2^32 − 1: any number) · u32 starts (0: no rate) · u53 per ms
//   clear:  u8 94 · u16 n · queue · u8 state · u53 minimum age · u16 n · cursor
//           reply: u32 deleted jobs · cursor (empty at the end)
//           cursor: u53 log time of the first batch · the place and id of the last visited job
import { EMPTY_BYTES, Reader, readU32, Writer, type Millis } from '@coppice/protocol'
import { keyEnd, readU16, writeKey } from '../operation-parts.ts'
import { wholeNumber } from '../whole-number.ts'
import { JOB_STATES, queueNameEnd, type JobState } from './job-names.ts'
import { isPause, readName } from './work.ts'

export const OP_LIMIT_QUEUE = 93
export const OP_CLEAR_QUEUE = 94

/** The maximum of both numbers in a limit. */
export const MAX_LIMIT = 1_000_000_000
const ANY_NUMBER = 0xffff_ffff
const LIMIT_BYTES = 16

export interface StoredLimit {
  readonly running?: number
  readonly rate?: { readonly max: number; readonly perMs: Millis }
}

/**
 * A limit replaces the stored one, but leaves a pause, because applications set their limits whenever they start. `resume`
 * also lifts a limit of no running jobs.
 */
export type LimitChange = StoredLimit | (typeof CHANGES)[number]
const CHANGES = ['remove', 'pause', 'resume'] as const

export type ClearedState = Exclude<JobState, 'running'>

export interface ClearRequest {
  readonly queue: Uint8Array
  readonly state: ClearedState
  readonly minAgeMs: Millis
  /** Empty in the first batch. */
  readonly cursor: Uint8Array
}

export function encodeLimit(queue: Uint8Array, change: LimitChange): Uint8Array {
  const w = new Writer(4 + queue.length + LIMIT_BYTES)
  w.u8(OP_LIMIT_QUEUE)
  writeKey(w, queue)
  w.u8(typeof change === 'string' ? CHANGES.indexOf(change) : CHANGES.length)
  if (typeof change !== 'string') writeLimit(w, change)
  return w.view()
}

export function writeLimit(w: Writer, { running = ANY_NUMBER, rate }: StoredLimit): void {
  w.u32(running)
  w.u32(rate?.max ?? 0)
  w.u53(rate?.perMs ?? 0)
}

export function readLimit(r: Reader): StoredLimit {
  const [running, max, perMs] = [r.u32(), r.u32(), r.u53()]
  return { ...(running !== ANY_NUMBER && { running }), ...(max > 0 && { rate: { max, perMs } }) }
}

export function encodeClear({ queue, state, minAgeMs, cursor }: ClearRequest): Uint8Array {
  const w = new Writer(16 + queue.length + cursor.length)
  w.u8(OP_CLEAR_QUEUE)
  writeKey(w, queue)
  w.u8(JOB_STATES.indexOf(state))
  w.u53(minAgeMs)
  writeKey(w, cursor)
  return w.view()
}

/** The cursor is empty after the last batch. */
export function decodeClearReply(reply: Uint8Array): { readonly deleted: number; readonly cursor: Uint8Array } {
  return { deleted: readU32(reply, 0), cursor: reply.length === 4 ? EMPTY_BYTES : reply.subarray(4) }
}

/** Returns why the operation in [start, end) is invalid, or undefined if it is valid. */
export function queueOperationProblem(b: Uint8Array, start: number, end: number): string | undefined {
  const what = b[start] === OP_LIMIT_QUEUE ? 'limit' : 'clear'
  const at = queueNameEnd(b, start + 1, end, what)
  if (typeof at === 'string') return at
  return at < end && (what === 'limit' ? isLimit : isClear)(b, at, end) ? undefined : `${what} is malformed`
}

function isLimit(b: Uint8Array, at: number, end: number): boolean {
  if (b[at] !== CHANGES.length) return b[at]! < CHANGES.length && at + 1 === end
  if (at + 1 + LIMIT_BYTES !== end || !isPause(b, at + 9, end)) return false
  return readU32(b, at + 5) === 0 || wholeNumber(b, at + 9, end) > 0
}

function isClear(b: Uint8Array, at: number, end: number): boolean {
  const state = JOB_STATES[b[at]!]
  if (state === undefined || state === 'running' || wholeNumber(b, at + 1, end) < 0) return false
  return keyEnd(b, at + 9, end, 'cursor', true) === end && (at + 11 === end || wholeNumber(b, at + 11, end) >= 0)
}

/** In these three functions, the operation at `start` is valid, and the bytes of the result are views into `b`. */
export function queueOfOperation(b: Uint8Array, start: number): Uint8Array {
  return b.subarray(start + 3, start + 3 + readU16(b, start + 1))
}

export function decodeLimit(
  b: Uint8Array,
  start: number,
): { readonly queue: Uint8Array; readonly change: LimitChange } {
  const r = new Reader(b, start + 1)
  return { queue: readName(r), change: CHANGES[r.u8()] ?? readLimit(r) }
}

export function decodeClear(b: Uint8Array, start: number): ClearRequest {
  const r = new Reader(b, start + 1)
  return { queue: readName(r), state: JOB_STATES[r.u8()] as ClearedState, minAgeMs: r.u53(), cursor: readName(r) }
}
