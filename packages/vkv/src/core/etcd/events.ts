// Reads watch events from the history. A history record holds a key's state before a change. The state after the change
// is therefore found in the key's next record, or in the store if the key has no later record.
import { EMPTY_BYTES, MAX_ETCD_EVENT_PAGE_BYTES, writeU32, type Writer } from '@coppice/protocol'
import type { KeyStore } from '../key-store.js'
import { NO_RECORD } from '../past/history-index.js'
import { isReserved } from './legacy.js'
import { spanContains, spanOf, type Revision } from './model.js'
import { EVENT_DELETE, EVENT_HAS_PREVIOUS, writeKeyValue } from './replies.js'
import type { EventsQuery } from './requests.js'
import { currentKey, keyBefore } from './views.js'

/** One page examines at most this many records, which takes a few milliseconds. */
const MAX_RECORDS_PER_PAGE = 32_768

/**
 * Writes one page of events, followed by the position at which the next page starts. The caller must first bring the
 * history index up to date.
 */
export function writeEvents(store: KeyStore, query: EventsQuery, out: Writer): void {
  const { history, etcd } = store
  const span = spanOf(query)
  const last = query.to === 0 ? etcd.revision : Math.min(query.to, etcd.revision)
  const first = history.firstRecordOf(query.from - etcd.offset) + query.skip
  const end = history.firstRecordOf(last + 1 - etcd.offset)
  const countAt = out.grow(4)
  let count = 0
  const stop = history.scan(first, Math.min(end, first + MAX_RECORDS_PER_PAGE), (record, b, keyStart, keyEnd) => {
    if (out.length - countAt > MAX_ETCD_EVENT_PAGE_BYTES) return false
    if (spanContains(span, b, keyStart, keyEnd) && !isReserved(b, keyStart, keyEnd))
      if (writeEvent(store, query, record, b.subarray(keyStart, keyEnd), out)) count++
    return true
  })
  writeU32(out.buffer, countAt, count)
  const isComplete = stop >= end
  out.u53(isComplete ? Math.max(query.from, last + 1) : history.indexOf(stop) + etcd.offset)
  out.u53(isComplete ? 0 : stop - history.firstRecordOf(history.indexOf(stop)))
}

/** Returns false if the query's filters drop the event. */
function writeEvent(store: KeyStore, query: EventsQuery, record: number, key: Uint8Array, out: Writer): boolean {
  const { history } = store
  const next = history.nextOf(record)
  const after = next === NO_RECORD ? currentKey(store, key) : keyBefore(store, next, key)
  if (after === undefined ? query.noDelete : query.noPut) return false
  // One transaction can change a key twice. In both events, the previous value is the one from before the transaction.
  // The exception is a put that recreates a deleted key, which has no previous value.
  const first = query.prevKv ? history.firstInEntry(record) : record
  const isRecreated = first !== record && after !== undefined && after.createRevision === after.modRevision
  const previous = query.prevKv && !isRecreated ? keyBefore(store, first, key) : undefined
  const modRevision: Revision = history.indexOf(record) + store.etcd.offset
  out.u8((after === undefined ? EVENT_DELETE : 0) | (previous === undefined ? 0 : EVENT_HAS_PREVIOUS))
  writeKeyValue(out, after ?? { key, value: EMPTY_BYTES, createRevision: 0, modRevision, version: 0, lease: 0n })
  if (previous !== undefined) writeKeyValue(out, previous)
  return true
}
