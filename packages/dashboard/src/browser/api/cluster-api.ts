// The state of the cluster, which a server sends to the page once a second.
import type { EpochSummary, GroupLiveness, GroupName, NodeId, ProcessStatus, ReplicaStats } from '@coppice/protocol'

/** A server as the dashboard shows it. */
export interface SeenServer {
  /** Empty if only the address is known. */
  readonly id: NodeId | ''
  readonly kind: 'config' | 'replica'
  readonly address: string
  readonly zone?: string | undefined
  readonly status: ProcessStatus | null
  /** The newest sample of its statistics. */
  readonly row: readonly number[] | null
  readonly standing: Pick<ReplicaStats, 'lag' | 'watchers' | 'slowWatchers'> | null
  /** The reason why the server does not respond, or null if it responds. */
  readonly silence: string | null
}

/** An epoch, with its start time if any server remembers it. */
export interface SeenEpoch extends EpochSummary {
  readonly atMs: number | null
}

/** An event, and the server that reported it. */
export interface SeenEvent {
  readonly server: string
  readonly number: number
  readonly atMs: number
  readonly name: string
  /** A phrase that follows the server's id. */
  readonly words: string
}

/** The part of an update that is the same for all viewers of a group. */
export interface ClusterLook {
  readonly atMs: number
  readonly clusterId: string | null
  readonly group: GroupName
  /** True if the cluster has no group of this name. */
  readonly isGroupUnknown: boolean
  readonly epoch: number | null
  /** The members of the current epoch, primary first. */
  readonly members: readonly NodeId[]
  /** The config leader. */
  readonly leader: NodeId | null
  /** The current problems and their remedies, one line each. */
  readonly problems: readonly string[]
  /** How many hosts may fail, and whether the size promises more. Null while no config leader reports it. */
  readonly failureTolerance: { readonly message: string; readonly isLow: boolean } | null
  /** All groups of the cluster by name; empty while no config leader responds. */
  readonly groups: readonly (GroupLiveness & { readonly group: GroupName })[]
  readonly servers: readonly SeenServer[]
  /** The group's recent epochs, newest first. */
  readonly epochs: readonly SeenEpoch[]
}

/** One message of `/page/look`. */
export interface ClusterUpdate extends ClusterLook {
  /** The sender, and whether it injects faults on request. */
  readonly from: { readonly id: NodeId; readonly canBreak: boolean }
  /** The events since the previous message of this stream. */
  readonly events: readonly SeenEvent[]
}
