// Applies the etcd operations (vkv/7). An etcd lease is implemented as a session that also has a lease ID. It expires
// by the log's time like any other session, and its keys are deleted in the same log entry.
import { MAX_SESSIONS, writeU53, type Index, type Writer } from '@coppice/protocol'
import type { ChangeSink, Job } from '@coppice/replica'
import { enableEtcd } from '../store/migrations/etcd-migration.ts'
import { endSession } from '../store/expiry.ts'
import type { KeyStore } from '../store/key-store.ts'
import { END_CLOSED } from '../wire/changes.ts'
import { plainRange, spanOf, type Revision, type TxnRequest } from '../wire/etcd/model.ts'
import { EtcdStatus } from '../wire/etcd/replies.ts'
import { OP_ETCD_BEGIN_IMPORT, OP_ETCD_COMPACT, OP_ETCD_GRANT, OP_ETCD_KEEP_ALIVE } from '../wire/etcd/requests.ts'
import { OP_ETCD_REVOKE, OP_ETCD_TXN, type EtcdRequest } from '../wire/etcd/requests.ts'
import { ascii } from '../wire/etcd/reserved-keys.ts'
import { Draft } from './draft.ts'
import { usesForeignLease } from './lease-access.ts'
import { TxnEvaluation } from './txn.ts'
import { currentView } from './views.ts'

const ALL_KEYS = spanOf(plainRange(Uint8Array.of(0), Uint8Array.of(0)))

/** Writes a reply. `body` writes the body and returns the status. The body is discarded unless the status is OK. */
export function* writeReply(store: KeyStore, out: Writer, body: Job<number>): Job<number> {
  const head = out.grow(9)
  const status = yield* body
  if (status !== EtcdStatus.OK) store.keys.rewind(out, head + 9)
  out.buffer[head] = status
  writeU53(out.buffer, head + 1, store.etcd.revision)
  return status
}

export function* applyEtcd(request: EtcdRequest, index: Index, store: KeyStore, out: Writer, changes: ChangeSink): Job {
  if (!store.etcd.enabled) {
    enableEtcd(store, index)
    store.history.resize()
  }
  yield* writeReply(store, out, applyRequest(request, index, store, out, changes))
}

function* applyRequest(
  request: EtcdRequest,
  index: Index,
  store: KeyStore,
  out: Writer,
  changes: ChangeSink,
): Job<number> {
  if (usesForeignLease(request, store)) return EtcdStatus.LEASE_DENIED
  switch (request.kind) {
    case OP_ETCD_TXN:
      return yield* applyTxn(request.txn, request.floor, index, store, out, changes)
    case OP_ETCD_GRANT:
      return grant(request.id, request.ttlSeconds, index, store)
    case OP_ETCD_REVOKE: {
      const session = store.sessions.owners.endable(store.etcd.sessionOf(request.id))
      const keys = yield* endSession(store, index, session, END_CLOSED, changes)
      return keys < 0 ? EtcdStatus.LEASE_NOT_FOUND : EtcdStatus.OK
    }
    case OP_ETCD_KEEP_ALIVE: {
      const ttlMs = store.sessions.renew(index, store.elapsedMs, store.etcd.sessionOf(request.id))
      out.u53(ttlMs)
      return ttlMs === 0 ? EtcdStatus.LEASE_NOT_FOUND : EtcdStatus.OK
    }
    case OP_ETCD_COMPACT:
      return compact(request.revision, index, store)
    case OP_ETCD_BEGIN_IMPORT:
      return beginImport(request.revision, index, store)
    default:
      return EtcdStatus.OK
  }
}

function* applyTxn(
  txn: TxnRequest,
  floor: Revision,
  index: Index,
  store: KeyStore,
  out: Writer,
  changes: ChangeSink,
): Job<number> {
  const draft = new Draft(store, index)
  const status = yield* new TxnEvaluation(store, draft, floor, out).run(txn)
  if (status !== EtcdStatus.OK) return status
  if (yield* draft.isBlocked(changes)) return EtcdStatus.BLOCKED
  yield* draft.commit(changes)
  return EtcdStatus.OK
}

function grant(
  id: bigint,
  ttlSeconds: number,
  index: Index,
  { etcd, vkv9Grace, sessions, elapsedMs, limitsLeases }: KeyStore,
): number {
  if (etcd.sessionOf(id) !== 0) return EtcdStatus.LEASE_EXISTS
  if (limitsLeases && sessions.table.count >= MAX_SESSIONS) return EtcdStatus.TOO_MANY_LEASES
  const name = ascii(`etcd lease ${id}`)
  sessions.add(index, elapsedMs, ttlSeconds * 1_000, name, 0, name.length)
  etcd.addLease(index, id, index)
  vkv9Grace.granted(index, index)
  return EtcdStatus.OK
}

function compact(revision: Revision, index: Index, store: KeyStore): number {
  const { etcd } = store
  if (revision <= etcd.compacted && etcd.compacted > 0) return EtcdStatus.COMPACTED
  if (revision > etcd.revision) return EtcdStatus.FUTURE_REVISION
  etcd.update(index, { compacted: revision })
  store.history.release(revision - etcd.offset)
  return EtcdStatus.OK
}

/**
 * Raises the store's revisions above those of the source cluster. The store must be empty, because existing keys would
 * be renumbered.
 */
function beginImport(revision: Revision, index: Index, store: KeyStore): number {
  const { etcd } = store
  if (currentView(store, ALL_KEYS).count() > 0) return EtcdStatus.NOT_EMPTY
  etcd.update(index, { offset: Math.max(etcd.offset, revision) })
  etcd.update(index, { compacted: etcd.revision })
  return EtcdStatus.OK
}
