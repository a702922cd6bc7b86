// The names of operations and queries in metrics.
import type { OperationNames } from '@coppice/replica'
import * as etcd from '../etcd/requests.js'
import {
  OP_CACHE_CLOSE,
  OP_CACHE_DROP,
  OP_CACHE_FORGET,
  OP_CACHE_KEEP,
  OP_CACHE_LEASE,
  OP_CACHE_OPEN,
} from './cache-operations.js'
import { OP_DELETE_RANGE } from './delete-range.js'
import { OP_ONCE } from './idempotency.js'
import { OP_INCREMENT } from './increment.js'
import { OP_MERGE } from './merge-operations.js'
import { OP_ACQUIRE, OP_COND_PUT, OP_DELETE, OP_PUT, OP_RELEASE, OP_RENEW } from './operations.js'
import { QUERY_CHANGED, QUERY_GET_AT, QUERY_INDEX_AGO, QUERY_RANGE_AT, QUERY_VERSIONS } from './past-queries.js'
import {
  QUERY_COUNT,
  QUERY_ENTRIES,
  QUERY_ENTRY,
  QUERY_GET,
  QUERY_GET_MANY,
  QUERY_MERGEABLE,
  QUERY_MERGEABLE_SINCE,
  QUERY_RANGE,
} from './queries.js'
import { OP_REVOKE_LEASES } from './revoke-leases.js'
import { OP_END_SESSION, OP_KEEP_ALIVE, OP_OPEN_SESSION } from './session-operations.js'
import { OP_TXN, OP_TXN_TIMED } from './txn-operations.js'

const operations: OperationNames = {
  [OP_PUT]: 'put',
  [OP_DELETE]: 'delete',
  [OP_COND_PUT]: 'condPut',
  [OP_TXN]: 'txn',
  [OP_TXN_TIMED]: 'txn',
  [OP_MERGE]: 'merge',
  [OP_INCREMENT]: 'increment',
  // Any write with an idempotency key.
  [OP_ONCE]: 'once',
  [OP_DELETE_RANGE]: 'deleteRange',
  [OP_ACQUIRE]: 'acquire',
  [OP_RENEW]: 'renew',
  [OP_RELEASE]: 'release',
  [OP_OPEN_SESSION]: 'openSession',
  [OP_KEEP_ALIVE]: 'keepAlive',
  [OP_END_SESSION]: 'endSession',
  [OP_REVOKE_LEASES]: 'cache',
  [OP_CACHE_OPEN]: 'cache',
  [OP_CACHE_KEEP]: 'cache',
  [OP_CACHE_LEASE]: 'cache',
  [OP_CACHE_FORGET]: 'cache',
  [OP_CACHE_DROP]: 'cache',
  [OP_CACHE_CLOSE]: 'cache',
  [etcd.OP_ETCD_TXN]: 'etcdTxn',
  [etcd.OP_ETCD_GRANT]: 'etcdLease',
  [etcd.OP_ETCD_REVOKE]: 'etcdLease',
  [etcd.OP_ETCD_KEEP_ALIVE]: 'etcdLease',
  [etcd.OP_ETCD_COMPACT]: 'etcdMaintenance',
  [etcd.OP_ETCD_ENABLE]: 'etcdMaintenance',
  [etcd.OP_ETCD_BEGIN_IMPORT]: 'etcdMaintenance',
}

const queries: OperationNames = {
  [QUERY_GET]: 'get',
  [QUERY_ENTRY]: 'getEntry',
  [QUERY_GET_MANY]: 'getMany',
  [QUERY_ENTRIES]: 'getMany',
  [QUERY_MERGEABLE]: 'getMergeable',
  [QUERY_MERGEABLE_SINCE]: 'getMergeableSince',
  [QUERY_RANGE]: 'range',
  [QUERY_COUNT]: 'count',
  [QUERY_GET_AT]: 'getAt',
  [QUERY_RANGE_AT]: 'rangeAt',
  [QUERY_CHANGED]: 'changed',
  [QUERY_VERSIONS]: 'history',
  [QUERY_INDEX_AGO]: 'indexAgo',
  [etcd.QUERY_ETCD_TXN]: 'etcdRange',
  [etcd.QUERY_ETCD_PAGE]: 'etcdRange',
  [etcd.QUERY_ETCD_EVENTS]: 'etcdEvents',
  [etcd.QUERY_ETCD_STATUS]: 'etcdStatus',
  [etcd.QUERY_ETCD_LEASE]: 'etcdLease',
  [etcd.QUERY_ETCD_LEASES]: 'etcdLease',
}

/** The names, indexed by the first byte of the operation or query. */
export const NAMES = { operations, queries } as const
