// Validates, authorizes and answers the queries of both APIs (PROTOCOL 9).
import { copyOfRange, readU53, type BytesPort, type Index, type Writer } from '@coppice/protocol'
import type { Allowed, LogPosition, NotAllowed, QueryCaller, Job } from '@coppice/replica'
import { etcdDenial } from './access/etcd-denial.ts'
import { queryDenial } from './access/query-denial.ts'
import { getDirectly } from './etcd/direct-get.ts'
import { readEtcd } from './etcd/read.ts'
import { readChanges } from './native/merges/read-changes.ts'
import { writeMergeable } from './native/merges/read-mergeable.ts'
import type { MergeRegistry } from './native/merges/registry.ts'
import { readPast } from './native/past/past.ts'
import { readCount, readRange, type TtlMsOf } from './native/range.ts'
import { writeKeySession } from './native/key-session.ts'
import { readMany } from './native/read-many.ts'
import { listQuotas } from './quota-requests.ts'
import type { KeyStore } from './store/key-store.ts'
import { readQueues } from './store/queues/read-queues.ts'
import type { Table } from './table/table.ts'
import { isEtcdQuery, parseEtcdRequest } from './wire/etcd/requests.ts'
import { isPastQuery, pastProblem } from './wire/queries/past-queries.ts'
import {
  ENTRY_SESSION,
  QUERY_COUNT,
  QUERY_ENTRIES,
  QUERY_ENTRY,
  QUERY_GET,
  QUERY_GET_MANY,
  QUERY_MERGEABLE,
  QUERY_MERGEABLE_SINCE,
  QUERY_RANGE,
  queryProblem,
  TABLE_KEYS,
  TABLE_LOCKS,
} from './wire/queries/queries.ts'
import {
  MAX_NAMED_WAITERS,
  QUERY_WAITERS,
  WAITERS_PER_PAGE,
  waitersNameEnd,
  writeWaiter,
} from './wire/queries/waiters.ts'
import { isQueueQuery, queueQueryProblem } from './wire/queues/queue-queries.ts'
import { QUERY_QUOTAS } from './wire/quotas.ts'

export function problemOfQuery(buffer: Uint8Array, start: number, end: number): string | undefined {
  if (start < end && isEtcdQuery(buffer[start]!)) {
    const request = parseEtcdRequest(buffer, start, end)
    return typeof request === 'string' ? request : undefined
  }
  if (start < end && isQueueQuery(buffer[start]!)) return queueQueryProblem(buffer, start, end)
  return start < end && isPastQuery(buffer[start]!) ? pastProblem(buffer, start, end) : queryProblem(buffer, start, end)
}

export function denialOfQuery(
  buffer: Uint8Array,
  start: number,
  end: number,
  allowed: Allowed,
): NotAllowed | undefined {
  if (!isEtcdQuery(buffer[start]!)) return queryDenial(buffer, start, end, allowed)
  const request = parseEtcdRequest(buffer, start, end)
  return typeof request === 'string' ? { why: 'scope', message: request } : etcdDenial(request, allowed)
}

/** Returns the index of the newest entry on which the answer depends. `lastIndex` is the newest applied entry. */
export function answerQuery(
  store: KeyStore,
  registry: MergeRegistry,
  bytes: BytesPort,
  lastIndex: Index,
  buffer: Uint8Array,
  start: number,
  end: number,
  out: Writer,
  position?: LogPosition,
  caller?: QueryCaller,
): Job<Index> | Index {
  const { keys } = store
  switch (buffer[start]) {
    case QUERY_GET: {
      const handle = keys.find(buffer, start + 3, end)
      store.writeFound(handle, out)
      return handle === 0 ? keys.missingVersion() : keys.versionOf(handle)
    }
    case QUERY_ENTRY: {
      const handle = keys.find(buffer, start + 4, end)
      const version = handle === 0 ? keys.missingVersion() : keys.versionOf(handle)
      out.u8(handle === 0 ? 0 : 1)
      if (handle === 0) return version
      out.u53(version)
      out.u53(ttlMsAt(store, position)(buffer, start + 4, end))
      if (buffer[start + 1] === 0) keys.writeValue(handle, out)
      else if (buffer[start + 1] === ENTRY_SESSION) writeKeySession(store, buffer, start + 4, end, out)
      return version
    }
    case QUERY_MERGEABLE: {
      const handle = keys.find(buffer, start + 3, end)
      const kept = store.merges.find(buffer, start + 3, end)
      writeMergeable(keys, handle, kept, bytes, out)
      return handle === 0 ? keys.missingVersion() : keys.versionOf(handle)
    }
    case QUERY_MERGEABLE_SINCE:
      return readChanges(store, !registry.isLegacy, bytes, buffer, start, end, out)
    case QUERY_GET_MANY:
      return readMany(keys, store.locks.table, buffer, start, out)
    case QUERY_ENTRIES:
      return readMany(keys, store.locks.table, buffer, start, out, ttlMsAt(store, position))
    case QUERY_RANGE:
      return readRange(tableOf(store, buffer[start + 1]!), buffer, start, out, ttlMsAt(store, position))
    case QUERY_COUNT:
      readCount(tableOf(store, buffer[start + 1]!), buffer, start, out)
      // A count may depend on any insertion or deletion, up to the last applied entry.
      return lastIndex
    case QUERY_WAITERS:
      readWaiters(store, buffer, start, end, out)
      return lastIndex
    case QUERY_QUOTAS:
      listQuotas(store.quotas, caller?.allowed, end > start + 1, out)
      return lastIndex
    default: {
      const here = position ?? { nextIndex: lastIndex + 1, elapsedMs: store.elapsedMs }
      if (isQueueQuery(buffer[start]!))
        return readQueues(store, buffer, start, Math.max(store.elapsedMs, Math.floor(here.elapsedMs)), out) ?? lastIndex
      if (isPastQuery(buffer[start]!)) return readPast(store, buffer, start, here, out)
      // The request refers to its bytes, which must outlive a pause.
      const request = parseEtcdRequest(copyOfRange(buffer, start, end), 0, end - start)
      if (typeof request === 'string') return 0
      if (getDirectly(request, store, out)) return store.etcd.readDependency
      return readEtcd(request, store, lastIndex, Math.max(store.elapsedMs, here.elapsedMs), out, caller)
    }
  }
}

function ttlMsAt(store: KeyStore, position: LogPosition | undefined): TtlMsOf {
  const { lifetimes, elapsedMs } = store
  const now = Math.max(elapsedMs, position?.elapsedMs ?? 0)
  return (b, start, end) => lifetimes.ttlMs(b, start, end, now)
}

function tableOf(store: KeyStore, table: number): Table {
  const { keys, locks, sessions } = store
  return table === TABLE_KEYS ? keys : table === TABLE_LOCKS ? locks.table : sessions.table
}

function readWaiters(store: KeyStore, b: Uint8Array, start: number, end: number, out: Writer): void {
  const nameEnd = waitersNameEnd(b, start)
  const isPage = nameEnd < end
  const [from, limit] = isPage ? [readU53(b, nameEnd), WAITERS_PER_PAGE] : [0, MAX_NAMED_WAITERS]
  const waiters = store.locks.waitersFor(b.subarray(start + 3, nameEnd), from, limit + 1)
  if (isPage) out.u53(waiters[limit]?.place ?? 0)
  for (const { session } of waiters.slice(0, limit)) {
    // The waiters of a session that has ended stay in the queue until they are swept.
    const name = store.sessions.nameOf(session)
    if (name !== undefined) writeWaiter(out, name)
  }
}
