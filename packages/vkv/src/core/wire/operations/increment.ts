// The encoding of an increment of a decimal number (PROTOCOL 9).
//
//   u8 kind · u8 flags · u8 n · n × guard · u16 n · key · u53 amount · [u53 ttlMs]
//   reply:  u8 0 · u53 version · u8 existed · u8 negative · u53 number · u53 ttlMs (0: none)
//           |  u8 8 (not a number) | u8 9 (out of range)       or the reply of a rejected write
import { DecodeError, MAX_TTL_MS, Reader, messageWriter, type Writer, type Index, type Millis } from '@coppice/protocol'
import { guardsEnd, keyEnd, writeGuard, writeKey, type Guard } from '../operation-parts.ts'
import { decodeWriteReply, readTtl, WRITE_OK, type WriteReply } from '../replies/replies.ts'
import { wholeNumber } from '../whole-number.ts'

export const OP_INCREMENT = 90

const FLAG_TTL = 1
const FLAG_NEGATIVE = 2

/** The key's value is not a valid decimal integer. */
export const INCREMENT_NO_NUMBER = 8
/** The sum would not be a safe integer. */
export const INCREMENT_OUT_OF_RANGE = 9

/** Encodes an increment. `by` is a safe integer. `ttlMs` applies only to a new key; an existing key keeps its TTL. */
export function encodeIncrement(
  key: Uint8Array,
  by: number,
  ttlMs?: Millis,
  guards: readonly Guard[] = [],
): Uint8Array {
  const w = messageWriter(32 + key.length)
  w.u8(OP_INCREMENT)
  w.u8((ttlMs === undefined ? 0 : FLAG_TTL) | (by < 0 ? FLAG_NEGATIVE : 0))
  w.u8(guards.length)
  for (const guard of guards) writeGuard(w, guard)
  writeKey(w, key)
  w.u53(Math.abs(by))
  if (ttlMs !== undefined) w.u53(ttlMs)
  return w.view()
}

/** The fields of `ParsedOperation` that `parseIncrement` sets. */
export interface IncrementFields {
  guards: number
  guardsAt: number
  keyStart: number
  keyEnd: number
  by: number
  ttlMs: Millis
}

/** Parses [start, end). Returns a message if the operation is invalid. */
export function parseIncrement(op: IncrementFields, b: Uint8Array, start: number, end: number): string | undefined {
  if (start + 3 > end) return 'increment is truncated'
  const flags = b[start + 1]!
  if ((flags & ~(FLAG_TTL | FLAG_NEGATIVE)) !== 0) return `increment has unknown flags ${flags}`
  op.guards = b[start + 2]!
  op.guardsAt = start + 3
  const keyAt = guardsEnd(b, start + 3, end, op.guards, 'increment')
  if (typeof keyAt === 'string') return keyAt
  const at = keyEnd(b, keyAt, end, 'increment: key')
  if (typeof at === 'string') return at
  op.keyStart = keyAt + 2
  op.keyEnd = at
  const by = wholeNumber(b, at, end)
  if (by < 0) return 'increment: its number is truncated or above 2^53'
  op.by = (flags & FLAG_NEGATIVE) === 0 ? by : -by
  op.ttlMs = 0
  if ((flags & FLAG_TTL) === 0)
    return at + 8 === end ? undefined : `increment: ${end - at - 8} unexpected trailing bytes`
  op.ttlMs = wholeNumber(b, at + 8, end)
  if (op.ttlMs < 1 || op.ttlMs > MAX_TTL_MS) return `increment: ttl of ${op.ttlMs} ms is not between 1 ms and ten years`
  return at + 16 === end ? undefined : `increment: ${end - at - 16} unexpected trailing bytes`
}

/** Returns whether the increment has a TTL, and so depends on the log time. */
export function hasTtl(b: Uint8Array, start: number): boolean {
  return (b[start + 1]! & FLAG_TTL) !== 0
}

/** The result of an increment. */
export type IncrementReply =
  | {
      readonly kind: 'counted'
      readonly version: Index
      readonly existed: boolean
      readonly value: number
      /** The key's remaining TTL in ms, or undefined if it has none. */
      readonly ttlMs: Millis | undefined
    }
  | { readonly kind: 'noNumber' | 'outOfRange' }
  | Exclude<WriteReply, { kind: 'ok' | 'mismatch' }>

export function writeCounted(out: Writer, index: Index, existed: boolean, value: number, ttlMs: Millis): void {
  out.u8(WRITE_OK)
  out.u53(index)
  out.u8(existed ? 1 : 0)
  out.u8(value < 0 ? 1 : 0)
  out.u53(Math.abs(value))
  out.u53(ttlMs)
}

/** Decodes the reply to an increment. Throws DecodeError if it is malformed. */
export function decodeIncrementReply(bytes: Uint8Array): IncrementReply {
  const r = new Reader(bytes)
  const status = r.u8()
  if (status === INCREMENT_NO_NUMBER) return { kind: 'noNumber' }
  if (status === INCREMENT_OUT_OF_RANGE) return { kind: 'outOfRange' }
  if (status === WRITE_OK) {
    const done = { kind: 'counted', version: r.u53(), existed: r.u8() === 1 } as const
    const isNegative = r.u8() === 1
    const size = r.u53()
    return { ...done, value: isNegative ? -size : size, ttlMs: readTtl(r, true) }
  }
  const reply = decodeWriteReply(bytes)
  if (reply.kind === 'ok' || reply.kind === 'mismatch')
    throw new DecodeError(`the reply to an increment has the unknown status ${status}`)
  return reply
}
