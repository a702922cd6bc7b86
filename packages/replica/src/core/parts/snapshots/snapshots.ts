// Begins and commits a replica's snapshots (PROTOCOL 5, 7), by the schedule or on demand. A snapshot is committed once
// its index is committed in the same epoch, so it never contains entries that may be discarded.
import { MAX_CURRENT_LAG_MS, SNAPSHOT_EVERY_BYTES } from '@coppice/protocol'
import type { Index, Millis } from '@coppice/protocol'
import type { DiskWrite, SnapshotHeader } from '../../stored.ts'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { SNAPSHOT, SPACE } from '../../tuning.ts'
import type { Replication } from '../writes/replication.ts'
import { CapturePace } from './capture-pace.ts'
import { decide, ruleOf, type Demand, type Reason } from './demands.ts'
import { intervalBytes, isWorthEarlySnapshot, type Replay } from './snapshot-schedule.ts'
import { NO_VALUES, SnapshotWriter, type WriterNeeds } from './snapshot-writer.ts'

type Needs = WriterNeeds &
  Pick<Services, 'activity' | 'counts' | 'due' | 'options' | 'retention' | 'scheduler' | 'step' | 'supervision'>

/** No snapshot is due before the log has grown by this fraction of `snapshotEveryBytes`. */
const SOONEST = SPACE.shortestLog * (1 - SNAPSHOT.stagger / 2)

export class Snapshots implements Task {
  readonly #s: Needs
  readonly #replication: Replication
  /** At most one demand for each reason. It stays until the snapshot that meets it is durable. */
  #asked: readonly Demand[] = []
  #writer: SnapshotWriter | undefined
  /** Whether the commit of a snapshot is being written. The next snapshot begins afterwards. */
  #isCommitting = false
  /**
   * A random factor for the snapshot interval. It is chosen again for each snapshot, so that members with identical
   * logs do not all write their states at once.
   */
  #stagger = 1
  /** Set while a stop waits for a snapshot. The stop ends at this time if the snapshot's entries are not committed. */
  #commitBy: Millis | undefined
  /** Set while a complete snapshot waits for a standby. It is committed at this time even if the standby lags. */
  #heldUntil: Millis | undefined
  /** `JobValues.uses` at the committed snapshot. */
  #valueUses = 0
  /** Whether the state is that of a member, and no transfer has begun to change it. */
  #hasMemberState = false

  constructor(s: Needs, replication: Replication) {
    this.#s = s
    this.#drawStagger()
    this.#replication = replication
  }

  /** Asks for a snapshot of at least the entries below `index`, or of the whole log if that is shorter. */
  demand(reason: Reason, index: Index = 0): void {
    const { discards } = ruleOf(reason)
    if (discards !== undefined) this.discard(discards)
    const earlier = this.#asked.find((each) => each.reason === reason)
    const demand = { reason, index: Math.max(Math.min(index, this.#s.log.nextIndex), earlier?.index ?? 0) }
    this.#asked = [...this.#asked.filter((each) => each !== earlier), demand]
    this.maybeCommit()
  }

  isDemanded(...reasons: Reason[]): boolean {
    return this.#demands.some(({ reason }) => reasons.includes(reason))
  }

  /** The demands that were asked for, and those that follow from the store, which a restart must not forget. */
  get #demands(): readonly Demand[] {
    const { log, recovered, retention, supervision } = this.#s
    const { purged, values } = recovered.changes
    let demands = this.#asked
    if (purged !== undefined && log.snapshotIndex <= purged.at)
      demands = [...demands, { reason: 'purge', index: purged.at + 1 }]
    if (supervision !== undefined && log.snapshotIndex < retention.requiredSnapshot)
      demands = [...demands, { reason: 'machine', index: retention.requiredSnapshot }]
    if (values !== undefined && values.keptEnd > values.snapshotEnd && recovered.changes.missingBytes === 0)
      demands = [...demands, { reason: 'copiedValues', index: 0 }]
    return demands
  }

  /** Whether a demand asks for a snapshot now. */
  get #isPressed(): boolean {
    const demands = this.#demands
    return demands.length > 0 && decide(demands, this.#isCopied).writes
  }

  get isRunning(): boolean {
    return this.#writer !== undefined
  }

  /** A complete snapshot for a backup. It is not committed while another replica copies the present one. */
  get postponed(): SnapshotHeader | undefined {
    return this.isDemanded('backup') ? this.#completeHeader : undefined
  }

  /** Whether a snapshot could begin now. */
  get isPossible(): boolean {
    const { recovered, retention, role, versions } = this.#s
    if (recovered.applier.continued.isOpenIn(role.meta.epoch)) return false
    const isCurrent = role.running || (role.follows && !retention.receivesSnapshot && !this.#s.state.stateless)
    // Take no snapshot while an entry blocks the state machine. That entry may be merely slow, and must stay in the log
    // so that a restart with a higher limit can replay it.
    return (isCurrent || this.#freesSpaceToReturn) && this.#fits && versions.poisonedEntry === undefined
  }

  /** V4: a snapshot that is due frees log or values. One that has begun holds space until it ends. */
  get #freesSpace(): boolean {
    return this.#writer !== undefined || this.#grownBytes >= this.#dueBytes
  }

  get #fits(): boolean {
    return this.#s.space.fitsSnapshot(this.#freesSpace)
  }

  /** A member that is removed for its full disk could never return unless it freed the values that have been deleted. */
  get #freesSpaceToReturn(): boolean {
    const { log, recovered, role, space } = this.#s
    if (space.shortage === undefined || recovered.changes.values?.isInUse !== true) return false
    return this.#hasMemberState && !role.reloading && role.commitIndex >= log.nextIndex && this.#freesSpace
  }

  onFetchBegun(): void {
    this.#hasMemberState = false
  }

  /** V4: a full disk shortens the log before the snapshot at once, because the next snapshot may need that space. */
  onHealth(): void {
    const { disk, log, role, space, step } = this.#s
    this.#hasMemberState ||= role.running
    if (space.logPart > SPACE.shortestLog || role.reloading || disk.writesSnapshot || this.#isCopied) return
    const below = this.#usualCut
    if (below <= log.base) return
    log.cutBelow(below)
    disk.write([{ kind: 'cutPrefix', below }], -1)
    step.event('logCut', { below })
  }

  /** The index below which the log can go. The rest lets an absent member catch up. */
  get #usualCut(): Index {
    const { log, options, role, space } = this.#s
    // A sealed log is retained for replicas that must catch up (D6), until they have started a newer epoch.
    const isRetained = role.sealed && (role.configuration?.epoch ?? 0) <= role.meta.epoch
    return isRetained ? log.base : log.cutPoint(options.minLogBytesKept * space.logPart)
  }

  /**
   * Whether another replica is copying from this one, in which case snapshots are postponed (D6). A new snapshot would
   * replace the one that is being fetched, and would compact the log that the other replica needs next. Under steady
   * writes, a slightly slower learner would then restart forever. A stop ends the copying anyway.
   */
  get #isCopied(): boolean {
    return this.#s.step.now < this.#s.retention.shippingUntil && this.#commitBy === undefined
  }

  /** The size of the committed snapshot, without the values that it only names. */
  get stateBytes(): number {
    return this.#s.log.snapshotBytes - this.#committedValues.storedBytes
  }

  get #committedValues(): typeof NO_VALUES {
    return this.#s.recovered.changes.values?.atSnapshot ?? NO_VALUES
  }

  /** The bytes that a new snapshot would free: the log, or the replaced and deleted values if larger (V4). */
  get #grownBytes(): number {
    const { releasedBytes } = this.#s.recovered.changes.values ?? NO_VALUES
    return Math.max(this.#s.log.bytesSinceSnapshot, releasedBytes - this.#committedValues.releasedBytes)
  }

  /** The log after the newest snapshot, which may be the one in progress. */
  get #replay(): Replay {
    const { log } = this.#s
    const writer = this.#writer
    if (writer === undefined) return { bytes: this.#grownBytes, entries: log.nextIndex - log.snapshotIndex }
    return { bytes: log.bytesWritten - writer.logBytes, entries: log.nextIndex - writer.index }
  }

  /** The growth after which the next snapshot is due. */
  get #dueBytes(): number {
    const { options, space } = this.#s
    const { storedBytes } = this.#committedValues
    if (this.#isCopied) return Math.max(SNAPSHOT.maxPin * options.snapshotEveryBytes, space.logPart * storedBytes)
    return space.logPart * this.#stagger * intervalBytes(options, this.stateBytes, this.#replay, storedBytes)
  }

  get #isWorthEarly(): boolean {
    return isWorthEarlySnapshot(this.#s.options, this.stateBytes, this.#replay)
  }

  /** Whether the schedule asks for a snapshot. */
  get #isDue(): boolean {
    const { quiescent } = this.#s.activity
    const grownBytes = this.#grownBytes
    if (!quiescent && grownBytes < SOONEST * this.#s.options.snapshotEveryBytes) return false
    return grownBytes >= this.#dueBytes || (quiescent && !this.#isCopied && this.#isWorthEarly)
  }

  get wantsCapture(): boolean {
    if (this.#writer !== undefined) return this.#s.step.now >= this.#pieceDueAt(this.#writer)
    const { activity, log, options, recovered, supervision } = this.#s
    const { purged, values } = recovered.changes
    // This runs after every step, so the usual case makes no further calls.
    const hasNoDemand = this.#asked.length === 0 && purged === undefined && supervision === undefined
    const isShort = values?.isInUse !== true && log.bytesSinceSnapshot < SOONEST * options.snapshotEveryBytes
    if (hasNoDemand && isShort && !activity.quiescent) return false
    return !this.#isCommitting && (this.#isPressed || this.#isDue) && this.isPossible
  }

  /** Whether no client would notice a snapshot at full speed, and waiting would cost wake-ups or delay a stop. */
  get #isUrgent(): boolean {
    return this.#s.activity.quiescent || this.#commitBy !== undefined
  }

  #pieceDueAt(writer: SnapshotWriter): Millis {
    if (!writer.mayCapture(this.#isUrgent) || !this.#fits) return Infinity
    // A snapshot in progress keeps deleted and overwritten data in memory, so it hurries when memory is scarce.
    return this.#isUrgent || this.#isPressed || this.#s.space.historyGrowthBytes === 0 ? -Infinity : writer.pieceDueAt
  }

  startIfDue(): void {
    if (this.#writer === undefined && this.wantsCapture && this.#s.due.advance() && this.isPossible) this.#begin()
  }

  /** Uses idle time to start a snapshot, or to continue the snapshot in progress. */
  capture(): void {
    if (this.#writer === undefined) this.startIfDue()
    else if (this.wantsCapture) this.#writer.capture(this.#isUrgent)
  }

  #begin(): void {
    const s = this.#s
    const dueBytes = this.#dueBytes
    this.#drawStagger()
    this.#replication.close() // a snapshot ends where a record ends
    const pacedPart = this.#committedValues.storedBytes > 0 ? SNAPSHOT.pacedPartWithValues : 1
    const pace = new CapturePace(s.step.now, Math.max(this.stateBytes, pacedPart * dueBytes), dueBytes)
    this.#writer = new SnapshotWriter(s, pace, {
      onProgress: () => this.maybeCommit(),
      onFailed: (reason) => this.discard(reason),
    })
    s.scheduler.activate(this)
    s.step.event('snapshotBegun', { index: this.#writer.index })
  }

  #drawStagger(): void {
    this.#stagger = 1 + SNAPSHOT.stagger * (this.#s.random() - 0.5)
  }

  /** The header of the snapshot in progress, once it is complete on disk and all its entries are committed. */
  get #completeHeader(): SnapshotHeader | undefined {
    const { role } = this.#s
    // In a reload, the log that this snapshot belongs to was truncated or replaced.
    if (this.#writer === undefined || role.reloading) return undefined
    return role.commitIndex >= this.#writer.index ? this.#writer.header : undefined
  }

  /** Commits a complete snapshot, so that recovery uses it, unless it has to wait for a copy. */
  maybeCommit(): void {
    const header = this.#completeHeader
    if (header === undefined) return
    // A copy must not let the log grow without a limit.
    const isCopied = this.#isCopied && this.#s.log.bytesSinceSnapshot < this.#dueBytes
    const { commits, isTooOld, cutsLog } = decide(this.#demands, isCopied, header.index)
    if (this.#waitsForStandby(commits && cutsLog, header.index)) return
    if (commits) this.#commit(this.#writer!, header, cutsLog)
    else if (isTooOld) this.discard('a newer snapshot is needed')
  }

  /** F1: a cut of the whole log would make a current standby copy the state again, so it first gets the last entries. */
  #waitsForStandby(cutsLog: boolean, index: Index): boolean {
    const { retention, step } = this.#s
    const until = this.#heldUntil ?? step.now + MAX_CURRENT_LAG_MS
    const waits = cutsLog && this.#commitBy === undefined && step.now < until && retention.isFollowedBelow(index)
    // A standby that has let the time pass delays no further snapshot, unless it asks again.
    if (step.now >= until) retention.followedFrom.clear()
    this.#heldUntil = waits ? until : undefined
    return waits
  }

  #commit(writer: SnapshotWriter, header: SnapshotHeader, cutsLog: boolean): void {
    const { counts, disk, log, recovered, step, versions } = this.#s
    const { index, chunks } = header
    const met = this.#asked.filter((demand) => demand.index <= index)
    this.#writer = undefined
    this.#isCommitting = true
    this.#valueUses = writer.valueUses
    const { values } = recovered.changes
    if (values !== undefined) {
      values.atSnapshot = writer.valueTotals
      values.snapshotEnd = writer.valuesEnd
      values.incoming = undefined
    }
    log.snapshotCommitted(index, header.totalBytes, writer.logBytes)
    const below = cutsLog ? index : this.#usualCut
    const cut: DiskWrite[] = below > log.base ? [{ kind: 'cutPrefix', below }] : []
    disk.write([{ kind: 'snapshotCommit', header }, ...cut], -1, () => {
      // The old entries remain available for transfers until the snapshot that replaces them is durable.
      if (cut.length > 0) log.cutBelow(below)
      versions.ofSnapshot = header.digest
      this.#isCommitting = false
      this.#asked = this.#asked.filter((demand) => !met.includes(demand))
      if (met.some(({ reason }) => reason === 'damagedLog' || reason === 'damagedSnapshot')) counts.repairs.store++
    })
    if (cut.length > 0) step.event('logCut', { below })
    step.event('snapshotCommitted', { index, chunks, bytes: writer.writtenBytes })
  }

  /**
   * Called when the epoch ends. Uncommitted entries may now be discarded, so a snapshot that contains them must be
   * abandoned.
   */
  endEpoch(): void {
    if (this.#writer !== undefined && this.#s.role.commitIndex < this.#writer.index)
      this.discard('the epoch was sealed before the entries of the snapshot were committed')
  }

  discard(reason: string): void {
    const writer = this.#writer
    if (writer === undefined) return
    this.#writer = this.#heldUntil = undefined
    writer.discard()
    this.#s.step.event('snapshotDiscarded', { index: writer.index, reason })
  }

  /** Whether a stop should send `stop` first, because a snapshot would shorten the restart. */
  get wantsFinal(): boolean {
    if (this.#s.role.reloading || !this.#isSmallEnough) return false
    return this.isRunning || (this.isPossible && this.#isWorthFinal)
  }

  get #isSmallEnough(): boolean {
    return (this.#s.state.machineSize?.bytes ?? this.#s.log.snapshotBytes) <= SNAPSHOT.maxFinalBytes
  }

  /**
   * V3: nothing scrubs a stopped store, and a replay waits for the values that its entries read. A snapshot that is
   * quick to write therefore replaces such entries.
   */
  get #isWorthFinal(): boolean {
    const { recovered, state } = this.#s
    const readsValues = (recovered.changes.values?.job.uses ?? 0) > (this.#writer?.valueUses ?? this.#valueUses)
    return this.#isWorthEarly || (readsValues && (state.machineSize?.bytes ?? 0) <= SNAPSHOT_EVERY_BYTES)
  }

  /**
   * Begins the last snapshot before a stop. A member calls this before it leaves its group, because it would not learn
   * afterwards whether its last entries were committed.
   */
  beginFinal(): void {
    if (!this.isPossible || !this.#isSmallEnough || !this.#isWorthFinal) return
    this.demand('stop')
    this.startIfDue()
  }

  /** Completes the last snapshot at full speed, and then emits `mayStop`. */
  stop(): void {
    const s = this.#s
    this.#commitBy = s.step.now + s.role.params.failMs
    s.scheduler.activate(this)
    this.beginFinal()
    this.maybeCommit()
  }

  settle(): void {
    if (this.#commitBy === undefined || this.#delaysStop(this.#commitBy)) return
    this.#commitBy = undefined
    this.#s.step.effects.push({ kind: 'mayStop' })
  }

  #delaysStop(commitBy: Millis): boolean {
    const { role, step } = this.#s
    if (this.#writer === undefined) return this.isDemanded('stop') && this.isPossible && !role.reloading
    // The entries may never be committed, for example because the other members have stopped.
    return !role.reloading && this.#fits && (role.commitIndex >= this.#writer.index || step.now < commitBy)
  }

  get isActive(): boolean {
    return this.#writer !== undefined || this.#commitBy !== undefined
  }

  get wakeAt(): Millis {
    const { retention, role, step } = this.#s
    const writer = this.#writer
    if (writer === undefined || role.reloading) return Infinity
    if (this.#commitBy !== undefined && role.commitIndex < writer.index) return this.#commitBy
    if (this.#heldUntil !== undefined) return retention.isFollowedBelow(writer.index) ? this.#heldUntil : step.now
    const dueAt = this.#pieceDueAt(writer)
    // Once a piece is due, the driver sends `capture` at the end of a turn.
    return dueAt > step.now ? dueAt : Infinity
  }

  onCommitted(): void {
    this.maybeCommit()
  }

  tick(): void {
    this.maybeCommit()
  }
}
