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
} from './control.ts'
import type { ClerkToReplica, ReplicaToClerk, ReplicaToReplicaData } from './data.ts'
import type { TransferMessage } from './transfer.ts'

export * from './control.ts'
export { countLacking, NO_TOKEN, SCOPES, tokenChangeSchema } from './access.ts'
export type { Caller, Denial, Scope, TokenChange, TokenInfo } from './access.ts'
export * from './data.ts'
export * from './transfer.ts'
export * from './users.ts'

/** A message that a config server receives from another server. */
export type ToConfigServer = ConfigToConfig | ReplicaToConfig
/** A message that a config server sends to another server. */
export type FromConfigServer = ConfigToConfig | ConfigToReplica
/** A message between replicas. */
export type ReplicaToReplica = ReplicaToReplicaData | ReplicaToReplicaControl | TransferMessage
/** A message that a replica receives from another server. */
export type ToReplicaServer = ConfigToReplica | ReplicaToReplica
/** A message that a replica sends to another server. */
export type FromReplicaServer = ReplicaToConfig | ReplicaToReplica
/** A message from a client to a replica. */
export type ClientToReplica = ClerkToReplica | ClientToReplicaControl
/** A message from a replica to a client. */
export type ReplicaToClient = ReplicaToClerk | ReplicaToClientControl
/** Any message of the system. */
export type Message =
  | ToConfigServer
  | FromConfigServer
  | ToReplicaServer
  | FromReplicaServer
  | ClientToReplica
  | ReplicaToClient
  | ClientToConfig
  | ConfigToClient
