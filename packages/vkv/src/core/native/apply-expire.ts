// Changes a key's TTL (PROTOCOL 9). The key is written again with its value and its session, so that its history, its
// watches, its caches and the conditions on its version all see the change.
import { messageWriter, type Index, type Writer } from '@coppice/protocol'
import type { ChangeSink } from '@coppice/replica'
import type { KeyStore } from '../store/key-store.ts'
import { refusesFenced } from '../store/locks/lock-record.ts'
import type { ParsedOperation } from '../wire/operations/operations.ts'
import { WRITE_MERGEABLE, WRITE_OK } from '../wire/replies/replies.ts'

/** Applies a change of a TTL that was parsed from `b`. */
export function applyExpire(
  op: ParsedOperation,
  index: Index,
  b: Uint8Array,
  store: KeyStore,
  out: Writer,
  changes: ChangeSink,
): void {
  const { keys, caches } = store
  const { keyStart, keyEnd } = op
  if (refusesFenced(store.locks.table, b, op.guardsAt, op.guards, out)) return
  if (store.merges.has(b, keyStart, keyEnd)) return out.u8(WRITE_MERGEABLE)
  const handle = keys.find(b, keyStart, keyEnd)
  if (handle !== 0) {
    // Reading the value can make the entry wait and begin again, so it precedes every change.
    const w = messageWriter(keyEnd - keyStart + keys.valueLengthOf(handle))
    w.rawRange(b, keyStart, keyEnd)
    const nameEnd = w.length
    w.raw(keys.valueOf(handle))
    if (!caches.idle && caches.blocks(index, store.elapsedMs, b, keyStart, keyEnd, out, changes)) return
    const session = store.lifetimes.sessionOf(b, keyStart, keyEnd)
    store.put(handle, index, w.buffer, 0, nameEnd, nameEnd, w.length, op.ttlMs, session, changes)
  }
  out.u8(WRITE_OK)
  out.u53(index)
  out.u8(handle === 0 ? 0 : 1)
}
