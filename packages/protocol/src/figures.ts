// What servers count about themselves: plain numbers, for metrics and the page. What is named by a
// word (a cause, a member, an outcome) has a fixed set of words or those that an operator gave;
// never keys. Counters go on for as long as the process.
import type { Cause } from './config-state.js'
import type { CountedDurations } from './durations.js'
import type { Epoch, GroupName, Index, Millis, NodeId } from './ids.js'
import type { MemoryRoom, RefusalReason } from './messages/index.js'

/** What a client asks of a replica. */
export type CallKind = 'write' | 'read' | 'register'
/** How that ended: answered, or refused for this reason. Clients try most refusals again. */
export type CallOutcome = 'ok' | RefusalReason

/** What a replica counts, and how it stands. */
export interface ReplicaFigures {
  /** 1: it belongs to the group's epoch, as far as it knows; 0: it stands in reserve. */
  readonly isMember: 0 | 1
  /** 1: it is the primary. */
  readonly isPrimary: 0 | 1
  /** 1: it is the primary, or has heard from one lately. */
  readonly hasPrimary: 0 | 1
  readonly epoch: Epoch
  readonly nextIndex: Index
  readonly commitIndex: Index
  readonly durableIndex: Index
  /** Left of its lease, ms; 0: it has none. */
  readonly leaseMs: Millis
  /** Bytes of its log, and of the newest copy of its state on disk. */
  readonly logBytes: number
  readonly stateBytes: number
  /** What is left on the disk of its data directory, beside the next snapshot. */
  readonly freeDiskBytes: number
  /** Of what its memory may be; undefined: the system does not tell. */
  readonly memory?: MemoryRoom | undefined
  /** 1: its group has told it to take nothing that needs room. */
  readonly refusesForRoom: 0 | 1
  /** Calls by what was asked and how it ended. */
  readonly calls: Readonly<Record<CallKind, Readonly<Partial<Record<CallOutcome, number>>>>>
  /** Commands of the machine's timers that have failed while it was the primary. */
  readonly failedTimers: number
  /** Operations and queries taken, by the machine's names for them. */
  readonly operations: Readonly<Record<string, number>>
  /** From the arrival of a write until all members have it; of a read until its answer left. */
  readonly writes: CountedDurations
  readonly reads: CountedDurations
  /** What durable writes to its log take. */
  readonly fsyncs: CountedDurations
  /** How long the oldest write waits for some member; only the primary knows. */
  readonly uncommittedMs: Millis
  /** Entries that each other member lacks on its disk; only the primary knows. */
  readonly lag: Readonly<Record<NodeId, number>>
  readonly watchers: number
  /** Those that have not taken what there is for them. */
  readonly slowWatchers: number
  /** Clerks that the group remembers. */
  readonly clerks: number
  /** What the state holds, by the machine's own words: keys, locks, sessions. */
  readonly holds: Readonly<Record<string, number>>
}

/** How the config service sees a group. */
export interface GroupFigures {
  readonly epoch: Epoch
  /** How many members it should have. */
  readonly wanted: number
  /** Members that are heard, and those that are silent. */
  readonly serving: number
  readonly silent: number
  /** Servers in reserve that are heard. */
  readonly spares: number
  /** 1: its primary says that it leads. */
  readonly hasPrimary: 0 | 1
}

/** The servers that the config leader hears from, and those that it has given up on. A new leader may list a server in neither. */
export interface ServerLiveness {
  readonly up: readonly NodeId[]
  readonly down: readonly NodeId[]
}

/** The config leader's view of one group's servers. */
export interface GroupLiveness extends ServerLiveness {
  /** The members of the current epoch, primary first. */
  readonly members: readonly NodeId[]
  /** The number of members that the group should have. */
  readonly wanted: number
  /** The spares that could become members now: they are up and have enough disk space and memory. */
  readonly eligible: readonly NodeId[]
}

/** The config leader's view of the whole cluster. */
export interface Liveness {
  readonly leader: NodeId
  readonly configServers: ServerLiveness
  readonly groups: Readonly<Record<GroupName, GroupLiveness>>
}

/** What a config server counts, and how it stands. */
export interface ConfigFigures {
  readonly isLeader: 0 | 1
  /** 1: it leads, or has heard a leader lately. */
  readonly hasLeader: 0 | 1
  /** What durable writes to its register take. */
  readonly fsyncs: CountedDurations
  /** Only the leader knows them. */
  readonly groups: Readonly<Record<GroupName, GroupFigures>>
  /** Groups that were removed, whose names are not used again. Only the leader knows them. */
  readonly endedGroups: readonly GroupName[]
  /** Why no server may join a second group now; absent: it may. Only the leader knows it. */
  readonly noSecondGroup?: string
  /** Present only on the leader. */
  readonly liveness?: Liveness
}

/** What became of epochs while this server led the config service. */
export interface EpochFigures {
  /** Epochs begun, by their cause. */
  readonly changes: Readonly<Record<Cause, number>>
  /** How long nobody could write, and read by a lease: one for each epoch. */
  readonly writePauses: CountedDurations
  readonly readPauses: CountedDurations
}
