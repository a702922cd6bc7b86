// The interface of a simulated replica host's disk. Random seeds run production's store on files in memory
// (shell/real-store.ts). Directed scenarios run a model (model/), whose content they can read and edit.
import type { Index } from '@coppice/protocol'
import type {
  DiskPort,
  DiskWrite,
  ReplicaMeta,
  ReplicaOptions,
  SnapshotHeader,
  UnfinishedSnapshot,
} from '@coppice/replica'
import type { Kernel } from '../kernel/kernel.ts'
import type { Prng } from '../kernel/prng.ts'
import type { ReplicaStore } from '../model/replica-store.ts'

/** The data from which a new core is loaded. */
export interface Recovered {
  readonly meta: ReplicaMeta
  readonly commitIndex: Index
  readonly snapshot: SnapshotHeader | undefined
  readonly chunks: readonly Uint8Array[]
  readonly records: readonly Uint8Array[]
  readonly unfinished: UnfinishedSnapshot | undefined
  readonly journalStart: number
  readonly values: NonNullable<ReplicaOptions['values']>['disk']
}

export type StoreAccess = Pick<DiskPort<never>, 'queueRead' | 'readLog' | 'readSnapshot' | 'journal'>

export interface HostDisk extends StoreAccess {
  /** A factor on the latency. */
  slowness: number
  /** While this is true, no flush completes. */
  hanging: boolean
  /** Whether a few flushes take far longer than the others. */
  hasTail: boolean
  /** While this is true, no file can grow. The model ignores it, and refuses what `JournalDisk.refused` names. */
  isFull?: boolean
  /** The number of flushes so far. */
  readonly commits: number
  /** The number of writes that commit a snapshot and have not completed. */
  readonly snapshotCommits: number
  /** The number of reads of the journal and the values, and of crashes that found some of their bytes unflushed. */
  readonly journalCounts: { readonly reads: number; readonly tornTails: number }
  /** Makes a hanging disk work again. */
  release(): void
  /** Reads the store for a new core. The model calls `done` at once if no write is in flight. */
  load(done: (found: Recovered) => void): void
  write(writes: readonly DiskWrite[], done: () => void): void
  /** Calls `run` when everything written so far is durable. */
  drained(run: () => void): void
  /** The process dies, and perhaps the power fails. No callback runs afterwards. */
  crash(): void
}

export interface DiskSurroundings {
  readonly kernel: Kernel
  readonly random: Prng
  /** The mean duration of a flush, in ms. */
  readonly latencyMs: number
  /** The content that the oracle observes. */
  readonly store: ReplicaStore
  /** Runs the callback now, or once the process is neither paused nor busy. */
  readonly post: (run: () => void) => void
}
