// Enables the etcd state of a group, and moves the etcd data of earlier releases into that state. Leases are moved at
// once. Side keys (ordinary keys that hold another key's etcd metadata) are moved in batches, one batch per tick. Reads
// fall back to the side keys until all have been moved.
import { EMPTY_BYTES, type Index } from '@coppice/protocol'
import type { ChangeSink } from '@coppice/replica'
import { EXPIRY_MIGRATION } from '../../table/expiry-index.ts'
import type { KeyMeta } from '../../wire/etcd/model.ts'
import { RESERVED_START } from '../../wire/etcd/reserved-keys.ts'
import { legacyLeases, SIDE_KEY_PREFIX } from './etcd-legacy.ts'
import type { KeyStore } from '../key-store.ts'

const SIDE_KEYS_PER_TICK = 2_000

export function enableEtcd(store: KeyStore, index: Index): void {
  const { etcd, expiries } = store
  for (const [id, session] of legacyLeases(store.sessions.table, store.lifetimes))
    if (id !== 0n && etcd.sessionOf(id) === 0) etcd.addLease(index, id, session)
  store.sessions.recount()
  const migrating = reservedKeys(store, 1).length > 0
  etcd.update(index, { migrating })
  if (migrating) expiries.add(index, store.elapsedMs, EXPIRY_MIGRATION, EMPTY_BYTES, 0, 0)
}

export function migrateSideKeys(store: KeyStore, index: Index, changes: ChangeSink): void {
  const { etcd, keys } = store
  const meta: KeyMeta = { createRevision: 0, modRevision: 0, version: 0, lease: 0n }
  const names = reservedKeys(store, SIDE_KEYS_PER_TICK)
  for (const name of names) {
    const isSideKey = SIDE_KEY_PREFIX.every((byte, i) => name[i] === byte)
    const start = SIDE_KEY_PREFIX.length
    const handle = isSideKey ? keys.find(name, start, name.length) : 0
    if (handle !== 0) {
      etcd.describe(handle, name, start, name.length, meta)
      if (meta.version > 1 && meta.modRevision === keys.versionOf(handle) + etcd.offset)
        etcd.setRevisions(index, name, start, name.length, meta.createRevision, meta.version)
    }
    store.remove(keys.find(name, 0, name.length), index, name, 0, name.length, changes)
  }
  if (names.length < SIDE_KEYS_PER_TICK) etcd.update(index, { migrating: false })
  else store.expiries.add(index, store.elapsedMs + 1, EXPIRY_MIGRATION, EMPTY_BYTES, 0, 0)
}

function reservedKeys({ keys }: KeyStore, limit: number): Uint8Array[] {
  const names: Uint8Array[] = []
  const { length } = RESERVED_START
  keys.scan(RESERVED_START, 0, length, false, (handle) => {
    return keys.hasPrefix(handle, RESERVED_START, 0, length) && names.push(keys.keyOf(handle)) < limit
  })
  return names
}
