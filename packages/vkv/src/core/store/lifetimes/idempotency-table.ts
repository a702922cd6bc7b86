// Idempotency keys. A write or transaction that has an idempotency key runs only once while its reply is stored,
// however many processes send it. This differs from the exactly-once table, which deduplicates only the requests of one
// clerk. An idempotency key is chosen by the caller, so it also works across a crash of the calling process.
//
//   key → u53 expiry · u32 length, u32 crc and u32 hash of the operation · reply [· u8 has value · value]
//
// Only operations that wrote are stored. A failed comparison, a lost lock, a rejection or a read-only transaction
// changed nothing, so the operation runs again on retry. The stored reply of a transaction includes the results of its
// gets, and is limited to MAX_STORED_REPLY_BYTES like any transaction reply.
import { MAX_IDEMPOTENCY_BYTES, MAX_IDEMPOTENCY_KEYS, readU53, Writer } from '@coppice/protocol'
import type { BytesPort, Index, Millis } from '@coppice/protocol'
import { EXPIRY_ONCE, type ExpiryIndex } from '../../table/expiry-index.js'
import { hashKey } from '../../table/hash-index.js'
import type { Table } from '../../table/table.js'
import type { ParsedOperation } from '../../wire/operations/operations.js'
import { endOf } from './session-table.js'

const HEAD_BYTES = 20
/**
 * The number of leading bytes of an operation that are hashed for its fingerprint, in addition to the CRC of all its
 * bytes.
 */
const HASHED_BYTES = 4_096

export type Known = 'new' | 'same' | 'other'

export class IdempotencyTable {
  readonly table: Table
  /** The total size of all keys and records in bytes. */
  bytes = 0
  readonly #expiries: ExpiryIndex
  readonly #port: BytesPort
  readonly #record = new Writer(128)
  readonly #head = new Writer(HEAD_BYTES)
  /** The handle from the last `find`. */
  #handle = 0

  constructor(table: Table, expiries: ExpiryIndex, port: BytesPort) {
    this.table = table
    this.#expiries = expiries
    this.#port = port
  }

  get full(): boolean {
    return this.table.count >= MAX_IDEMPOTENCY_KEYS || this.bytes >= MAX_IDEMPOTENCY_BYTES
  }

  /** Returns whether the idempotency key is new, was used for the same operation, or was used for another. */
  find(op: ParsedOperation, b: Uint8Array): Known {
    const handle = this.table.find(b, op.onceStart, op.onceEnd)
    this.#handle = handle
    if (handle === 0) return 'new'
    this.#describe(op, b)
    const mine = this.#record.buffer
    const head = this.#copyHead(handle)
    for (let i = 8; i < HEAD_BYTES; i++) if (mine[i] !== head[i]) return 'other'
    return 'same'
  }

  /** Encodes the stored reply. The last `find` must have returned 'same'. */
  writeReply(out: Writer): void {
    const at = out.length
    this.table.writeValue(this.#handle, out)
    out.buffer.copyWithin(at, at + HEAD_BYTES, out.length)
    out.length -= HEAD_BYTES
  }

  /** Stores reply[start, end) for the operation. The last `find` must have returned 'new'. */
  keep(
    index: Index,
    now: Millis,
    op: ParsedOperation,
    b: Uint8Array,
    reply: Uint8Array,
    start: number,
    end: number,
  ): void {
    const w = this.#record
    this.#describe(op, b)
    const expiry = endOf(now, op.keepMs)
    w.reset()
    w.u53(expiry)
    w.length = HEAD_BYTES
    w.rawRange(reply, start, end)
    if (op.anyValue) {
      w.u8(op.hasNext ? 1 : 0)
      if (op.hasNext) w.rawRange(b, op.nextStart, op.nextEnd)
    }
    this.table.put(0, index, b, op.onceStart, op.onceEnd, w.buffer, 0, w.length)
    this.#expiries.add(index, expiry, EXPIRY_ONCE, b, op.onceStart, op.onceEnd)
    this.bytes += op.onceEnd - op.onceStart + w.length
  }

  remove(index: Index, key: Uint8Array, start: number, end: number): void {
    const handle = this.table.find(key, start, end)
    if (handle === 0) return
    this.bytes -= end - start + this.table.valueLengthOf(handle)
    this.#expiries.remove(index, readU53(this.#copyHead(handle), 0), EXPIRY_ONCE, key, start, end)
    this.table.remove(handle, index)
  }

  /** Writes the operation's fingerprint into the record header. */
  #describe(op: ParsedOperation, b: Uint8Array): void {
    // For an update, the fingerprint covers only the key and not the value, because a retry may compute a different
    // value. The first attempt that succeeds wins.
    const start = op.anyValue ? op.keyStart : op.knownStart
    const end = op.anyValue ? op.keyEnd : op.knownEnd
    const w = this.#record
    w.reset()
    w.u53(0)
    w.u32(((end - start) << 1) | (op.anyValue ? 1 : 0))
    w.u32(this.#port.crc32(b, start, end))
    w.u32(hashKey(b, start, Math.min(end, start + HASHED_BYTES)))
  }

  #copyHead(handle: number): Uint8Array {
    const w = this.#head
    w.reset()
    w.raw(this.table.valueOf(handle).subarray(0, HEAD_BYTES))
    return w.buffer
  }
}
