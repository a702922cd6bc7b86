// The names of queries in metrics.
import type { OperationNames } from '@coppice/replica'
import * as etcd from '../etcd/requests.ts'
import { QUERY_CHANGED, QUERY_GET_AT, QUERY_INDEX_AGO, QUERY_RANGE_AT, QUERY_VERSIONS } from './past-queries.ts'
import { QUERY_DEAD_JOBS, QUERY_JOB, QUERY_JOBS, QUERY_PAYLOAD } from '../queues/queue-queries.ts'
import { QUERY_QUEUES, QUERY_SUMMARIES } from '../queues/queue-queries.ts'
import { QUERY_QUOTAS } from '../quotas.ts'
import {
  QUERY_COUNT,
  QUERY_ENTRIES,
  QUERY_ENTRY,
  QUERY_GET,
  QUERY_GET_MANY,
  QUERY_MERGEABLE,
  QUERY_MERGEABLE_SINCE,
  QUERY_RANGE,
} from './queries.ts'

/** The names, indexed by the first byte of the query. */
export const QUERY_NAMES: OperationNames = {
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
  [QUERY_PAYLOAD]: 'getJob',
  [QUERY_JOB]: 'getJob',
  [QUERY_SUMMARIES]: 'queues',
  [QUERY_QUEUES]: 'queues',
  [QUERY_JOBS]: 'jobs',
  [QUERY_DEAD_JOBS]: 'deadJobs',
  [QUERY_QUOTAS]: 'quotas',
  [etcd.QUERY_ETCD_TXN]: 'etcdRange',
  [etcd.QUERY_ETCD_PAGE]: 'etcdRange',
  [etcd.QUERY_ETCD_EVENTS]: 'etcdEvents',
  [etcd.QUERY_ETCD_STATUS]: 'etcdStatus',
  [etcd.QUERY_ETCD_LEASE]: 'etcdLease',
  [etcd.QUERY_ETCD_LEASES]: 'etcdLease',
}
