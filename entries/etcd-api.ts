// The server of etcd's gRPC and JSON APIs at the port of each replica that hosts the key-value store.
export { withEtcdApi } from '@coppice/etcd-api'
export type { EtcdApiOptions } from '@coppice/etcd-api'
