// The direct path of the most frequent etcd read: one key that is unchanged since the revision that is read.
// The path needs no view and no job, and its result is always that of the general path.
import type { Writer } from '@coppice/protocol'
import type { KeyStore } from '../store/key-store.ts'
import { COPIED_BYTES_SHIFT, countWork } from '../table/work.ts'
import { isFiltered, type RangeRequest } from '../wire/etcd/model.ts'
import { EtcdStatus, RESULT_RANGE, writeKeyValues } from '../wire/etcd/replies.ts'
import { QUERY_ETCD_TXN, type EtcdRequest } from '../wire/etcd/requests.ts'
import { oldestRevision } from './read.ts'
import { checkRevision } from './txn.ts'
import { currentKey } from './views.ts'

/** The general path decides whether a larger value fits into a reply. */
const MAX_VALUE_BYTES = 64 * 1024

/** Writes the reply in the layout of replies.ts, or returns false and writes nothing. */
export function getDirectly(request: EtcdRequest, store: KeyStore, out: Writer): boolean {
  if (request.kind !== QUERY_ETCD_TXN) return false
  const { compare, success } = request.txn
  const range = compare.length === 0 && success.length === 1 ? success[0]!.requestRange : undefined
  if (range === undefined || !isPlain(range)) return false
  if (range.revision !== 0 && !isCurrentAt(range, store)) return false
  const kv = currentKey(store, range.key)
  const bytes = (kv?.stored ?? kv?.value)?.length ?? 0
  if (bytes > MAX_VALUE_BYTES) return false
  countWork(bytes >> COPIED_BYTES_SHIFT)
  const { revision } = store.etcd
  out.u8(EtcdStatus.OK)
  out.u53(revision)
  out.u8(1)
  out.u32(1)
  out.u8(RESULT_RANGE)
  out.u53(revision)
  writeKeyValues(out, kv === undefined ? [] : [kv], range.keysOnly)
  out.u8(0)
  out.u53(kv === undefined ? 0 : 1)
  return true
}

function isPlain(range: RangeRequest): boolean {
  return range.rangeEnd.length === 0 && !range.countOnly && !isFiltered(range)
}

function isCurrentAt({ key, revision }: RangeRequest, store: KeyStore): boolean {
  const handle = store.keys.find(key, 0, key.length)
  const index = revision - store.etcd.offset
  if (handle === 0 || store.keys.versionOf(handle) > index || index < store.history.oldest) return false
  return checkRevision(store, revision, oldestRevision(store)) === EtcdStatus.OK
}
