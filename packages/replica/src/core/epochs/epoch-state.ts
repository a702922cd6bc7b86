// A replica's role, commit index and durable metadata. The fields are private and change only through the
// named transitions below, which assert the invariants of PROTOCOL 2.
import { assert, epochAt } from '@coppice/protocol'
import type { Configuration, Epoch, Index, Millis, NodeId, Sender } from '@coppice/protocol'
import type { ReplicaMeta } from '../io.js'
import type { Log } from '../log/log.js'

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

export class EpochState {
  readonly log: Log
  #role: Role = SPARE
  #meta: ReplicaMeta
  #configuration: Configuration | undefined
  #commitIndex: Index
  #acceptedByPrimary = false
  #reloading = false
  #leaving = false
  #drain: Drain | undefined

  constructor(meta: ReplicaMeta, log: Log) {
    this.#meta = meta
    this.log = log
    this.#commitIndex = log.snapshotIndex
  }

  /** The durable metadata as it will be once every write that has been started is on disk. */
  get meta(): ReplicaMeta {
    return this.#meta
  }

  /** The newest configuration received. Its epoch may be older or newer than this replica's. */
  get configuration(): Configuration | undefined {
    return this.#configuration
  }

  /** All entries below this index are committed (R3, C1, C2). It never decreases. */
  get commitIndex(): Index {
    return this.#commitIndex
  }

  /** Whether this process has learned that its epoch is active (PROTOCOL 2.7). */
  get activated(): boolean {
    return this.#role.kind !== 'spare'
  }

  /** Whether this replica is the primary and may propose entries. */
  get leading(): boolean {
    return this.#role.kind === 'primary'
  }

  /** The members of this replica's epoch, primary first. Empty until the epoch is activated. */
  get members(): readonly NodeId[] {
    return this.#role.members
  }

  /** The configured primary of this replica's epoch, whether or not it may propose yet. */
  get primary(): NodeId | '' {
    return this.#role.members[0] ?? ''
  }

  /**
   * Whether the primary has accepted this replica's log. This is false after a restart, and the replica serves no reads
   * under a lease until it is true again (PROTOCOL 3).
   */
  get acceptedByPrimary(): boolean {
    return this.#acceptedByPrimary
  }

  /** Whether the data on disk no longer matches the state in memory, so that only a new core may continue. */
  get reloading(): boolean {
    return this.#reloading
  }

  /** Whether the process is shutting down. */
  get leaving(): boolean {
    return this.#leaving
  }

  /** The planned change in progress, if any (drain.ts). */
  get drain(): Drain | undefined {
    return this.#drain
  }

  /** Whether the replica has promised a newer epoch, which freezes its log (PROTOCOL 2.3). */
  get sealed(): boolean {
    return this.#meta.sealedFor > this.#meta.epoch
  }

  /** Whether the replica's epoch is active, the replica is not sealed, and its core is not waiting to be reloaded. */
  get running(): boolean {
    return this.activated && !this.sealed && !this.#reloading
  }

  /** Whether a planned change is ending this replica's epoch, so that it admits no more writes. */
  get draining(): boolean {
    return this.#drain !== undefined && this.#meta.epoch < this.#drain.epoch
  }

  /** The epoch in which the entry at `index` was proposed. */
  epochAt(index: Index): Epoch {
    return epochAt(this.#meta.lineage, index)
  }

  /** Whether the sender is a member of this replica's active epoch and has the storeId that is registered for it. */
  isMember(from: Pick<Sender, 'id' | 'storeId'>): boolean {
    if (!this.members.includes(from.id)) return false
    const entry = this.#configuration?.servers.find((s) => s.id === from.id)
    return entry === undefined || entry.storeId === from.storeId
  }

  adoptConfiguration(configuration: Configuration): void {
    assert(configuration.version >= (this.#configuration?.version ?? 0), 'the configuration version never decreases')
    this.#configuration = configuration
  }

  /** Changes the role from spare to member. */
  activate(members: readonly NodeId[], acceptedByPrimary: boolean): void {
    assert(this.#role.kind === 'spare', 'an epoch is activated once')
    assert(members.length > 0, 'an active epoch has members')
    this.#role = { kind: 'member', members }
    this.#acceptedByPrimary = acceptedByPrimary
  }

  /** Changes the role from member to primary. */
  becomePrimary(): void {
    assert(this.#role.kind !== 'spare', 'only a member of an active epoch becomes its primary')
    assert(this.#meta.claim === this.#meta.epoch, 'a primary claims its epoch before it proposes')
    this.#role = { kind: 'primary', members: this.#role.members }
  }

  /** Changes the role from primary to member. Has no effect in any other role. */
  stepDown(): void {
    if (this.#role.kind === 'primary') this.#role = { kind: 'member', members: this.#role.members }
  }

  /** Changes the role from member to spare. */
  deactivate(): void {
    assert(this.#role.kind !== 'primary', 'a primary steps down before it leaves its epoch')
    this.#role = SPARE
  }

  markAcceptedByPrimary(): void {
    this.#acceptedByPrimary = true
  }

  /** Raises the commit index to `to`. A lower value has no effect. */
  commitUpTo(to: Index): void {
    if (to <= this.#commitIndex) return
    assert(to <= this.log.nextIndex, 'only entries that are in the log are committed')
    this.#commitIndex = to
  }

  /**
   * Changes the metadata in memory only. The caller must write the metadata to disk, together with the change that the
   * metadata describes.
   */
  updateMeta(change: Partial<ReplicaMeta>): void {
    const next = { ...this.#meta, ...change }
    assert(next.epoch >= this.#meta.epoch, 'the epoch never decreases')
    assert(next.sealedFor >= this.#meta.sealedFor, 'a promise is never withdrawn')
    this.#meta = next
  }

  /** Starts a drain, or extends the current one. */
  setDrain(drain: Drain): void {
    this.#drain = drain
  }

  endDrain(): void {
    this.#drain = undefined
  }

  beginLeaving(): void {
    this.#leaving = true
  }

  /**
   * Marks this core as waiting to be reloaded. The transition is irreversible, because the host then replaces this
   * core.
   */
  beginReloading(): void {
    assert(!this.leading, 'a primary steps down before it reloads')
    this.#reloading = true
  }
}
