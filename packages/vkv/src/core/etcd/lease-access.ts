// Who may use an etcd lease (PROTOCOL 10). As in etcd, a user needs the permission for every key that is attached to the
// lease. A token uses the leases that it owns (lifetimes/owners.ts).
import { EMPTY_BYTES, type Index } from '@coppice/protocol'
import type { KeyInterval, QueryCaller } from '@coppice/replica'
import { intervalWith } from '../access/key-intervals.ts'
import type { KeyStore } from '../store/key-store.ts'
import { someStep } from '../wire/etcd/model.ts'
import { OP_ETCD_KEEP_ALIVE, OP_ETCD_REVOKE, OP_ETCD_TXN, type EtcdRequest } from '../wire/etcd/requests.ts'

/** Whether the operation is a user's, and renews, revokes or attaches a lease with a key that the user may not write. */
export function usesForeignLease(request: EtcdRequest, store: KeyStore): boolean {
  const writable = store.sessions.owners.asker?.ranges?.write
  if (writable === undefined) return false
  const isForeign = (id: bigint): boolean => id !== 0n && !coversKeysOf(store.etcd.sessionOf(id), writable, store)
  if (request.kind === OP_ETCD_TXN) return someStep(request.txn, ({ requestPut }) => isForeign(requestPut?.lease ?? 0n))
  return (request.kind === OP_ETCD_REVOKE || request.kind === OP_ETCD_KEEP_ALIVE) && isForeign(request.id)
}

/** Whether the caller may see the lease of this session in the list of leases, or see its keys. */
export function mayInspect(
  caller: QueryCaller | undefined,
  what: 'id' | 'keys',
  session: Index,
  store: KeyStore,
): boolean {
  if (caller?.allowed === undefined) return true
  const { ranges, prefixes, read } = caller.allowed
  if (ranges !== undefined) return coversKeysOf(session, ranges.read, store)
  return (prefixes.length === 0 && (read || what === 'id')) || store.sessions.owners.ownerOf(session) === caller.token
}

/** Takes one lookup for each interval that has a key of the session, however many keys there are. */
function coversKeysOf(session: Index, intervals: readonly KeyInterval[], { sessions }: KeyStore): boolean {
  for (let key = sessions.firstKeyFrom(session, EMPTY_BYTES); key !== undefined;) {
    const interval = intervalWith(intervals, key)
    if (interval === undefined) return false
    key = interval.end.length === 0 ? undefined : sessions.firstKeyFrom(session, interval.end)
  }
  return true
}
