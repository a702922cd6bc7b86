// The unions of messages, by sender and receiver.
import type {
  ClientToConfig,
  ClientToReplicaControl,
  ConfigToClient,
  ConfigToConfig,
  ConfigToReplica,
  ReplicaToClientControl,
  ReplicaToConfig,
  ReplicaToReplicaControl,
} from './control.js'
import type { ClerkToReplica, ReplicaToClerk, ReplicaToReplicaData } from './data.js'
import type { TransferMessage } from './transfer.js'

export * from './control.js'
export { countLacking, NO_TOKEN, SCOPES, tokenChangeSchema } from './access.js'
export type { Caller, Denial, Scope, TokenChange, TokenInfo } from './access.js'
export * from './data.js'
export * from './transfer.js'
export * from './users.js'

/** @internal A message that a config server receives from another server. */
export type ToConfigServer = ConfigToConfig | ReplicaToConfig
/** @internal A message that a config server sends to another server. */
export type FromConfigServer = ConfigToConfig | ConfigToReplica
/** @internal A message between replicas. */
export type ReplicaToReplica = ReplicaToReplicaData | ReplicaToReplicaControl | TransferMessage
/** @internal A message that a replica receives from another server. */
export type ToReplicaServer = ConfigToReplica | ReplicaToReplica
/** @internal A message that a replica sends to another server. */
export type FromReplicaServer = ReplicaToConfig | ReplicaToReplica
/** @internal A message from a client to a replica. */
export type ClientToReplica = ClerkToReplica | ClientToReplicaControl
/** @internal A message from a replica to a client. */
export type ReplicaToClient = ReplicaToClerk | ReplicaToClientControl
/** @internal Any message of the system. */
export type Message =
  | ToConfigServer
  | FromConfigServer
  | ToReplicaServer
  | FromReplicaServer
  | ClientToReplica
  | ReplicaToClient
  | ClientToConfig
  | ConfigToClient
