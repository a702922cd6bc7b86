// The encoding of an operation with an idempotency key, which is the caller's own name for it and precedes it.
//
//   u8 kind · u8 flags · u53 keepMs · u8 n · idempotency key · [u32 n · known as] · operation
//
// The operation is a single-key write, a transaction, a merge or an increment.
import { MAX_IDEMPOTENCY_KEY_BYTES, MAX_TTL_MS, readU32, Writer, type Millis } from '@coppice/protocol'
import { OP_INCREMENT } from './increment.ts'
import { OP_MERGE } from './merge-operations.ts'
import { OP_TXN, OP_TXN_TIMED } from './txn-operations.ts'
import { wholeNumber } from '../whole-number.ts'

export const OP_ONCE = 20

/**
 * Marks the operation as an update (a read-modify-write). A retry of an update counts as the same operation even if it
 * writes a different value.
 */
const FLAG_ANY_VALUE = 1
const FLAG_KNOWN_AS = 2
const HEAD_BYTES = 11
/** The highest operation kind that is a single-key write. */
const LAST_WRITE = 3
/** The other operations that accept an idempotency key. */
const NAMED: ReadonlyMap<number, string> = new Map([
  [OP_TXN, 'a transaction'],
  [OP_TXN_TIMED, 'a transaction'],
  [OP_MERGE, 'a merge'],
  [OP_INCREMENT, 'an increment'],
])

/** An idempotency key with its options. */
export interface Once {
  /** 1–128 bytes. */
  readonly key: Uint8Array
  /** How long the reply is stored, in ms. */
  readonly keepMs: Millis
  /**
   * True for an update (a read-modify-write). A retry of an update counts as the same operation even if it writes a
   * different value.
   */
  readonly anyValue?: boolean
  /** The operation by which repetitions are recognized, if it is not the one that runs (vkv/11). */
  readonly knownAs?: Uint8Array | undefined
}

/** The fields of `ParsedOperation` that `parseOnce` sets. */
export interface OnceFields {
  onceStart: number
  onceEnd: number
  keepMs: Millis
  anyValue: boolean
  innerStart: number
  knownStart: number
  knownEnd: number
}

/** Wraps an operation so that it runs only once, however often it is sent with this idempotency key. */
export function encodeOnce(once: Once, operation: Uint8Array): Uint8Array {
  const w = new Writer(HEAD_BYTES + once.key.length + operation.length)
  w.u8(OP_ONCE)
  w.u8(once.anyValue === true ? FLAG_ANY_VALUE : once.knownAs === undefined ? 0 : FLAG_KNOWN_AS)
  w.u53(once.keepMs)
  w.u8(once.key.length)
  w.raw(once.key)
  if (once.knownAs !== undefined) {
    w.u32(once.knownAs.length)
    w.raw(once.knownAs)
  }
  w.raw(operation)
  return w.view()
}

/** Parses the idempotency header. Returns the offset of the inner operation, or a message if it is invalid. */
export function parseOnce(op: OnceFields, b: Uint8Array, start: number, end: number): number | string {
  if (start + HEAD_BYTES > end) return 'idempotency key is truncated'
  const flags = b[start + 1]!
  if (flags > FLAG_KNOWN_AS) return `idempotency key has unknown flags ${flags}`
  op.anyValue = flags === FLAG_ANY_VALUE
  op.keepMs = wholeNumber(b, start + 2, end)
  if (op.keepMs < 1 || op.keepMs > MAX_TTL_MS) {
    return `idempotency key is kept for ${op.keepMs} ms, not between 1 ms and ten years`
  }
  const length = b[start + 10]!
  if (length === 0) return 'idempotency key is empty'
  if (length > MAX_IDEMPOTENCY_KEY_BYTES) {
    return `idempotency key of ${length} bytes is above the limit of ${MAX_IDEMPOTENCY_KEY_BYTES}`
  }
  op.onceStart = start + HEAD_BYTES
  op.onceEnd = op.onceStart + length
  op.innerStart = op.onceEnd
  op.knownStart = op.onceEnd
  op.knownEnd = end
  if (flags === FLAG_KNOWN_AS && op.onceEnd + 4 > end) return 'idempotency key is truncated'
  if (flags === FLAG_KNOWN_AS) {
    op.knownStart += 4
    op.knownEnd = op.knownStart + readU32(b, op.onceEnd)
    op.innerStart = op.knownEnd
  }
  if (op.innerStart >= end || op.knownStart === op.knownEnd) return 'operation is empty'
  const kind = b[op.innerStart]!
  if (b[op.knownStart] !== kind) return 'an operation cannot be known as one of another kind'
  if (kind >= 1 && kind <= LAST_WRITE) return op.innerStart
  if (!NAMED.has(kind)) return `operation ${kind} takes no idempotency key`
  // Only a single-key write can be marked as an update. The other operations are identified by all their bytes.
  return op.anyValue ? `${NAMED.get(kind)} cannot be marked as an update` : op.innerStart
}
