// The encoding of a range deletion (PROTOCOL 9). One entry deletes a bounded number of keys. The reply names the last
// key visited, and the next operation continues from there.
//
//   u8 kind · u8 n · n × guard · u53 before · u8 start is exclusive · u16 n · start · u16 n · end
//   reply:  u8 0 · u53 index · u32 deleted · u8 more · [last key …]      or the reply of a rejected write
import { copyOf, DecodeError, Reader, Writer, type Index } from '@coppice/protocol'
import { guardsEnd, readU16, writeGuard, writeKey, type Guard } from '../operation-parts.ts'
import { boundsOf, boundsProblem, type KeySpan } from '../queries/queries.ts'
import { WRITE_BLOCKED, WRITE_FENCED, WRITE_OK } from '../replies/replies.ts'
import { wholeNumber } from '../whole-number.ts'

export const OP_DELETE_RANGE = 80

/** Encodes a range deletion. Keys written at or after the index `before` are kept; 0 deletes all keys. */
export function encodeDeleteRange(span: KeySpan, before: Index, guards: readonly Guard[] = []): Uint8Array {
  const { start, behindStart, end } = boundsOf(span)
  const w = new Writer(32 + start.length + end.length)
  w.u8(OP_DELETE_RANGE)
  w.u8(guards.length)
  for (const guard of guards) writeGuard(w, guard)
  w.u53(before)
  w.u8(behindStart ? 1 : 0)
  writeKey(w, start)
  writeKey(w, end)
  return w.view()
}

/** A parsed range deletion, as positions in its buffer. */
export class ParsedDeleteRange {
  guards = 0
  guardsAt = 0
  /** Keys written at or after this index are kept. With 0, all keys of the range are deleted. */
  before: Index = 0
  behindStart = false
  /** The offset of the two length-prefixed bounds, the lower one first. */
  boundsAt = 0

  /** Parses [start, end). Returns a message if the operation is invalid. */
  parse(b: Uint8Array, start: number, end: number): string | undefined {
    if (start + 2 > end) return 'deleteRange is truncated'
    this.guards = b[start + 1]!
    this.guardsAt = start + 2
    const at = guardsEnd(b, start + 2, end, this.guards, 'deleteRange')
    if (typeof at === 'string') return at
    this.before = wholeNumber(b, at, end)
    if (this.before < 0) return 'deleteRange: before is not a valid index'
    if (at + 9 > end) return 'deleteRange is truncated'
    if (b[at + 8]! > 1) return `deleteRange has unknown flags ${b[at + 8]}`
    this.behindStart = b[at + 8] === 1
    this.boundsAt = at + 9
    return boundsProblem('deleteRange', b, this.boundsAt, end)
  }

  get startAt(): number {
    return this.boundsAt + 2
  }
  startEnd(b: Uint8Array): number {
    return this.startAt + readU16(b, this.boundsAt)
  }
}

/** The result of one entry of a range deletion. */
export type DeleteRangeReply =
  | {
      readonly kind: 'ok'
      readonly index: Index
      readonly deleted: number
      /** The deletion continues after this key. Undefined if the range is finished. */
      readonly last: Uint8Array | undefined
    }
  | { readonly kind: 'fenced'; readonly guard: number; readonly fence: Index }
  | { readonly kind: 'blocked'; readonly waitMs: number }

/** The offset of `more` in a successful reply. */
const MORE_AT = 13

/** Returns whether the reply reports that only a part of the range has been deleted. */
export function isRangeUnfinished(reply: Uint8Array): boolean {
  return reply[0] === WRITE_OK && reply[MORE_AT] === 1
}

/** Decodes the reply to a range deletion. Throws DecodeError if it is malformed. */
export function decodeDeleteRangeReply(bytes: Uint8Array): DeleteRangeReply {
  const r = new Reader(bytes)
  const status = r.u8()
  if (status === WRITE_FENCED) return { kind: 'fenced', guard: r.u8(), fence: r.u53() }
  if (status === WRITE_BLOCKED) return { kind: 'blocked', waitMs: r.u32() }
  if (status !== WRITE_OK) throw new DecodeError(`the reply to deleteRange has the unknown status ${status}`)
  return { kind: 'ok', index: r.u53(), deleted: r.u32(), last: r.u8() === 1 ? copyOf(r.rest()) : undefined }
}
