// The two interfaces between a server and its monitor. The program that starts a server attaches the monitor, so a
// replica and a config server know nothing of health checks, metrics, the audit log or the dashboard.
import type {
  ClientToConfig,
  ClientToReplica,
  ClusterId,
  ConfigToClient,
  Configuration,
  GroupName,
  NodeId,
  ReplicaToClient,
  StrandedReport,
  TokenUsage,
  CopiedStore,
  Liveness,
  ServerSupervisor,
} from '@coppice/protocol'
import type {
  AuditAction,
  ClusterRole,
  EntryAge,
  Certificate,
  OwnStats,
  ReplicaVitals,
  Metric,
} from '@coppice/protocol/internal/helpers'
import type { Logger } from '../../process/logger.ts'
import type { Connect } from '../http/client.ts'
import type { OnRequest } from '../http/request.ts'
import type { Route, HttpRefusal } from '../http/route.ts'
import type { PeerLink } from '../link/peer.ts'
import type { CallerCredentials } from './caller.ts'
import type { ObservedClient, ClientObserver } from './client-observer.ts'
import type { ServerRole } from './wire-types.ts'

/** The client requests that both config servers and replicas accept. */
export type Question = Extract<ClientToConfig, ClientToReplica>
/** The response to a `Question`. */
export type Answer = ConfigToClient | ReplicaToClient

/** The interface through which a monitor reaches its server. */
export interface ObservedServer {
  readonly role: ServerRole
  readonly id: NodeId
  readonly group: GroupName
  readonly supervisor?: ServerSupervisor | undefined
  /** The directory for the audit log; without it, audit entries go only to the logger. */
  readonly dataDir?: string | undefined
  /** The tokens of a replica's group. */
  readonly tokens?: {
    /** Each token's name, the hashes of its secrets and its usage, in the order of creation. */
    all(): Iterable<{ readonly id: string; readonly hashes: readonly string[]; readonly usage?: TokenUsage }>
    /** The name of the token that has, or had, a secret with this fingerprint. */
    nameOf(fingerprint: string): string | undefined
    /** Returns the reason why this caller may not list the tokens, or undefined if it may. */
    refusalOf(who: CallerCredentials): Promise<HttpRefusal | undefined>
    /** Whether this replica knows the caller, and no prefix or role confines it. */
    isUnconfined(who: CallerCredentials): boolean
    /** The rights of the caller's token in other groups. This does not check that the token is still valid. */
    clusterRoleOf(who: CallerCredentials): ClusterRole | undefined
  }
  /** The id of the cluster; '' until the server knows it. */
  clusterId(): ClusterId
  /** The authentication mode: disabled (`open`), permissive (`both`) or strict (`closed`). */
  authMode(): 'open' | 'both' | 'closed'
  /**
   * The reason why the server cannot serve reads now, or undefined. Without this method, the server is ready as soon as
   * it responds.
   */
  whyNotReady?(): Promise<string | undefined>
  /** The current statistics. */
  figures(): OwnStats
  /** The server's certificate; undefined without TLS. */
  certificate(): Certificate | undefined
  /** The state of the server's links to other servers. */
  links(): readonly PeerLink[]
  /** The HOST:PORT on which the server listens. */
  boundAddress?(): string
  /** The reports that fenced replicas of a replaced cluster have sent to this server. */
  stranded?(): readonly StrandedReport[]
  /** The addresses at which a replaced cluster keeps running. */
  unfenced?(): readonly string[]
  /** What the server knows about copies of data directories. */
  guard?(): { readonly copies: readonly CopiedStore[]; readonly movingFrom: string | undefined } | undefined
  /** Returns the replica's disk latency, watches and writes by zone. Absent on config servers. */
  replica?(): ReplicaVitals
  /** Sends a client request with these credentials. Rejects when the server does not respond. */
  ask(who: CallerCredentials, question: Question): Promise<Answer>
  /** Reads everything that the config service stores about a group. Present only on config servers. */
  askGroup?(who: CallerCredentials, group: GroupName): Promise<ConfigToClient>
  /** The addresses of the config servers that this server knows. */
  configServers(): readonly string[]
  /** Connects to other servers for HTTP requests; undefined when the transport cannot. */
  readonly connect?: Connect | undefined
  /**
   * Streams a backup file to an authorised caller. Absent on servers that hold no state of a
   * group.
   */
  backup?(
    who: CallerCredentials,
    options?: {
      readonly mayLackValues?: boolean
      readonly history?: 'all' | 'none'
      readonly onHistoryLost?: () => void
    },
  ): Promise<AsyncIterable<Uint8Array> | HttpRefusal>
  /** The metrics that other protocols on this port export under their own names. */
  readonly foreignMetrics?: () => Promise<Metric[]>
  /** Additional routes of the server's state machine. */
  readonly routes?: ReadonlyMap<string, Route> | undefined
}

/** The interface through which a server reaches its monitor. */
export interface ServerMonitor {
  /** Handles an HTTP request that arrives at the server's port. */
  readonly requests: OnRequest
  /** Audits one client connection of the wire protocol. */
  readonly observe: (client: ObservedClient) => ClientObserver
  /** Attaches a monitor to an additional group of the same process. */
  readonly forGroup: AttachMonitor
  /** Wraps the server's logger, so that its events are served over HTTP as well. */
  hearing(logger: Logger): Logger
  /** Records a sample of the server's statistics if one is due. The server calls this several times a second. */
  beat(): void
  /** The config leader's view of all servers; undefined when this server cannot reach a leader. */
  liveness(): Promise<Liveness | undefined>
  /** The configuration of the server's group, as far as the server knows it. */
  configuration(): Promise<Configuration | undefined>
  /** Estimates how long ago a log entry was committed. Undefined while the replica is loading. */
  entryAge(index: number): EntryAge | undefined
  /** Audits a call that arrived over a protocol other than HTTP/1.1. `from` is the caller's address. */
  recordCall(
    who: CallerCredentials,
    from: string,
    action: AuditAction,
    outcome: 'ok' | 'denied' | 'failed' | 'unknown',
    details?: Readonly<Record<string, string>>,
  ): void
  close(): void
}

/** Creates the monitor of a server. It is called before the server listens. */
export type AttachMonitor = (server: ObservedServer) => ServerMonitor
