// A server as its host shows it to the lookout.
import type {
  ClientToConfig,
  ClientToReplica,
  ClusterId,
  ConfigToClient,
  GroupName,
  Millis,
  NodeId,
  ReplicaToClient,
} from '@coppice/protocol'
import type { Connect } from '@coppice/runtime'
import type { PeerLink, ServerRole, Shown } from '@coppice/runtime/server'
import type { BackupStatus, Certificate, OwnFigures } from './figures.js'
import type { ReplicaVitals } from './findings/looked.js'
import type { StartedBy } from './findings/seen.js'
import type { Route } from './route.js'
import type { HttpRefusal } from './who-asks.js'

/** What a server is asked as a client of it: every server knows these. */
export type Question = Extract<ClientToConfig, ClientToReplica>
/** And what it answers. */
export type Answer = ConfigToClient | ReplicaToClient

/** Something that is done to a server on purpose, to see what happens. */
export interface Deed {
  readonly what: 'kill' | 'pause' | 'resume' | 'handover'
  readonly id: NodeId
}

/** Who started this server, and looks after it. */
export interface Keeper {
  readonly by: StartedBy
  /**
   * Carries out what a person asks for on the page; resolves with what was done, rejects with why it
   * was not. Only where a cluster is there to be broken.
   */
  readonly carryOut?: ((deed: Deed) => Promise<string>) | undefined
  /** When the newest backup was taken that it keeps of this server; ms since 1970. */
  readonly backupAtMs?: (() => Millis | undefined) | undefined
  /** The state of the server's scheduled backups; undefined when none are scheduled. */
  readonly backups?: (() => BackupStatus | undefined) | undefined
}

/** A server as its host shows it. */
export interface ServerToLookAt {
  readonly role: ServerRole
  readonly id: NodeId
  readonly group: GroupName
  readonly keeper?: Keeper | undefined
  /** The directory for the audit log; without it, audit entries go only to the logger. */
  readonly dataDir?: string | undefined
  /** The tokens of a replica's group. */
  readonly tokens?: {
    /** Each token's name and the hashes of its secrets, in the order of creation. */
    all(): Iterable<{ readonly id: string; readonly hashes: readonly string[] }>
    /** Why this caller may not list them; undefined when it may. */
    refusalOf(who: Shown): Promise<HttpRefusal | undefined>
  }
  /** Name of its cluster; '' until it knows it. */
  clusterId(): ClusterId
  /** Whom it admits. */
  door(): 'open' | 'both' | 'closed'
  /** Why it cannot serve reads now; undefined: it can. No such method: it serves as soon as it answers. */
  whyNotReady?(): Promise<string | undefined>
  /** What it counts now. */
  figures(): OwnFigures
  /** The certificate that it shows; undefined: none. */
  certificate(): Certificate | undefined
  /** The other servers, as it reaches them. */
  links(): readonly PeerLink[]
  /** What it has counted; only of a replica. */
  replica?(): ReplicaVitals
  /** Asks it as a client that has shown this. Rejects when it does not answer. */
  ask(who: Shown, question: Question): Promise<Answer>
  /** What a config server knows of a group. */
  askGroup?(who: Shown, group: GroupName): Promise<ConfigToClient>
  /** Addresses of config servers that it knows. */
  configServers(): readonly string[]
  /** Reaches other servers by HTTP; undefined: it cannot. */
  readonly connect?: Connect | undefined
  /**
   * All that it stores, as a backup, for somebody who may have that. No such method: it has nothing that
   * could be restored.
   */
  backup?(who: Shown): Promise<AsyncIterable<Uint8Array> | HttpRefusal>
  /** Further paths, by what the server holds. */
  readonly routes?: ReadonlyMap<string, Route> | undefined
}

/** The server as whoever asks itself. */
export function itself({ role, id, group }: ServerToLookAt): Shown {
  return { peer: { cluster: '', role, id }, secure: true, token: '', group }
}
