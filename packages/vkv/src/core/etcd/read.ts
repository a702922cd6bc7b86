// Answers the etcd queries. The queries work in every version of the state machine. Until a group enables its etcd
// state, they read the etcd metadata from the ordinary keys and sessions in which earlier releases stored it.
import { MAX_ETCD_WRITE_REPLY_BYTES, type Index, type Millis, type Writer } from '@coppice/protocol'
import type { Job, QueryCaller } from '@coppice/replica'
import { legacyLeases } from '../store/migrations/etcd-legacy.ts'
import type { KeyStore } from '../store/key-store.ts'
import { BOUND_KEY } from '../store/lifetimes/session-table.ts'
import { writeInt64 } from '../wire/etcd/int64.ts'
import type { Revision } from '../wire/etcd/model.ts'
import { EtcdStatus } from '../wire/etcd/replies.ts'
import {
  QUERY_ETCD_EVENTS,
  QUERY_ETCD_LEASE,
  QUERY_ETCD_LEASES,
  QUERY_ETCD_PAGE,
  QUERY_ETCD_TXN,
} from '../wire/etcd/requests.ts'
import type { EtcdRequest, EventsQuery } from '../wire/etcd/requests.ts'
import { isReserved } from '../wire/etcd/reserved-keys.ts'
import { QUEUED_PAUSE_MS } from '../wire/replies/past-replies.ts'
import { writeReply } from './apply.ts'
import { writeEvents } from './events.ts'
import { mayInspect } from './lease-access.ts'
import { writePage } from './page.ts'
import { TxnEvaluation } from './txn.ts'

/** Returns the newest entry that the answer depends on. `lastIndex` is the newest applied entry. */
export function* readEtcd(
  request: EtcdRequest,
  store: KeyStore,
  lastIndex: Index,
  now: Millis,
  out: Writer,
  caller?: QueryCaller,
): Job<Index> {
  const status = yield* writeReply(store, out, writeBody(request, store, now, out, caller))
  if (status === EtcdStatus.COMPACTED) out.u53(watchFloor(store))
  if (status === EtcdStatus.INDEXING && store.searches.isQueued) out.u8(QUEUED_PAUSE_MS)
  return request.kind === QUERY_ETCD_LEASE || request.kind === QUERY_ETCD_LEASES ? lastIndex : store.etcd.readDependency
}

function* writeBody(
  request: EtcdRequest,
  store: KeyStore,
  now: Millis,
  out: Writer,
  caller?: QueryCaller,
): Job<number> {
  const { etcd } = store
  switch (request.kind) {
    case QUERY_ETCD_TXN:
      return yield* new TxnEvaluation(store, undefined, oldestRevision(store), out, now).run(request.txn)
    case QUERY_ETCD_PAGE:
      return yield* writePage(request, store, oldestRevision(store), now, out)
    case QUERY_ETCD_EVENTS:
      return writeEventsPage(request.events, store, now, out)
    case QUERY_ETCD_LEASE:
      return yield* writeLease(request.id, request.withKeys, store, now, out, caller)
    case QUERY_ETCD_LEASES:
      return yield* writeLeaseIds(store, out, caller)
    default:
      out.u8(etcd.enabled ? 1 : 0)
      out.u53(oldestRevision(store))
      out.u53(compactedRevision(store))
      out.u53(store.tables.reduce((sum, table) => sum + table.usedBytes, store.keys.values?.storedBytes ?? 0))
      return EtcdStatus.OK
  }
}

/** The oldest revision that this replica's history can reconstruct. The current one needs no history. */
export function oldestRevision(store: KeyStore): Revision {
  const { history, etcd } = store
  return Math.max(Math.min(history.oldest, etcd.lastChange) + etcd.offset, restoredRevision(store))
}

/** A restore counts as a compaction, so that a client that resumes from before it lists again. */
function compactedRevision(store: KeyStore): Revision {
  return Math.max(store.etcd.compacted, restoredRevision(store))
}

/** The revision with which the newest restore began, or 0. A restore by release 0.7.0 did not raise the revision. */
function restoredRevision({ history, etcd }: KeyStore): Revision {
  const index = history.journal.chronology?.restoredIndex ?? 0
  return index === 0 || etcd.lastChange < index ? 0 : index + etcd.offset
}

/** The first revision from which a new watch can start. */
function watchFloor(store: KeyStore): Revision {
  return Math.max(compactedRevision(store), historyFloor(store))
}

/** The first revision whose events this replica's history has. */
function historyFloor({ history, etcd }: KeyStore): Revision {
  return history.isComplete ? 0 : Math.min(history.oldest, etcd.lastChange) + etcd.offset + 1
}

/**
 * Writes one page of watch events. An etcd compaction does not cancel a running watch. The watch fails only if this
 * replica no longer has the history that the watch needs.
 */
function writeEventsPage(query: EventsQuery, store: KeyStore, now: Millis, out: Writer): number {
  const { revision, offset } = store.etcd
  out.u53(watchFloor(store))
  out.u53(offset)
  if (query.from === 0 || query.from > revision) {
    out.u32(0)
    out.u53(Math.max(query.from, revision + 1))
    out.u53(0)
    return EtcdStatus.OK
  }
  if (query.from < historyFloor(store)) return EtcdStatus.COMPACTED
  return writeEvents(store, store.searches.beginQuery(now), query, out) ? EtcdStatus.OK : EtcdStatus.INDEXING
}

function* writeLeaseIds(store: KeyStore, out: Writer, caller?: QueryCaller): Job<number> {
  const { etcd, sessions, lifetimes } = store
  const legacy = etcd.enabled ? undefined : legacyLeases(sessions.table, lifetimes)
  for (const id of legacy?.keys() ?? etcd.leaseIds()) {
    if (mayInspect(caller, 'id', legacy?.get(id) ?? etcd.sessionOf(id), store)) writeInt64(out, id)
    // As in etcd, a user gets the whole list or none.
    else if (caller?.allowed?.ranges !== undefined) return EtcdStatus.LEASE_DENIED
    yield
  }
  return EtcdStatus.OK
}

function* writeLease(
  id: bigint,
  withKeys: boolean,
  store: KeyStore,
  now: Millis,
  out: Writer,
  caller?: QueryCaller,
): Job<number> {
  const { etcd, sessions, lifetimes } = store
  const session = etcd.enabled ? etcd.sessionOf(id) : (legacyLeases(sessions.table, lifetimes).get(id) ?? 0)
  if (session === 0) return EtcdStatus.LEASE_NOT_FOUND
  if (withKeys && !mayInspect(caller, 'keys', session, store)) return EtcdStatus.LEASE_DENIED
  // A session expires one millisecond after its TTL. Correct for that, so that the remaining time never exceeds the
  // granted TTL.
  out.u53(Math.max(0, Math.floor(sessions.keptUntil(session) - now) - 2))
  out.u53(sessions.ttlOf(session))
  if (!withKeys) return EtcdStatus.OK
  const maxLength = out.length + MAX_ETCD_WRITE_REPLY_BYTES
  for (const name of sessions.boundTo(session)) {
    if (name[0] === BOUND_KEY && !isReserved(name, 1, name.length)) out.bytes(name.subarray(1))
    if (out.length > maxLength) return EtcdStatus.REPLY_TOO_LARGE
    yield
  }
  return EtcdStatus.OK
}
