// The lower layer of a replica's core. Each service owns one piece of state, and knows none of the parts above it
// (parts.ts). A part names the services that it uses in its type `Needs`, and cannot reach the others.
import { GENESIS_NEXT } from '@coppice/protocol'
import type { BytesPort, Millis } from '@coppice/protocol'
import { Access } from './access.ts'
import type { TokenTable } from '../state/tokens/token-table.ts'
import { Activity } from './activity.ts'
import { Counts } from '../counts.ts'
import { CommitWaits } from './commit-waits.ts'
import { DiskQueue } from './disk-queue.ts'
import { EpochState } from './epoch-state.ts'
import { Lifecycle } from './lifecycle.ts'
import type { KeptTime, ReplicaOptions } from '../options.ts'
import type { ReplicaMeta, UnfinishedSnapshot } from '../stored.ts'
import type { JournalIo } from '../journal/journal-io.ts'
import type { Journal } from '../journal/journal.ts'
import { SKIPPED } from '../storage/rollback.ts'
import { knownCommit } from '../storage/log/known-commit.ts'
import type { Log } from '../storage/log/log.ts'
import { ReplicaTime } from './time/replica-time.ts'
import { Scheduler } from './scheduler.ts'
import { Space } from './space.ts'
import { StandbyLag } from './standby-lag.ts'
import type { Applier } from '../state/apply.ts'
import { DueEntries } from './due-entries.ts'
import type { ClerkTable } from '../state/exactly-once.ts'
import { ReplicatedState } from './replicated-state.ts'
import type { MachineRules, StateMachine } from '../state/state-machine.ts'
import type { Supervision } from '../state/supervision.ts'
import type { Versions } from '../state/versions.ts'
import { Step } from './step.ts'
import { Retention } from './retention.ts'
import type { UnappliedRecord } from '../storage/stored-state.ts'

/** The data that recovery has found on the disk, and the state that it has rebuilt. */
export interface Recovered {
  readonly meta: ReplicaMeta
  readonly log: Log
  readonly table: ClerkTable
  readonly tokens: TokenTable
  readonly changes: Journal
  readonly journalIo: JournalIo
  readonly applier: Applier
  readonly snapshotId: string
  readonly unfinished: UnfinishedSnapshot | undefined
  /** The addresses of the values that `unfinished` may name. */
  readonly unfinishedValues: { readonly from: number; readonly to: number }
  readonly unapplied: UnappliedRecord[]
  readonly time: KeptTime | undefined
}

export interface Services {
  readonly options: ReplicaOptions
  readonly recovered: Recovered
  readonly bytes: BytesPort
  /** Returns a number in [0, 1) for jitter and nonces. */
  readonly random: () => number
  /** The current time, and the messages, replies and events of this step. */
  readonly step: Readonly<Step>
  readonly scheduler: Scheduler
  /** The role, the configuration, the durable metadata and the commit index. */
  readonly role: EpochState
  readonly log: Log
  readonly disk: Readonly<DiskQueue>
  /** Log entries that have not been applied yet. */
  readonly due: Readonly<DueEntries>
  /** The state machine, the exactly-once table and the tokens. */
  readonly state: Readonly<ReplicatedState>
  /** The part of the state machine that does not depend on its state. */
  readonly rules: MachineRules
  readonly supervision: Supervision | undefined
  /** The group's version as of the last applied entry, and the versions that this program supports. */
  readonly versions: Versions
  /** The log's time and the true time. */
  readonly time: ReplicaTime
  readonly lifecycle: Lifecycle
  /** The authorization of callers. */
  readonly access: Access
  readonly activity: Readonly<Activity>
  readonly commits: CommitWaits
  readonly retention: Retention
  readonly lag: StandbyLag
  /** The free space for writes. */
  readonly space: Space
  readonly counts: Counts
}

/** Creates the services, each from those before it. */
export function createServices(
  options: ReplicaOptions,
  machine: StateMachine,
  bytes: BytesPort,
  recovered: Recovered,
  now: Millis,
): Services {
  const { log, applier } = recovered
  const { versions } = applier
  const { supervision } = machine
  const counts = options.counts ?? new Counts()
  const random = seededRandom(options.seed)
  const scheduler = new Scheduler()
  const activity = new Activity(options)
  const endsWithSkip = recovered.snapshotId.startsWith(SKIPPED) && log.nextIndex === log.snapshotIndex
  const role = new EpochState(recovered.meta, log, () => scheduler.review(), endsWithSkip ? GENESIS_NEXT : undefined)
  if (!endsWithSkip)
    role.commitUpTo(
      knownCommit(recovered.meta.lineage, log.nextIndex, options.storedCommitIndex, recovered.time?.commit),
    )
  const step = new Step(role, now)
  const disk = new DiskQueue({ role, step }, log.nextIndex, counts.fsyncs)
  const due = new DueEntries(applier, options.sliceWork)
  for (const each of recovered.unapplied.splice(0)) due.record(each.header, each.bytes, each.job)
  const state = new ReplicatedState(machine, recovered, due, role)
  const time = new ReplicaTime({ activity, disk, log, options, recovered, role, state, step })
  supervision?.attach?.({ originMs: () => time.originMs, random })
  return {
    options,
    recovered,
    bytes,
    random,
    step,
    scheduler,
    role,
    log,
    disk,
    due,
    state,
    rules: machine,
    supervision,
    versions,
    time,
    lifecycle: new Lifecycle({ disk, log, role, state, step, time }),
    access: new Access({ bytes, role, state, time }),
    activity,
    commits: new CommitWaits({ log, role, step }),
    retention: new Retention({ log, role, versions }),
    lag: new StandbyLag({ options, role, step, time }),
    space: new Space(),
    counts,
  }
}

/** The generator mulberry32. */
function seededRandom(seed: number): () => number {
  let state = seed >>> 0
  return () => {
    state = (state + 0x6d2b79f5) >>> 0
    let t = state
    t = Math.imul(t ^ (t >>> 15), t | 1)
    t ^= t + Math.imul(t ^ (t >>> 7), t | 61)
    return ((t ^ (t >>> 14)) >>> 0) / 4_294_967_296
  }
}
