// The direct path of the two most frequent etcd writes: a put, and Kubernetes' put that depends on one comparison. It
// needs no draft and no job. It handles only success, and its result is always that of the general path.
import type { Index, Writer } from '@coppice/protocol'
import type { ChangeSink } from '@coppice/replica'
import type { KeyStore } from '../store/key-store.ts'
import type { PutRequest, TxnRequest } from '../wire/etcd/model.ts'
import { EtcdStatus, RESULT_PUT, writeKeyValues } from '../wire/etcd/replies.ts'
import { holdsFor, needsDisk } from './comparisons.ts'
import { currentKey } from './views.ts'

/**
 * Applies the transaction and writes its reply, or returns false and does nothing. The bytes of `txn` must be views of
 * `b`.
 */
export function putDirectly(
  txn: TxnRequest,
  b: Uint8Array,
  index: Index,
  store: KeyStore,
  out: Writer,
  changes: ChangeSink,
): boolean {
  const { etcd } = store
  const put = txn.success.length === 1 ? txn.success[0]!.requestPut : undefined
  if (put === undefined || !isPlain(put) || !etcd.enabled || !store.caches.idle || !succeeds(txn, store)) return false
  const keyStart = put.key.byteOffset - b.byteOffset
  const keyEnd = keyStart + put.key.length
  if (store.merges.has(b, keyStart, keyEnd)) return false
  const valueStart = put.value.byteOffset - b.byteOffset
  const handle = store.keys.find(b, keyStart, keyEnd)
  store.put(handle, index, b, keyStart, keyEnd, valueStart, valueStart + put.value.length, 0, 0, changes)
  writeSuccess(out, etcd.revision)
  return true
}

function isPlain({ lease, prevKv, ignoreValue, ignoreLease, imported }: PutRequest): boolean {
  return lease === 0n && !prevKv && !ignoreValue && !ignoreLease && imported === undefined
}

/** Also returns false if the answer would take more than one lookup. */
function succeeds({ compare }: TxnRequest, store: KeyStore): boolean {
  const only = compare[0]
  if (only === undefined) return true
  if (compare.length > 1 || only.rangeEnd.length > 0) return false
  const kv = currentKey(store, only.key)
  return !needsDisk(kv, only) && holdsFor(kv, only)
}

/** Writes the reply to a transaction that has succeeded with one put, in the layout of replies.ts. */
function writeSuccess(out: Writer, revision: number): void {
  out.u8(EtcdStatus.OK)
  out.u53(revision)
  out.u8(1)
  out.u32(1)
  out.u8(RESULT_PUT)
  out.u53(revision)
  writeKeyValues(out, [])
}
