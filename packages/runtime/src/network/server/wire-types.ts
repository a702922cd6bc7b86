// The interfaces between a server process and its connections.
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
import type { CallerCredentials } from './caller.ts'
import type { ClientObserver, ObservedClient } from './client-observer.ts'
import type { AuthState, Transport } from '../link/channel.ts'
import type { GroupAddress } from '../link/group-frames.ts'
import type { OnRequest } from '../http/request.ts'
import type { Logger } from '../../process/logger.ts'
import type { PeerLink } from '../link/peer.ts'
import type { AuthMode } from '../tls/credentials.ts'
import type { SuccessorCheck } from './successor-check.ts'
import type { GuardOptions } from './wire-guard.ts'

/** For each server role, the messages that it receives from and sends to servers and clients. */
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

/** The handlers of incoming messages and connection events. */
export interface WireHandlers<R extends ServerRole> {
  onMessage(from: Sender, message: WireMessages[R]['hears']): void
  /** Called repeatedly while a slow message to or from another replica makes progress. It may be of any group. */
  onProgress?(peer: NodeId): void
  onClient(connection: ConnectionId, message: WireMessages[R]['client'], version: number): void
  /**
   * Reports a client's identity before the client's first message, and again when the identity changes. Not called
   * while authentication is disabled.
   */
  onCaller(connection: ConnectionId, caller: Caller): void
  /** Called once when a client's connection has closed. No further message from that client connection is delivered. */
  onClientGone(connection: ConnectionId): void
  /** Creates the observer that audits a new client connection. */
  observe?(client: ObservedClient): ClientObserver
  /**
   * Called when the links to a replica have closed and its address, which was reachable before, refuses connections.
   * Without this handler, no address is probed.
   */
  onServerGone?(server: ServerStore): void
}

/**
 * The handlers of an accepted connection, chosen by the role (client or server) that the other end gave in its
 * handshake.
 */
export interface InboundRole {
  onMessage(message: Message, speaker: GroupAddress | undefined): void
  onClose(reason: string): void
}

/** The interface through which a server's I/O layer uses the server's connections. */
export interface HostWire<R extends ServerRole> {
  /** Starts to accept connections, and returns the bound host:port. */
  listen(): Promise<string>
  /** Records an address of a server. With `dial`, connects immediately. */
  setAddress(id: NodeId, address: string, dial?: boolean): void
  /** Sends a message to another server. The message is lost if that server cannot be reached now. */
  send(to: NodeId, message: WireMessages[R]['says']): void
  /** Sends a reply to a client. The reply is dropped if the client has disconnected. */
  reply(connection: ConnectionId, message: WireMessages[R]['answer']): void
  /** Sends one request to this server with a client's credentials. Rejects on a timeout. */
  ask(who: CallerCredentials, message: WireMessages[R]['client']): Promise<WireMessages[R]['answer']>
  /** Connects code of this process to this server, with a client's credentials. */
  visit(who: CallerCredentials, onAnswer: (answer: WireMessages[R]['answer']) => void): Visit<R>
  /** The servers to which this one is connected, or tries to connect. */
  readonly links: readonly PeerLink[]
  /** The authentication mode. */
  readonly authMode: AuthMode
  /** The validity period of the server's certificate; undefined without one. */
  readonly certificate: AuthState['certificate']
  close(): Promise<void>
}

/** The identity and the handlers of one group in a process. */
export interface GroupOnWire<R extends ServerRole> {
  readonly storeId: StoreId
  /** The group's name. A config server serves all groups, and sets this field to the default group. */
  readonly group: GroupName
  readonly handlers: WireHandlers<R>
  /** Handles the group's HTTP requests on the server's port. */
  readonly requests?: OnRequest | undefined
  readonly logger: Logger
}

/** The identity that a server presents to others, and how it listens. */
export interface ServerWireOptions<R extends ServerRole> extends GroupOnWire<R> {
  readonly role: R
  readonly id: NodeId
  /** host:port; port 0 takes a free one. */
  readonly listen: string
  /** The address that this server advertises; undefined while it is not known. */
  readonly address?: () => string | undefined
  /**
   * Returns the cluster id, or '' while the id is unknown. Until the id is known, peers of any cluster are accepted.
   */
  readonly clusterId: () => ClusterId
  /**
   * Answers other clusters and probing clients about restores and recoveries.
   * @internal
   */
  readonly succession?: Pick<SuccessorCheck, 'requests' | 'forClients' | 'fromClient'> | undefined
  /** Protects against copies of the server's data directory. Undefined for a server in memory. */
  readonly guard?: GuardOptions | undefined
  /** The highest protocol version that this server supports. Default: the newest. */
  readonly speaks?: number | undefined
  /** Default: WebSockets over TCP. */
  readonly transport?: Transport | undefined
}

/** A client connection without a link. An answer may arrive before `send` returns. */
export interface Visit<R extends ServerRole> {
  send(message: WireMessages[R]['client']): void
  close(): void
}
