// The read-only view of a config server's core, for the simulator and the shell.
import type { Accepted, Ballot, ClusterId, ConfigState, GroupName } from '@coppice/protocol'

/** A read-only view of a config server's core. */
export interface ConfigView {
  readonly isLeader: boolean
  /** Ballot under which this server leads. */
  readonly ballot: Ballot | undefined
  readonly promised: Ballot
  /** The cluster's id, or '' until this server knows it. */
  readonly clusterId: ClusterId
  /** Groups of which a chosen value is known. */
  readonly groups: readonly GroupName[]
  /** Newest value known to be chosen. */
  chosen(group: GroupName): ConfigState | undefined
  accepted(group: GroupName): Accepted | undefined
  /** A description of the running attempt. */
  readonly attempt: string | undefined
}
