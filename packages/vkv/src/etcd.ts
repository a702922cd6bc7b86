// The etcd operations of the state machine, for the gateway, the importer and the simulator. This entry
// is internal to the repository and may change at any time.
export {
  comparatorOf,
  compareKeys,
  isFiltered,
  isSortedInPages,
  limitOf,
  mayWrite,
  plainRange,
  someStep,
  spanContains,
  spanOf,
} from './core/wire/etcd/model.ts'
export { CompareResult, CompareTarget, ListForm, SORT_DESCEND, SortTarget } from './core/wire/etcd/model.ts'
export type {
  Compare,
  DeleteRangeRequest,
  KeyMeta,
  KeyRange,
  KeyValue,
  PutRequest,
  RangeRequest,
  RequestOp,
  Revision,
  TxnRequest,
} from './core/wire/etcd/model.ts'
export {
  encodeEtcdRequest,
  OP_ETCD_BEGIN_IMPORT,
  OP_ETCD_COMPACT,
  OP_ETCD_ENABLE,
  OP_ETCD_GRANT,
  OP_ETCD_KEEP_ALIVE,
  OP_ETCD_REVOKE,
  OP_ETCD_TXN,
  QUERY_ETCD_EVENTS,
  QUERY_ETCD_LEASE,
  QUERY_ETCD_LEASES,
  QUERY_ETCD_PAGE,
  QUERY_ETCD_STATUS,
  QUERY_ETCD_TXN,
  writeEtcdRequest,
  type EtcdRequest,
} from './core/wire/etcd/requests.ts'
export {
  decodeEtcdReply,
  EtcdStatus,
  readEventsPage,
  readLeaseIds,
  readLeaseInfo,
  readStepResult,
  readStoreStatus,
  readTxnResult,
  RESULT_DELETE,
  RESULT_PUT,
  RESULT_RANGE,
  RESULT_TXN,
  type EtcdReply,
  type KeyEvent,
  type StepResult,
  type TxnResult,
} from './core/wire/etcd/replies.ts'
export { holdsFor } from './core/etcd/comparisons.ts'
export { MAX_QUERY_KEYS } from './core/etcd/parts.ts'
export { KVS_FIELD, protobufBytes, writeProtobuf } from './core/wire/etcd/protobuf.ts'
export { writeEvent, type EventFilter } from './core/wire/etcd/events.ts'
export { EventHub, WatchMemoryFull, type Subscription } from './client/etcd/event-hub.ts'
export { FeedMemory } from './client/etcd/feed-memory.ts'
export type { EventBatch } from './client/etcd/feed.ts'
