// Helpers for Coppice's servers and its command. This is not a public API.
export {
  CLUSTER_SIZES,
  DEFAULT_CLUSTER_SIZE,
  REPLICA_PORT_OFFSET,
  clusterSizeSchema,
  isClusterSize,
  sizeFor,
  needsConfigServer,
  sharesHost,
} from '../cluster/size.js'
export { hostOfAddress, isLoopback } from '../parsing/address.js'
export { failureTolerance } from '../monitoring/failure-tolerance.js'
export { withConfirmed } from '../identity/relocation.js'
