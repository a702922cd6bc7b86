// Idempotency keys. A write or transaction that has an idempotency key runs only once while its reply is stored,
// however many processes send it. This differs from the exactly-once table, which deduplicates only the requests of one
// clerk. An idempotency key is chosen by the caller, so it also works across a crash of the calling process.
//
//   name → u53 expiry · u32 length, u32 crc and u32 hash of the operation · reply [· u8 has value · value]
//   name: key,  or, for a token from vkv/12 on,  u8 OWNED · u8 n · key · the token's serial (8 bytes, big-endian)
//
// A caller sees all records of its key, except those of the tokens with which it can write no common key.
//
// Only operations that wrote are stored. A failed comparison, a lost lock, a rejection or a read-only transaction
// changed nothing, so the operation runs again on retry. The stored reply of a transaction includes the results of its
// gets, and is limited to MAX_STORED_REPLY_BYTES like any transaction reply.
import {
  assert,
  MAX_IDEMPOTENCY_BYTES,
  MAX_IDEMPOTENCY_KEY_BYTES,
  MAX_IDEMPOTENCY_KEYS,
  readU53,
  Writer,
  TokenCounts,
} from '@coppice/protocol'
import type { BytesPort, Index, Millis } from '@coppice/protocol'
import type { Asker } from '@coppice/replica'
import { EXPIRY_ONCE, ID_BYTES, readOrdered, writeOrdered, type ExpiryIndex } from '../../table/expiry-index.ts'
import { hashKey } from '../../table/hash-index.ts'
import type { Table } from '../../table/table.ts'
import { withoutJsonMarks } from '../../wire/operations/json-conditions.ts'
import { OP_MERGE, withoutSenders } from '../../wire/operations/merge-operations.ts'
import type { ParsedOperation } from '../../wire/operations/operations.ts'
import { OP_TXN, OP_TXN_TIMED } from '../../wire/operations/txn-operations.ts'
import { withoutNotes } from '../../wire/queues/job-notes.ts'
import type { Owners } from './owners.ts'
import { endOf } from './session-table.ts'

const HEAD_BYTES = 20
/** No UTF-8 text contains this byte. */
const OWNED = 0xff
/** The bytes by which a token's name for a key is longer than the key. They do not count against the limit. */
const OWNED_BYTES = 2 + ID_BYTES
/**
 * The number of leading bytes of an operation that are hashed for its fingerprint, in addition to the CRC of all its
 * bytes.
 */
const HASHED_BYTES = 4_096

export type Known = 'new' | 'same' | 'other'

export class IdempotencyTable {
  readonly table: Table
  /** The number of records, by token. */
  readonly counts = new TokenCounts()
  /** The size of the keys and their records in bytes, by token. */
  readonly sizes = new TokenCounts()
  readonly #expiries: ExpiryIndex
  readonly #owners: Owners
  readonly #port: BytesPort
  readonly #name = new Writer(OWNED_BYTES + MAX_IDEMPOTENCY_KEY_BYTES)
  readonly #record = new Writer(128)
  readonly #head = new Writer(HEAD_BYTES)
  /** The handle from the last `find`. */
  #handle = 0

  constructor(table: Table, expiries: ExpiryIndex, owners: Owners, port: BytesPort) {
    this.table = table
    this.#expiries = expiries
    this.#owners = owners
    this.#port = port
  }

  /** Whether the current caller can store no further key. */
  get full(): boolean {
    const owners = this.#owners
    const token = owners.storedCaller
    return (
      owners.isFull(this.counts, token, MAX_IDEMPOTENCY_KEYS) || owners.isFull(this.sizes, token, MAX_IDEMPOTENCY_BYTES)
    )
  }

  /** Counts the records, after a snapshot has been loaded that states their total size. */
  loaded(bytes: number): void {
    const { table } = this
    table.scan(Uint8Array.of(OWNED), 0, 1, false, (handle) => {
      this.#count(
        table.pageOf(handle),
        table.keyOffset(handle),
        table.valueOffset(handle),
        table.valueLengthOf(handle),
        1,
      )
      return true
    })
    this.counts.add(0, table.count - this.counts.total)
    this.sizes.add(0, bytes - this.sizes.total)
  }

  /**
   * Returns whether the idempotency key is new to the caller, was used for the same operation, or was used only for
   * another.
   */
  find(op: ParsedOperation, b: Uint8Array, asker: Asker | undefined): Known {
    const { table } = this
    const unowned = table.find(b, op.onceStart, op.onceEnd)
    let known: Known = unowned === 0 ? 'new' : this.#compare(unowned, op, b)
    if (known === 'same' || !this.#owners.hasOwnLimits || this.counts.of(0) === table.count) return known
    const { buffer, length } = this.#ownedName(op, b)
    table.scan(buffer, 0, length, false, (handle) => {
      if (!table.hasPrefix(handle, buffer, 0, length)) return false
      const token = tokenOf(table.pageOf(handle), table.keyOffset(handle), table.valueOffset(handle))
      const isSeparate = asker?.isSeparateFrom?.(token, this.#owners.separatesEndedTokens) === true
      if (token !== 0 && !isSeparate) known = this.#compare(handle, op, b)
      return known !== 'same'
    })
    return known
  }

  /** Whether the operation repeats one of any caller. It serves code that runs before the caller's entry is applied. */
  isRepetition(op: ParsedOperation, b: Uint8Array): boolean {
    return op.onceEnd > op.onceStart && this.find(op, b, undefined) === 'same'
  }

  #compare(handle: number, op: ParsedOperation, b: Uint8Array): Known {
    this.#handle = handle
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
    const name = this.#nameOf(op, b)
    const { length } = name
    assert(this.table.find(name, 0, length) === 0, 'a caller sees its own records')
    this.table.put(0, index, name, 0, length, w.buffer, 0, w.length)
    this.#count(name, 0, length, w.length, 1)
    this.#expiries.add(index, expiry, EXPIRY_ONCE, name, 0, length)
  }

  remove(index: Index, key: Uint8Array, start: number, end: number): void {
    const handle = this.table.find(key, start, end)
    if (handle === 0) return
    this.#count(key, start, end, this.table.valueLengthOf(handle), -1)
    this.#expiries.remove(index, readU53(this.#copyHead(handle), 0), EXPIRY_ONCE, key, start, end)
    this.table.remove(handle, index)
  }

  #count(name: Uint8Array, start: number, end: number, recordBytes: number, change: 1 | -1): void {
    const token = tokenOf(name, start, end)
    this.counts.add(token, change)
    this.sizes.add(token, change * (end - start - (token === 0 ? 0 : OWNED_BYTES) + recordBytes))
  }

  /** The name of the current caller's record. */
  #nameOf(op: ParsedOperation, b: Uint8Array): Uint8Array {
    const token = this.#owners.storedCaller
    if (token === 0) return b.subarray(op.onceStart, op.onceEnd)
    const w = this.#ownedName(op, b)
    const at = w.grow(ID_BYTES)
    writeOrdered(w.buffer, at, token)
    return w.view()
  }

  /** The part that the names of all tokens for this key have in common. */
  #ownedName(op: ParsedOperation, b: Uint8Array): Writer {
    const w = this.#name
    w.reset()
    w.u8(OWNED)
    w.u8(op.onceEnd - op.onceStart)
    w.rawRange(b, op.onceStart, op.onceEnd)
    return w
  }

  /** Writes the operation's fingerprint into the record header. */
  #describe(op: ParsedOperation, b: Uint8Array): void {
    // For an update, the fingerprint covers only the key and not the value, because a retry may compute a different
    // value. The first attempt that succeeds wins.
    if (op.anyValue) return this.#fingerprint(b, op.keyStart, op.keyEnd, true)
    const isKnownAsOther = op.knownStart < op.innerStart
    if (op.kind === OP_MERGE && op.merge.hasSenders && !isKnownAsOther) {
      const plain = withoutSenders(op.merge, b, op.knownStart, op.knownEnd)
      return this.#fingerprint(plain, 0, plain.length, false)
    }
    const hasMarks = op.comparesJson && !isKnownAsOther
    const mayHaveNotes = (op.kind === OP_TXN || op.kind === OP_TXN_TIMED) && (op.txn.hasNotes || isKnownAsOther)
    if (!hasMarks && !mayHaveNotes) return this.#fingerprint(b, op.knownStart, op.knownEnd, false)
    const unmarked = hasMarks ? withoutJsonMarks(op, b) : b.subarray(op.knownStart, op.knownEnd)
    const known = mayHaveNotes ? withoutNotes(unmarked) : unmarked
    this.#fingerprint(known, 0, known.length, false)
  }

  #fingerprint(b: Uint8Array, start: number, end: number, isUpdate: boolean): void {
    const w = this.#record
    w.reset()
    w.u53(0)
    w.u32(((end - start) << 1) | (isUpdate ? 1 : 0))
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

/** The token in the name of a record, or 0. */
function tokenOf(name: Uint8Array, start: number, end: number): Index {
  const isOwned = name[start] === OWNED && end - start > OWNED_BYTES && end - start === OWNED_BYTES + name[start + 1]!
  return isOwned ? readOrdered(name, end - ID_BYTES) : 0
}
