// What a server process says about itself to its wire, and what the wire gives to the process.
import type {
  Caller,
  ClientToConfig,
  ClientToReplica,
  ClusterId,
  ConfigToClient,
  ConnectionId,
  FromConfigServer,
  FromReplicaServer,
  GroupName,
  Message,
  NodeId,
  ReplicaToClient,
  Sender,
  ServerStore,
  StoreId,
  ToConfigServer,
  ToReplicaServer,
} from '@coppice/protocol'
import type { Shown } from './caller.js'
import type { ClientObserver, ObservedClient } from './client-observer.js'
import type { Doorkeeper, Transport } from '../link/channel.js'
import type { GroupAddress } from '../link/group-frames.js'
import type { OnRequest } from '../http/request.js'
import type { Logger } from '../process/logger.js'
import type { PeerLink } from '../link/peer.js'
import type { Door } from '../tls/credentials.js'

/**
 * The messages of a server's role: what it hears from servers and clients, and what it says to
 * them.
 */
export interface WireMessages {
  readonly config: { hears: ToConfigServer; says: FromConfigServer; client: ClientToConfig; answer: ConfigToClient }
  readonly replica: {
    hears: ToReplicaServer
    says: FromReplicaServer
    client: ClientToReplica
    answer: ReplicaToClient
  }
}
/** Kinds of servers. */
export type ServerRole = keyof WireMessages

/** Who is told of what comes in. */
export interface WireHandlers<R extends ServerRole> {
  onMessage(from: Sender, message: WireMessages[R]['hears']): void
  onClient(connection: ConnectionId, message: WireMessages[R]['client'], version: number): void
  /** Who a client is, before its first message, and again when that changes. Not said of anybody. */
  onCaller(connection: ConnectionId, caller: Caller): void
  /** Once per connection that has spoken; nothing comes from it afterwards. */
  onClientGone(connection: ConnectionId): void
  /** Creates the observer that audits a new client connection. */
  observe?(client: ObservedClient): ClientObserver
  /**
   * The links to a replica server have ended, and its address refuses, where it answered before. Without it
   * nobody looks.
   */
  onServerGone?(server: ServerStore): void
}

/** What an accepted connection turned out to be. */
export interface InboundRole {
  onMessage(message: Message, speaker: GroupAddress | undefined): void
  onClose(reason: string): void
}

/** What a host needs of the wire that it is on. */
export interface HostWire<R extends ServerRole> {
  /** Begins to accept connections; answers the bound host:port. */
  listen(): Promise<string>
  /** Where a server can be reached from now on; `dial`: connect now. */
  setAddress(id: NodeId, address: string, dial?: boolean): void
  /** Sends to another server; lost when it cannot be reached now. */
  send(to: NodeId, message: WireMessages[R]['says']): void
  /** Answers a client; dropped when it is gone. */
  reply(connection: ConnectionId, message: WireMessages[R]['answer']): void
  /** Asks this server one thing as a client that has shown this. Rejects when it does not answer. */
  ask(who: Shown, message: WireMessages[R]['client']): Promise<WireMessages[R]['answer']>
  /** The servers that this one speaks with, or would like to. */
  readonly links: readonly PeerLink[]
  /** Whom it admits. */
  readonly door: Door
  /** The certificate that it shows; undefined: none. */
  readonly certificate: Doorkeeper['certificate']
  close(): Promise<void>
}

/** What a group brings to the wire of its process. */
export interface GroupOnWire<R extends ServerRole> {
  readonly storeId: StoreId
  /** A config server serves all groups; it says the default one. */
  readonly group: GroupName
  readonly handlers: WireHandlers<R>
  /** Answers HTTP requests that come to its port. */
  readonly requests?: OnRequest | undefined
  readonly logger: Logger
}

/** Who a server is to those it talks to. */
export interface ServerWireOptions<R extends ServerRole> extends GroupOnWire<R> {
  readonly role: R
  readonly id: NodeId
  /** host:port; port 0 takes a free one. */
  readonly listen: string
  /** Where others reach this server; undefined: it is not known yet. */
  readonly address?: () => string | undefined
  /** '' while unknown: then any cluster's peers are accepted. */
  readonly clusterId: () => ClusterId
  /**
   * Why this store may not speak under this id, or undefined. Without it every store may; the core
   * sees each sender's storeId.
   */
  readonly refuseStore?: (peer: ServerStore) => string | undefined
  /** Highest version of the protocol that this server speaks. Default: the newest. */
  readonly speaks?: number | undefined
  /** Default: WebSockets over TCP. */
  readonly transport?: Transport | undefined
}
