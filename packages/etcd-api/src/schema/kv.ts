// The messages of etcd's KV, Watch and Lease services.
import type { TxnRequest as Txn } from '@coppice/vkv/etcd'
import { bool, bytes, enumOf, int64, integer, string, uint64 } from './fields.ts'
import { lazy, message, repeated, type Encodable, type Message } from './message.ts'
import type { PagedList } from './paged-list.ts'

export const ResponseHeader = message({
  clusterId: [1, uint64],
  memberId: [2, uint64],
  revision: [3, integer],
  raftTerm: [4, integer],
})
export type Header = Encodable<typeof ResponseHeader>

export const header = [1, ResponseHeader] as const
export const Empty = message({})
export const HeaderOnly = message({ header })

export const KeyValue = message({
  key: [1, bytes],
  createRevision: [2, integer],
  modRevision: [3, integer],
  version: [4, integer],
  value: [5, bytes],
  lease: [6, int64],
})

export const RangeRequest = message({
  key: [1, bytes],
  rangeEnd: [2, bytes],
  limit: [3, integer],
  revision: [4, integer],
  sortOrder: [5, enumOf('NONE', 'ASCEND', 'DESCEND')],
  sortTarget: [6, enumOf('KEY', 'VERSION', 'CREATE', 'MOD', 'VALUE')],
  serializable: [7, bool],
  keysOnly: [8, bool],
  countOnly: [9, bool],
  minModRevision: [10, integer],
  maxModRevision: [11, integer],
  minCreateRevision: [12, integer],
  maxCreateRevision: [13, integer],
})
export const RangeResponse = message({ header, kvs: [2, repeated(KeyValue)], more: [3, bool], count: [4, integer] })
export const RangeStreamResponse = message({ rangeResponse: [1, RangeResponse] })

export const PutRequest = message({
  key: [1, bytes],
  value: [2, bytes],
  lease: [3, int64],
  prevKv: [4, bool],
  ignoreValue: [5, bool],
  ignoreLease: [6, bool],
})
export const PutResponse = message({ header, prevKv: [2, KeyValue] })

export const DeleteRangeRequest = message({ key: [1, bytes], rangeEnd: [2, bytes], prevKv: [3, bool] })
export const DeleteRangeResponse = message({ header, deleted: [2, integer], prevKvs: [3, repeated(KeyValue)] })

const Compare = message({
  result: [1, enumOf('EQUAL', 'GREATER', 'LESS', 'NOT_EQUAL')],
  target: [2, enumOf('VERSION', 'CREATE', 'MOD', 'VALUE', 'LEASE')],
  key: [3, bytes],
  version: [4, integer],
  createRevision: [5, integer],
  modRevision: [6, integer],
  value: [7, bytes],
  lease: [8, int64],
  rangeEnd: [64, bytes],
})

const RequestOp = message({
  requestRange: [1, RangeRequest],
  requestPut: [2, PutRequest],
  requestDeleteRange: [3, DeleteRangeRequest],
  requestTxn: [4, lazy<Txn, Txn>(() => TxnRequest)],
})
export const TxnRequest: Message<Txn, Txn> = message({
  compare: [1, repeated(Compare)],
  success: [2, repeated(RequestOp)],
  failure: [3, repeated(RequestOp)],
})

export interface StepResponse {
  readonly responseRange?: Encodable<typeof RangeResponse> | undefined
  readonly responsePut?: Encodable<typeof PutResponse> | undefined
  readonly responseDeleteRange?: Encodable<typeof DeleteRangeResponse> | undefined
  readonly responseTxn?: TxnResponseFields | undefined
}
export interface TxnResponseFields {
  readonly header?: Header | undefined
  readonly succeeded?: boolean | undefined
  readonly responses?: readonly StepResponse[] | PagedList<StepResponse> | undefined
}

const ResponseOp = message({
  responseRange: [1, RangeResponse],
  responsePut: [2, PutResponse],
  responseDeleteRange: [3, DeleteRangeResponse],
  responseTxn: [4, lazy<unknown, TxnResponseFields>(() => TxnResponse)],
})
export const TxnResponse: Message<unknown, TxnResponseFields> = message({
  header,
  succeeded: [2, bool],
  responses: [3, repeated(ResponseOp)],
})

export const CompactionRequest = message({ revision: [1, integer] })

export const FILTER_NO_PUT = 0
export const FILTER_NO_DELETE = 1

export const WatchCreateRequest = message({
  key: [1, bytes],
  rangeEnd: [2, bytes],
  startRevision: [3, integer],
  progressNotify: [4, bool],
  filters: [5, repeated(enumOf('NOPUT', 'NODELETE'))],
  prevKv: [6, bool],
  watchId: [7, int64],
  fragment: [8, bool],
})
export const WatchRequest = message({
  createRequest: [1, WatchCreateRequest],
  cancelRequest: [2, message({ watchId: [1, int64] })],
  progressRequest: [3, Empty],
})

const Event = message({ type: [1, enumOf('PUT', 'DELETE')], kv: [2, KeyValue], prevKv: [3, KeyValue] })
export const WatchResponse = message({
  header,
  watchId: [2, int64],
  created: [3, bool],
  canceled: [4, bool],
  compactRevision: [5, integer],
  cancelReason: [6, string],
  fragment: [7, bool],
  events: [11, repeated(Event)],
})

export const LeaseGrantRequest = message({ ttl: [1, integer, 'TTL'], id: [2, int64, 'ID'] })
export const LeaseId = message({ id: [1, int64, 'ID'] })
/** The response to both a grant and a keep-alive. */
export const LeaseResponse = message({ header, id: [2, int64, 'ID'], ttl: [3, integer, 'TTL'] })
export const LeaseTimeToLiveRequest = message({ id: [1, int64, 'ID'], keys: [2, bool] })
export const LeaseTimeToLiveResponse = message({
  header,
  id: [2, int64, 'ID'],
  ttl: [3, integer, 'TTL'],
  grantedTtl: [4, integer, 'grantedTTL'],
  keys: [5, repeated(bytes)],
})
export const LeaseLeasesResponse = message({ header, leases: [2, repeated(LeaseId)] })
