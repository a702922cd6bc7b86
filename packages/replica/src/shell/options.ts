// What a host says when it starts a replica, and what it gets back.
import type { BytesPort, ClusterId, GroupName, NodeId } from '@coppice/protocol'
import type { HttpRefusal, Keeper, Lookout, Route } from '@coppice/lookout'
import type { Connect, Dial, Door, Transport } from '@coppice/runtime'
import type {
  GroupOnWire,
  HostedServer,
  HostWire,
  Logger,
  RunningServer,
  ServerStopped,
  Shown,
} from '@coppice/runtime/server'
import type { StateMachine } from '../core/state/state-machine.js'
import type { MachineView } from './machine-watch.js'
import type { ReadAs } from './read-as.js'
import type { ReplicaStorage } from './storage.js'
import type { TimeNotes } from './time-notes.js'

/**
 * Makes an empty state machine. `report`: what is to be logged about it, in words without keys and
 * values.
 */
export interface MakeMachine {
  (bytes: BytesPort, report: (words: string) => void): StateMachine
  /**
   * Begins what works beside the machine, in the process of the replica that leads the group; answers how
   * to end that. For a moment two replicas may think that they lead.
   */
  readonly whileLeading?: (where: Leading) => () => Promise<void>
  /**
   * The same machine for clusters of developers and tests: slower, and it refuses what would part the replicas
   * one day.
   */
  readonly inDevelopment?: MakeMachine
}

/** A replica that leads its group, as what works beside it sees it. */
export interface Leading {
  readonly group: GroupName
  /** Addresses of the config servers that are known now. */
  readonly configServers: () => readonly string[]
  /** How the replica reaches other servers, by its own certificate if it has one. */
  readonly dial: Dial
  /** Writes to the replica's log, in words without keys and values. */
  readonly warn: (words: string) => void
}

/** What another protocol is spoken with at a replica's port: a way to its group, for callers with tokens. */
export interface GroupAccess {
  readonly id: NodeId
  readonly group: GroupName
  /** Name of its cluster; '' until it knows it. */
  readonly clusterId: () => ClusterId
  /** Whom the replica admits. */
  readonly door: () => Door
  /** Addresses of the config servers that are known now. */
  readonly configServers: () => readonly string[]
  /** Reaches servers on behalf of a caller: what that one may do is decided by their token alone. */
  readonly dial: Dial
  /** Reaches servers with this replica's certificate. Use it only with the token of a client certificate. */
  readonly dialAsServer: Dial
  /** Opens a connection for an HTTP request to another server. */
  readonly connect: Connect
  /** Returns why this replica cannot serve reads now, or undefined if it can. */
  readonly whyNotReady: () => Promise<string | undefined>
  /** Returns this replica's backup file, or why the caller may not have it. */
  readonly backup: (who: Shown) => Promise<AsyncIterable<Uint8Array> | HttpRefusal>
  /** Records a call in the audit log. `from` is the caller's address. */
  readonly audit: (who: Shown, from: string, action: string, outcome: 'ok' | 'denied' | 'failed') => void
  /** `run` is called when the replica ends, which waits for it. */
  readonly atEnd: (run: () => Promise<void>) => void
}

/** Paths of a replica's port, and what is answered there. */
export type Shows = (read: ReadAs, access: GroupAccess) => ReadonlyMap<string, Route>

/** What one group has in a process that hosts several. */
export interface GroupParts extends Pick<StartReplicaOptions, 'machine' | 'shows' | 'logger'> {}

/**
 * Makes the parts of a group. `machine`: the file that somebody named for it; undefined: none. `directory`:
 * where its data is. Rejects with why it cannot be hosted here.
 */
export type MakeGroup = (group: GroupName, machine: string | undefined, directory: string) => Promise<GroupParts>

/** What a host says when it starts a replica. */
export interface StartReplicaOptions {
  /**
   * Directory of this replica's log and snapshots; made and formatted when it is missing or empty.
   */
  readonly dataDir: string
  readonly id: NodeId
  readonly group: GroupName
  /** host:port to listen on; port 0 takes a free one. */
  readonly listen: string
  /**
   * host:port under which others reach it; default: what it listens on, or on all interfaces the
   * address from which it speaks to the config servers.
   */
  readonly advertise?: string
  readonly zone?: string
  readonly configServers: readonly { readonly id: NodeId; readonly address: string }[]
  /** Makes an empty state machine; called once at start and once per reload. */
  readonly machine: MakeMachine
  readonly logger: Logger
  /** What connects it to others. Default: WebSockets over TCP. */
  readonly transport?: Transport | undefined
  /** Who started it, for the words and buttons of its page. Default: somebody by hand. */
  readonly keeper?: Keeper | undefined
  /** What it shows by HTTP of what its state machine holds, by path. */
  readonly shows?: Shows | undefined
  /** Refuse a data directory that belongs to another cluster than this one. */
  readonly clusterId?: ClusterId
  /** Log bytes after which a snapshot begins, and kept behind it; defaults in limits.ts. */
  readonly snapshotEveryBytes?: number
  readonly minLogBytesKept?: number
  /**
   * How wrong this machine's wall clock can be at the most, ms; undefined: nobody vouches for it,
   * and `latest` of the time is unknown.
   */
  readonly clockErrorMs?: number
  /**
   * Makes what a further group needs that this process is told to host; undefined: it hosts one group.
   */
  readonly further?: MakeGroup | undefined
  /** With `further`: whether it starts hosting the additional groups that the other replicas host. Default: false. */
  readonly adoptGroups?: boolean | undefined
  /**
   * Wraps the opened storage: how a host observes it, delays it or puts another one in its place.
   */
  readonly storage?: (opened: ReplicaStorage) => ReplicaStorage
}

/** What further groups of a process share with its first one. */
export interface Beside {
  /** Where others reach the process. */
  readonly reached: string
  readonly machine: MachineView
  /** The HTTP interface of the first group, which serves the metrics of all groups and keeps the audit log. */
  readonly lookout?: Lookout | undefined
  /** A place on the wire of the process. */
  join(group: GroupOnWire<'replica'>): HostWire<'replica'>
}

/** What `hostReplica` needs: a store that is open, and what connects it to others. */
export interface HostReplicaOptions extends Omit<StartReplicaOptions, 'dataDir' | 'clusterId' | 'storage' | 'further'> {
  /**
   * Where the store is, to be told and to be watched for its free space; undefined: nowhere on a
   * disk.
   */
  readonly dataDir?: string | undefined
  readonly store: ReplicaStorage
  /** Where the log's time is noted for the next process; default: a file in `dataDir`. */
  readonly times?: TimeNotes | undefined
  /** Highest version of the wire protocol that it speaks. Default: the newest. */
  readonly speaks?: number | undefined
  /** The replica of the process that listens already; undefined: this one is the first. */
  readonly beside?: Beside | undefined
  /** Its group was removed from the cluster. */
  readonly onGroupEnded?: (() => void) | undefined
  /** Members that its group shall have when it is formed. Default: as the config servers say. */
  readonly wanted?: number | undefined
}

/** Why a replica is no longer running. */
export type ReplicaStopped = ServerStopped

/** A replica that runs in this process. */
export type RunningReplica = RunningServer

/** A replica whose process its host can play. */
export type HostedReplica = HostedServer
