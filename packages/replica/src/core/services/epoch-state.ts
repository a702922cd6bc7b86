// A replica's role, commit index and durable metadata. The fields are read-only and change only through the
// named transitions below, which assert the invariants of PROTOCOL 2.
import { assert, DEFAULT_PARAMS, epochAt } from '@coppice/protocol'
import type { Configuration, Epoch, Index, Millis, NodeId, Params, Sender } from '@coppice/protocol'
import type { ReplicaMeta } from '../stored.ts'
import type { Log } from '../storage/log/log.ts'

type Role =
  /** The replica has not learned that its epoch is active (PROTOCOL 2.7), or a newer epoch has replaced it. */
  | { readonly kind: 'spare'; readonly members: readonly NodeId[] }
  /**
   * A backup. The configured primary also has this role until its claim on the epoch is durable, and again after it has
   * been sealed.
   */
  | { readonly kind: 'member'; readonly members: readonly NodeId[] }
  /** The primary, after it has durably recorded its claim to lead the epoch. Only this role proposes entries. */
  | { readonly kind: 'primary'; readonly members: readonly NodeId[] }

const SPARE: Role = { kind: 'spare', members: [] }

/** A planned change to `epoch`, whose primary will be `target`. The old epoch admits no writes before `until`. */
interface Drain {
  readonly epoch: Epoch
  readonly target: NodeId
  readonly until: Millis
}

type Writable<T> = { -readonly [K in keyof T]: T[K] }
type Change = Partial<Pick<EpochState, 'meta' | 'configuration' | 'reloading' | 'leaving' | 'drain'>>

export class EpochState {
  readonly log: Log
  /** The durable metadata as it will be once every write that has been started is on disk. */
  readonly meta: ReplicaMeta
  /** The newest configuration received. Its epoch may be older or newer than this replica's. */
  readonly configuration: Configuration | undefined = undefined
  /** All entries below this index are committed (R3, C1, C2). It never decreases. */
  readonly commitIndex: Index
  /**
   * Whether the primary has accepted this replica's log. This is false after a restart, and the replica serves no
   * linearizable reads until it is true again (M7).
   */
  readonly acceptedByPrimary: boolean = false
  /** Whether the data on disk no longer matches the state in memory, so that only a new core may continue. */
  readonly reloading: boolean = false
  /** Whether the process is shutting down. */
  readonly leaving: boolean = false
  /** The planned change in progress, if any (drain.ts). */
  readonly drain: Drain | undefined = undefined
  /** The members of the last earlier epoch in which this process took part, primary first. */
  readonly formerMembers: readonly NodeId[] = []

  // Every transition derives the following fields again.
  readonly params: Params = DEFAULT_PARAMS
  /** Whether this process has learned that its epoch is active (PROTOCOL 2.7). */
  readonly activated: boolean = false
  /** Whether this replica is the primary and may propose entries. */
  readonly leading: boolean = false
  /** The members of this replica's epoch, primary first. Empty until the epoch is activated. */
  readonly members: readonly NodeId[] = []
  /** The configured primary of this replica's epoch, whether or not it may propose yet. */
  readonly primary: NodeId | '' = ''
  /** Whether the replica has promised a newer epoch, which freezes its log (PROTOCOL 2.3). */
  readonly sealed: boolean = false
  /** Whether the replica's epoch is active, the replica is not sealed, and its core is not waiting to be reloaded. */
  readonly running: boolean = false
  /** Whether a planned change is ending this replica's epoch, so that it admits no more writes. */
  readonly draining: boolean = false
  /** Whether the configuration names this replica as a standby, and no attempt at a later epoch has claimed it (F1). */
  readonly follows: boolean = false
  /** Whether this replica is a standby that has caught up once, and so serves stale reads (F4). */
  readonly isStandby: boolean = false

  readonly #writable: Writable<EpochState> = this
  readonly #onTransition: () => void
  #role: Role = SPARE

  constructor(meta: ReplicaMeta, log: Log, onTransition: () => void, commitIndex = log.snapshotIndex) {
    this.meta = meta
    this.log = log
    this.commitIndex = commitIndex
    this.#onTransition = onTransition
    this.#change({})
  }

  #change(change: Change, role = this.#role): void {
    const state = Object.assign(this.#writable, change)
    const { meta, drain } = this
    this.#role = role
    state.params = this.configuration?.params ?? DEFAULT_PARAMS
    state.activated = role.kind !== 'spare'
    state.leading = role.kind === 'primary'
    state.members = role.members
    state.primary = role.members[0] ?? ''
    state.sealed = meta.sealedFor > meta.epoch
    state.running = this.activated && !this.sealed && !this.reloading
    state.draining = drain !== undefined && meta.epoch < drain.epoch
    const { standbys = [], epoch = 0 } = this.configuration ?? {}
    state.follows = standbys.includes(meta.id) && meta.epoch < epoch && meta.sealedFor <= epoch && !this.reloading
    state.isStandby = meta.standby !== undefined
    this.#onTransition()
  }

  /** Whether the log ends with indexes that were skipped after a rollback, and that no epoch has adopted yet. */
  get hasUncommittedSkip(): boolean {
    return this.commitIndex < this.log.snapshotIndex
  }

  /** The epoch in which the entry at `index` was proposed. */
  epochAt(index: Index): Epoch {
    return epochAt(this.meta.lineage, index)
  }

  /** Whether the sender is a member of this replica's active epoch and has the storeId that is registered for it. */
  isMember(from: Pick<Sender, 'id' | 'storeId'>): boolean {
    if (!this.members.includes(from.id)) return false
    for (const { id, storeId } of this.configuration?.servers ?? []) if (id === from.id) return storeId === from.storeId
    return true
  }

  adoptConfiguration(configuration: Configuration): void {
    assert(configuration.version >= (this.configuration?.version ?? 0), 'the configuration version never decreases')
    this.#change({ configuration })
  }

  /** Changes the role from spare to member. */
  activate(members: readonly NodeId[], acceptedByPrimary: boolean): void {
    assert(this.#role.kind === 'spare', 'an epoch is activated once')
    assert(members.length > 0, 'an active epoch has members')
    this.#writable.acceptedByPrimary = acceptedByPrimary
    this.#change({}, { kind: 'member', members })
  }

  /** Changes the role from member to primary. */
  becomePrimary(): void {
    assert(this.#role.kind !== 'spare', 'only a member of an active epoch becomes its primary')
    assert(this.meta.claim === this.meta.epoch, 'a primary claims its epoch before it proposes')
    this.#change({}, { kind: 'primary', members: this.members })
  }

  /** Changes the role from primary to member. Has no effect in any other role. */
  stepDown(): void {
    if (this.#role.kind === 'primary') this.#change({}, { kind: 'member', members: this.members })
  }

  /** Changes the role from member to spare. */
  deactivate(): void {
    assert(this.#role.kind !== 'primary', 'a primary steps down before it leaves its epoch')
    if (this.activated) this.#writable.formerMembers = this.members
    this.#change({}, SPARE)
  }

  markAcceptedByPrimary(): void {
    this.#writable.acceptedByPrimary = true
  }

  /** Raises the commit index to `to`. A lower value has no effect. */
  commitUpTo(to: Index): void {
    if (to <= this.commitIndex) return
    assert(to <= this.log.nextIndex, 'only entries that are in the log are committed')
    this.#writable.commitIndex = to
  }

  /**
   * Changes the metadata in memory only. The caller must write the metadata to disk, together with the change that the
   * metadata describes.
   */
  updateMeta(change: Partial<ReplicaMeta>): void {
    const next = { ...this.meta, ...change }
    assert(next.epoch >= this.meta.epoch, 'the epoch never decreases')
    assert(next.sealedFor >= this.meta.sealedFor, 'a promise is never withdrawn')
    assert(next.claim <= next.epoch, 'a replica claims only an epoch that it has entered')
    this.#change({ meta: next })
  }

  /** Starts a drain, or extends the current one. */
  setDrain(drain: Drain): void {
    this.#change({ drain })
  }

  endDrain(): void {
    this.#change({ drain: undefined })
  }

  beginLeaving(): void {
    this.#change({ leaving: true })
  }

  /**
   * Marks this core as waiting to be reloaded. The transition is irreversible, because the host then replaces this
   * core.
   */
  beginReloading(): void {
    assert(!this.leading, 'a primary steps down before it reloads')
    this.#change({ reloading: true })
  }
}
