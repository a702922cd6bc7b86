// The encoding of the etcd operations and queries (vkv/7). Byte strings have a u32 length, lists a
// u32 count, and lease IDs are eight bytes in big-endian order.
import { DecodeError, EMPTY_BYTES, MAX_ETCD_TTL_S, MAX_ETCD_TXN_DEPTH, MAX_ETCD_TXN_PARTS } from '@coppice/protocol'
import { MAX_KEY_BYTES, MAX_VALUE_BYTES, Reader, Writer } from '@coppice/protocol'
import { readInt64, writeInt64 } from './int64.ts'
import { isReserved } from './reserved-keys.ts'
import { CompareTarget, mayWrite } from './model.ts'
import type { Compare, KeyRange, PutRequest, RangeRequest, RequestOp, Revision, TxnRequest } from './model.ts'

export const OP_ETCD_TXN = 100
export const OP_ETCD_GRANT = 101
export const OP_ETCD_REVOKE = 102
export const OP_ETCD_KEEP_ALIVE = 103
export const OP_ETCD_COMPACT = 104
export const OP_ETCD_ENABLE = 105
export const OP_ETCD_BEGIN_IMPORT = 106

export const QUERY_ETCD_TXN = 110
export const QUERY_ETCD_PAGE = 111
export const QUERY_ETCD_EVENTS = 112
export const QUERY_ETCD_STATUS = 113
export const QUERY_ETCD_LEASE = 114
export const QUERY_ETCD_LEASES = 115

export function isEtcdOperation(kind: number): boolean {
  return kind >= OP_ETCD_TXN && kind <= OP_ETCD_BEGIN_IMPORT
}

export function isEtcdQuery(kind: number): boolean {
  return kind >= QUERY_ETCD_TXN && kind <= QUERY_ETCD_LEASES
}

/** Selects the events of a key range. */
export interface EventsQuery extends KeyRange {
  /**
   * The first revision whose events are returned. With 0, the reply has no events, and reports only the current
   * revision and the oldest revision that can be watched.
   */
  readonly from: Revision
  /** The number of changes of revision `from` that an earlier reply has covered. */
  readonly skip: number
  /** The last revision, or 0 for the newest. */
  readonly to: Revision
  readonly prevKv: boolean
  readonly noPut: boolean
  readonly noDelete: boolean
}

export type EtcdRequest =
  /**
   * Reads at a revision below `floor` fail as compacted. The sender supplies `floor`, because each replica keeps a
   * different amount of history and all replicas must reach the same result.
   */
  | { readonly kind: typeof OP_ETCD_TXN; readonly txn: TxnRequest; readonly floor: Revision }
  | { readonly kind: typeof OP_ETCD_GRANT; readonly id: bigint; readonly ttlSeconds: number }
  | { readonly kind: typeof OP_ETCD_REVOKE | typeof OP_ETCD_KEEP_ALIVE; readonly id: bigint }
  | { readonly kind: typeof OP_ETCD_COMPACT | typeof OP_ETCD_BEGIN_IMPORT; readonly revision: Revision }
  | { readonly kind: typeof OP_ETCD_ENABLE | typeof QUERY_ETCD_LEASES }
  /** `form` is encoded as that of every range. */
  | { readonly kind: typeof QUERY_ETCD_TXN; readonly txn: TxnRequest; readonly form?: number | undefined }
  /**
   * Reads as many keys of a range as fit into one reply, in key order unless it `isSortedInPages`. With `compare`, it
   * compares the page's keys instead: u8 all hold · u8 there are any · [next key].
   */
  | { readonly kind: typeof QUERY_ETCD_PAGE; readonly range: RangeRequest; readonly compare?: Compare }
  | { readonly kind: typeof QUERY_ETCD_EVENTS; readonly events: EventsQuery }
  /**
   * With `asWriter`, the query is denied if the token may only read. A gateway uses this to find out whether its caller
   * may write.
   */
  | { readonly kind: typeof QUERY_ETCD_STATUS; readonly asWriter: boolean }
  | { readonly kind: typeof QUERY_ETCD_LEASE; readonly id: bigint; readonly withKeys: boolean }

const STEP_RANGE = 0
const STEP_PUT = 1
const STEP_DELETE = 2
const STEP_TXN = 3

/** The form of a range is in the two highest bits of its flags. */
const FORM_SHIFT = 6

const WRITER_BYTES = 16 * 1024
/** Encoding is synchronous, so all requests share one buffer and each allocates only its result. */
const shared = new Writer(WRITER_BYTES)

export function encodeEtcdRequest(request: EtcdRequest): Uint8Array {
  shared.reset()
  writeEtcdRequest(shared, request)
  return shared.length > WRITER_BYTES ? shared.giveAway(WRITER_BYTES) : shared.take()
}

export function writeEtcdRequest(w: Writer, request: EtcdRequest): void {
  w.u8(request.kind)
  switch (request.kind) {
    case OP_ETCD_TXN:
      w.u53(request.floor)
      writeTxn(w, request.txn)
      break
    case QUERY_ETCD_TXN:
      writeTxn(w, request.txn, request.form)
      break
    case OP_ETCD_GRANT:
      writeInt64(w, request.id)
      w.u53(request.ttlSeconds)
      break
    case OP_ETCD_REVOKE:
    case OP_ETCD_KEEP_ALIVE:
      writeInt64(w, request.id)
      break
    case OP_ETCD_COMPACT:
    case OP_ETCD_BEGIN_IMPORT:
      w.u53(request.revision)
      break
    case QUERY_ETCD_PAGE:
      writeRange(w, request.range, request.range.form)
      if (request.compare !== undefined) writeCompare(w, request.compare)
      break
    case QUERY_ETCD_EVENTS: {
      const { events } = request
      writeKeyRange(w, events)
      for (const number of [events.from, events.skip, events.to]) w.u53(number)
      w.u8(flags(events.prevKv, events.noPut, events.noDelete))
      break
    }
    case QUERY_ETCD_STATUS:
      w.u8(flags(request.asWriter))
      break
    case QUERY_ETCD_LEASE:
      writeInt64(w, request.id)
      w.u8(flags(request.withKeys))
      break
    case OP_ETCD_ENABLE:
    case QUERY_ETCD_LEASES:
  }
}

/** Returns the request, whose byte strings are views of `b`, or the reason why it is invalid. */
export function parseEtcdRequest(b: Uint8Array, start: number, end: number): EtcdRequest | string {
  const r = new Reader(b, start, end)
  try {
    const request = readRequest(r)
    r.finish()
    return request
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
    return `invalid etcd request: ${error.message}`
  }
}

function readRequest(r: Reader): EtcdRequest {
  const kind = r.u8()
  switch (kind) {
    case OP_ETCD_TXN:
      return { kind, floor: r.u53(), txn: readTxn(r, { parts: 0 }, 0) }
    case QUERY_ETCD_TXN: {
      const txn = readTxn(r, { parts: 0 }, 0)
      if (mayWrite(txn)) throw new DecodeError('a query cannot write')
      return { kind, txn }
    }
    case OP_ETCD_GRANT: {
      const id = readInt64(r)
      const ttlSeconds = r.u53()
      if (id === 0n) throw new DecodeError('a lease ID cannot be 0')
      if (ttlSeconds < 1 || ttlSeconds > MAX_ETCD_TTL_S)
        throw new DecodeError(`a TTL of ${ttlSeconds} s is out of range`)
      return { kind, id, ttlSeconds }
    }
    case OP_ETCD_REVOKE:
    case OP_ETCD_KEEP_ALIVE:
      return { kind, id: readInt64(r) }
    case OP_ETCD_COMPACT:
      return { kind, revision: r.u53() }
    case OP_ETCD_BEGIN_IMPORT: {
      const revision = r.u53()
      // The revision becomes an offset that is added to log indexes, and the sum must remain a safe integer.
      if (revision > 2 ** 52) throw new DecodeError(`revision ${revision} is above 2^52`)
      return { kind, revision }
    }
    case OP_ETCD_ENABLE:
    case QUERY_ETCD_LEASES:
      return { kind }
    case QUERY_ETCD_PAGE:
      return { kind, range: readRange(r), ...(r.at < r.end && { compare: readCompare(r) }) }
    case QUERY_ETCD_EVENTS: {
      const bounds = { key: r.bytes(), rangeEnd: r.bytes(), from: r.u53(), skip: r.u53(), to: r.u53() }
      const bits = r.u8()
      return { kind, events: { ...bounds, prevKv: has(bits, 0), noPut: has(bits, 1), noDelete: has(bits, 2) } }
    }
    case QUERY_ETCD_STATUS:
      return { kind, asWriter: has(r.u8(), 0) }
    case QUERY_ETCD_LEASE:
      return { kind, id: readInt64(r), withKeys: has(r.u8(), 0) }
    default:
      throw new DecodeError(`unknown kind ${kind}`)
  }
}

function writeTxn(w: Writer, { compare, success, failure }: TxnRequest, form?: number): void {
  w.u32(compare.length)
  for (const each of compare) writeCompare(w, each)
  writeSteps(w, success, form)
  writeSteps(w, failure, form)
}

function writeSteps(w: Writer, steps: readonly RequestOp[], form: number | undefined): void {
  w.u32(steps.length)
  for (const { requestRange, requestPut, requestDeleteRange, requestTxn } of steps) {
    if (requestRange !== undefined) {
      w.u8(STEP_RANGE)
      writeRange(w, requestRange, form)
    } else if (requestPut !== undefined) {
      w.u8(STEP_PUT)
      writePut(w, requestPut)
    } else if (requestDeleteRange !== undefined) {
      w.u8(STEP_DELETE)
      writeKeyRange(w, requestDeleteRange)
      w.u8(flags(requestDeleteRange.prevKv))
    } else {
      w.u8(STEP_TXN)
      writeTxn(w, requestTxn!, form)
    }
  }
}

function readTxn(r: Reader, total: { parts: number }, depth: number): TxnRequest {
  if (depth > MAX_ETCD_TXN_DEPTH) throw new DecodeError(`transactions nest deeper than ${MAX_ETCD_TXN_DEPTH}`)
  const list = <T>(readOne: () => T): T[] => {
    const count = r.u32()
    total.parts += count
    if (total.parts > MAX_ETCD_TXN_PARTS) throw new DecodeError(`a transaction has over ${MAX_ETCD_TXN_PARTS} parts`)
    const all: T[] = []
    while (all.length < count) all.push(readOne())
    return all
  }
  const step = (): RequestOp => readStep(r, total, depth)
  return { compare: list(() => readCompare(r)), success: list(step), failure: list(step) }
}

function readStep(r: Reader, total: { parts: number }, depth: number): RequestOp {
  const kind = r.u8()
  if (kind === STEP_RANGE) return { requestRange: readRange(r) }
  if (kind === STEP_PUT) return { requestPut: readPut(r) }
  if (kind === STEP_TXN) return { requestTxn: readTxn(r, total, depth + 1) }
  if (kind !== STEP_DELETE) throw new DecodeError(`unknown step ${kind}`)
  return { requestDeleteRange: { key: r.bytes(), rangeEnd: r.bytes(), prevKv: has(r.u8(), 0) } }
}

function writeCompare(w: Writer, compare: Compare): void {
  const { target, version, createRevision, modRevision, lease } = compare
  writeKeyRange(w, compare)
  w.u8(compare.result)
  w.u8(target)
  if (target === CompareTarget.VALUE) w.bytes(compare.value)
  else if (target === CompareTarget.LEASE) writeInt64(w, lease)
  else writeInt64(w, BigInt([version, createRevision, modRevision][target] ?? 0))
}

function readCompare(r: Reader): Compare {
  const [key, rangeEnd, result, target] = [r.bytes(), r.bytes(), r.u8(), r.u8()]
  if (result > 3 || target > CompareTarget.LEASE) throw new DecodeError(`unknown comparison ${result} of ${target}`)
  const value = target === CompareTarget.VALUE ? r.bytes() : EMPTY_BYTES
  const lease = target === CompareTarget.VALUE ? 0n : readInt64(r)
  const number = Number(lease)
  return { key, rangeEnd, result, target, value, lease, version: number, createRevision: number, modRevision: number }
}

function writeRange(w: Writer, range: RangeRequest, form = 0): void {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = range
  const bounds = [minModRevision, maxModRevision, minCreateRevision, maxCreateRevision]
  const filtered = bounds.some((bound) => bound !== 0)
  writeKeyRange(w, range)
  w.u8(flags(range.keysOnly, range.countOnly, filtered) | (form << FORM_SHIFT))
  w.u53(Math.max(0, range.limit))
  w.u53(Math.max(0, range.revision))
  w.u8(range.sortOrder)
  w.u8(range.sortTarget)
  if (filtered) for (const bound of bounds) writeInt64(w, BigInt(bound))
}

function readRange(r: Reader): RangeRequest {
  const key = r.bytes()
  const rangeEnd = r.bytes()
  const bits = r.u8()
  const filtered = has(bits, 2)
  return {
    key,
    rangeEnd,
    keysOnly: has(bits, 0),
    countOnly: has(bits, 1),
    limit: r.u53(),
    revision: r.u53(),
    sortOrder: r.u8(),
    sortTarget: r.u8(),
    minModRevision: filtered ? Number(readInt64(r)) : 0,
    maxModRevision: filtered ? Number(readInt64(r)) : 0,
    minCreateRevision: filtered ? Number(readInt64(r)) : 0,
    maxCreateRevision: filtered ? Number(readInt64(r)) : 0,
    form: bits >> FORM_SHIFT || undefined,
  }
}

function writePut(w: Writer, { key, value, lease, prevKv, ignoreValue, ignoreLease, imported }: PutRequest): void {
  w.u8(flags(prevKv, ignoreValue, ignoreLease, lease !== 0n, imported !== undefined))
  if (lease !== 0n) writeInt64(w, lease)
  if (imported !== undefined)
    for (const n of [imported.createRevision, imported.modRevision, imported.version]) w.u53(n)
  w.bytes(key)
  w.bytes(value)
}

function readPut(r: Reader): PutRequest {
  const bits = r.u8()
  const lease = has(bits, 3) ? readInt64(r) : 0n
  const imported = has(bits, 4) ? { createRevision: r.u53(), modRevision: r.u53(), version: r.u53() } : undefined
  const key = r.bytes()
  const value = r.bytes()
  if (key.length === 0 || key.length > MAX_KEY_BYTES)
    throw new DecodeError(`a key of ${key.length} bytes is not between 1 and ${MAX_KEY_BYTES} bytes long`)
  if (isReserved(key, 0, key.length)) throw new DecodeError('keys that begin with "\\0etcd/" are reserved')
  if (value.length > MAX_VALUE_BYTES)
    throw new DecodeError(`a value of ${value.length} bytes is above the limit of ${MAX_VALUE_BYTES}`)
  // The version is incremented by later puts and must remain a safe integer.
  if (imported !== undefined && imported.version > 2 ** 52) throw new DecodeError('an imported version is above 2^52')
  return { key, value, lease, prevKv: has(bits, 0), ignoreValue: has(bits, 1), ignoreLease: has(bits, 2), imported }
}

function writeKeyRange(w: Writer, { key, rangeEnd }: KeyRange): void {
  w.bytes(key)
  w.bytes(rangeEnd)
}

function flags(a: boolean, b = false, c = false, d = false, e = false): number {
  return +a | (+b << 1) | (+c << 2) | (+d << 3) | (+e << 4)
}

function has(bits: number, bit: number): boolean {
  return (bits & (1 << bit)) !== 0
}
