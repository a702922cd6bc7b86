// The encoding of the replies to etcd operations and queries.
//
//   reply:    u8 status · u53 current revision · body (only if the status is OK)
//   txn:      u8 succeeded · u32 n · n × (u8 kind · result)
//   range:    u53 revision · keys · u8 more · u53 count
//   page:     range · [u32 n · the key at which the next page begins; by default, the one after the last key]
//   put:      u53 revision · keys (the previous one, if it was asked for)
//   delete:   u53 revision · keys (the previous ones, if they were asked for) · u53 deleted
//   keys:     u8 0 · u32 n · n × key-value  |  u8 1 · u53 revision at which the gateway must read them  |
//             u8 2 · u32 n · u53 m · m bytes: the n keys in protobuf  |  u8 3 · u32 n · u53 m: only their size
//   events:   u53 floor · u53 offset · u32 n · n × (u8 flags · key-value · [previous key-value]) · u53 next · u53 skip
import { EMPTY_BYTES, Reader, type Writer } from '@coppice/protocol'
import { readInt64, writeInt64 } from './int64.ts'
import { ListForm, type KeyMeta, type KeyValue, type Revision } from './model.ts'

export const EtcdStatus = {
  OK: 0,
  KEY_NOT_FOUND: 1,
  LEASE_NOT_FOUND: 2,
  LEASE_EXISTS: 3,
  TOO_MANY_LEASES: 4,
  /**
   * The requested revision is no longer available. In the reply, this status is followed by a u53: the first revision
   * that can be watched.
   */
  COMPACTED: 5,
  FUTURE_REVISION: 6,
  /** Client caches hold leases on a written key. Nothing was written, and the sender should retry. */
  BLOCKED: 7,
  MERGEABLE: 8,
  REPLY_TOO_LARGE: 9,
  NOT_EMPTY: 10,
  /** The replica is still searching its history, and the sender should retry: after u8 ms, if that follows. */
  INDEXING: 11,
  /** The caller may not use or inspect this lease. */
  LEASE_DENIED: 12,
} as const

export const RESULT_RANGE = 0
export const RESULT_PUT = 1
export const RESULT_DELETE = 2
export const RESULT_TXN = 3

export const EVENT_DELETE = 1
export const EVENT_HAS_PREVIOUS = 2

/** The encoded size of a key-value, apart from its key and value. */
export const KEY_VALUE_OVERHEAD = 40

/** Appends a key-value with the key b[start, end), up to its value. The caller appends that. */
export function beginKeyValue(
  out: Writer,
  meta: KeyMeta,
  b: Uint8Array,
  start: number,
  end: number,
  valueBytes: number,
): void {
  out.u53(meta.createRevision)
  out.u53(meta.modRevision)
  out.u53(meta.version)
  writeInt64(out, meta.lease)
  out.u32(end - start)
  out.rawRange(b, start, end)
  out.u32(valueBytes)
}

export function writeKeyValue(out: Writer, kv: KeyValue, keysOnly = false): void {
  beginKeyValue(out, kv, kv.key, 0, kv.key.length, keysOnly ? 0 : (kv.stored ?? kv.value).length)
  if (keysOnly) return
  if (kv.stored === undefined) out.raw(kv.value)
  else kv.stored.writeTo(out)
}

export function writeKeyValues(out: Writer, kvs: readonly KeyValue[], keysOnly = false): void {
  out.u8(0)
  out.u32(kvs.length)
  for (const kv of kvs) writeKeyValue(out, kv, keysOnly)
}

export function writeDeferred(out: Writer, revision: Revision): void {
  out.u8(1)
  out.u53(revision)
}

export interface EtcdReply {
  readonly status: number
  readonly revision: Revision
  /** Positioned at the body. */
  readonly body: Reader
}

/** The decoders in this file throw a DecodeError on malformed input, and return views of the reply. */
export function decodeEtcdReply(bytes: Uint8Array): EtcdReply {
  const body = new Reader(bytes)
  return { status: body.u8(), revision: body.u53(), body }
}

/** The result of a range, a put or a delete. */
export interface StepResult {
  readonly kind: typeof RESULT_RANGE | typeof RESULT_PUT | typeof RESULT_DELETE
  /** The revision of the store after this step. */
  readonly revision: Revision
  readonly kvs: KeyValue[]
  /** Replaces `kvs` in the other forms. `bytes` is empty if only their length was asked for. */
  readonly protobuf?: { readonly keys: number; readonly length: number; readonly bytes: Uint8Array } | undefined
  /** If not 0, the keys were left out of the reply and must be read at this revision. */
  readonly deferredAt: Revision
  readonly more: boolean
  /** The number of keys in the range, or of deleted keys. */
  readonly count: number
}

export interface TxnResult {
  readonly kind: typeof RESULT_TXN
  readonly succeeded: boolean
  readonly results: (StepResult | TxnResult)[]
}

export function readTxnResult(r: Reader): TxnResult {
  const succeeded = r.u8() === 1
  const results: TxnResult['results'] = []
  for (let n = r.u32(); n > 0; n--) {
    const kind = r.u8() as StepResult['kind'] | typeof RESULT_TXN
    results.push(kind === RESULT_TXN ? readTxnResult(r) : readStepResult(r, kind))
  }
  return { kind: RESULT_TXN, succeeded, results }
}

export function readStepResult(r: Reader, kind: StepResult['kind']): StepResult {
  const revision = r.u53()
  const kvs: KeyValue[] = []
  const form = r.u8()
  const deferredAt = form === 1 ? r.u53() : 0
  const protobuf = form > 1 ? readProtobuf(r, form) : undefined
  if (form === 0) for (let n = r.u32(); n > 0; n--) kvs.push(readKeyValue(r))
  const more = kind === RESULT_RANGE && r.u8() === 1
  return { kind, revision, kvs, protobuf, deferredAt, more, count: kind === RESULT_PUT ? 0 : r.u53() }
}

function readProtobuf(r: Reader, form: number): StepResult['protobuf'] {
  const keys = r.u32()
  const length = r.u53()
  return { keys, length, bytes: form === ListForm.SIZE ? EMPTY_BYTES : r.buffer.subarray(r.skip(length), r.at) }
}

export interface KeyEvent {
  /** 0 for a put and 1 for a delete. */
  readonly type: number
  readonly kv: KeyValue
  readonly prevKv: KeyValue | undefined
}

export interface EventsPage {
  /** The first revision from which a new watch can start. */
  readonly floor: Revision
  /** The difference between a revision and its log index. */
  readonly offset: number
  readonly events: KeyEvent[]
  /** The page covers all changes below `next`, and the first `skip` changes of revision `next`. */
  readonly next: Revision
  readonly skip: number
}

export function readEventsPage(r: Reader): EventsPage {
  const floor = r.u53()
  const offset = r.u53()
  const events: KeyEvent[] = []
  for (let n = r.u32(); n > 0; n--) {
    const bits = r.u8()
    const kv = readKeyValue(r)
    const prevKv = (bits & EVENT_HAS_PREVIOUS) === 0 ? undefined : readKeyValue(r)
    events.push({ type: bits & EVENT_DELETE, kv, prevKv })
  }
  return { floor, offset, events, next: r.u53(), skip: r.u53() }
}

export interface StoreStatus {
  /** Whether the group tracks etcd's fields for every write. */
  readonly enabled: boolean
  /** The oldest revision that this replica can read. */
  readonly oldest: Revision
  /** The revision of the last compaction, or 0. */
  readonly compacted: Revision
  readonly sizeBytes: number
}

export function readStoreStatus(r: Reader): StoreStatus {
  return { enabled: r.u8() === 1, oldest: r.u53(), compacted: r.u53(), sizeBytes: r.u53() }
}

export interface LeaseInfo {
  readonly remainingMs: number
  readonly grantedMs: number
  readonly keys: Uint8Array[]
}

export function readLeaseInfo(r: Reader): LeaseInfo {
  const info: LeaseInfo = { remainingMs: r.u53(), grantedMs: r.u53(), keys: [] }
  while (r.at < r.end) info.keys.push(r.bytes())
  return info
}

export function readLeaseIds(r: Reader): bigint[] {
  const ids: bigint[] = []
  while (r.at < r.end) ids.push(readInt64(r))
  return ids
}

function readKeyValue(r: Reader): KeyValue {
  return {
    createRevision: r.u53(),
    modRevision: r.u53(),
    version: r.u53(),
    lease: readInt64(r),
    key: r.bytes(),
    value: r.bytes(),
  }
}
