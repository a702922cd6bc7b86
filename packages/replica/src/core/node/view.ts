// The view of a replica that the simulator's invariants use (PROTOCOL 8). Production code never reads it.
import type { Epoch, Index, Millis, NodeId } from '@coppice/protocol'
import type { ReplicaMeta } from '../stored.ts'
import type { Journal } from '../journal/journal.ts'
import type { Lease } from '../parts/lease.ts'
import type { Services } from '../services/services.ts'
import { stateHash } from '../parts/writes/state-hash.ts'

type Needs = Pick<
  Services,
  | 'activity'
  | 'bytes'
  | 'disk'
  | 'due'
  | 'log'
  | 'options'
  | 'recovered'
  | 'role'
  | 'scheduler'
  | 'state'
  | 'step'
  | 'time'
>

/** A read-only view of a core for the simulator and tests. Production code never reads it. */
export interface ReplicaView {
  /** The durable metadata as it will be once every started write is on disk. */
  readonly meta: ReplicaMeta
  readonly nextIndex: Index
  readonly durableIndex: Index
  readonly commitIndex: Index
  /** The first index that can be transferred from the log. */
  readonly base: Index
  /** Whether this process has learned that its epoch is active. */
  readonly activated: boolean
  /** Whether a planned change is ending the epoch, so that the replica admits no writes. */
  readonly draining: boolean
  /**
   * Whether the replica is the primary of an active, unsealed epoch with a durable claim, and may therefore propose.
   */
  readonly isPrimary: boolean
  /** The log's current time, while the replica is the primary. */
  readonly elapsedMs: Millis
  /** Members of its epoch, primary first; empty until the activation is learned. */
  readonly members: readonly NodeId[]
  readonly sealed: boolean
  /** Whether the state was discarded for an incoming snapshot. */
  readonly stateless: boolean
  /** Whether the replica is in the middle of long work, which the hashes below would finish in one step. */
  readonly isBehind: boolean
  /** Applies all pending entries. Returns false if one of them waits for a value, so that the state cannot be read. */
  settle(): boolean
  /** Whether the replica is quiescent, because its group has no work. */
  readonly resting: boolean
  /** The parts of the core that wait for something but would not be woken. */
  readonly forgottenTasks: readonly string[]
  leaseValid(now: Millis): boolean
  epochAt(index: Index): Epoch
  /** Hash of the machine's state and of the exactly-once table; may be slow. */
  stateHash(): string
  /** Hash of the journal; equal at equal indexes, unless a member has lost or converted history. */
  changesHash(): string
  readonly journal: Journal
}

export function viewOf(s: Needs, lease: Lease): ReplicaView {
  return {
    get meta() {
      return s.role.meta
    },
    get nextIndex() {
      return s.log.nextIndex
    },
    get durableIndex() {
      return s.disk.durableIndex
    },
    get commitIndex() {
      return s.role.commitIndex
    },
    get base() {
      return s.log.base
    },
    get activated() {
      return s.role.activated
    },
    get isPrimary() {
      return s.role.leading && s.role.running
    },
    get elapsedMs() {
      return s.time.elapsedMs
    },
    get draining() {
      return s.role.draining
    },
    get members() {
      return s.role.members
    },
    get sealed() {
      return s.role.sealed
    },
    get stateless() {
      return s.state.stateless
    },
    get resting() {
      return s.activity.quiescent
    },
    get isBehind() {
      return s.due.isBehind
    },
    settle: () => s.due.settle(),
    get forgottenTasks() {
      return s.scheduler.forgotten
    },
    leaseValid: (now) => lease.holds(now),
    epochAt: (index) => s.role.epochAt(index),
    get journal() {
      s.due.settle()
      return s.recovered.changes
    },
    stateHash: () => stateHash(s),
    changesHash: () => s.state.changes.hash(s.bytes),
  }
}
