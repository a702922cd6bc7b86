// Snapshots (PROTOCOL 5, 7): the state at one index, written piece by piece while entries continue to be applied. A
// snapshot is usable once its index is committed in the same epoch, so it never contains entries that may be discarded.
import { SNAPSHOT_EVERY_BYTES } from '@coppice/protocol'
import type { Index, Lineage, Millis } from '@coppice/protocol'
import { CapturePace } from './capture-pace.js'
import { FullDisk } from './full-disk.js'
import type { DiskWrite, SnapshotHeader } from '../../io.js'
import { encodeSummaries } from '../../journal/summary.js'
import { isPacked } from '../../journal/values/packing.js'
import { lineageBelow } from '../../storage/log/lineage.js'
import type { Replication } from '../writes/replication.js'
import type { Task } from '../../services/scheduler.js'
import type { Services } from '../../services/services.js'
import { intervalBytes, isWorthEarlySnapshot, type Replay } from './snapshot-schedule.js'
import { StateImage } from '../../storage/snapshot/state-image.js'
import { SNAPSHOT, SPACE } from '../../tuning.js'

type Needs = Pick<
  Services,
  | 'activity'
  | 'bytes'
  | 'counts'
  | 'disk'
  | 'due'
  | 'log'
  | 'options'
  | 'random'
  | 'recovered'
  | 'retention'
  | 'role'
  | 'scheduler'
  | 'space'
  | 'state'
  | 'step'
  | 'supervision'
  | 'versions'
>

/** No snapshot is due before the log has grown by this fraction of `snapshotEveryBytes`. */
const SOONEST = SPACE.shortestLog * (1 - SNAPSHOT.stagger / 2)

const NO_VALUES = { storedBytes: 0, releasedBytes: 0 }

interface Running {
  readonly snapshotId: string
  readonly index: Index
  readonly lineage: Lineage
  /** The group's version at the snapshot's index. */
  readonly version: string
  readonly bytesWritten: number
  readonly image: StateImage
  readonly valueTotals: typeof NO_VALUES
  readonly valueUses: number
  /** The marks at `index`, if the journal has a disk, and whether what they name is still being written. */
  marks: Pick<SnapshotHeader, 'journal' | 'summaries' | 'values'>
  awaitsJournal: boolean
  readonly pace: CapturePace
  captured: boolean
  chunks: number
  writtenBytes: number
  /** Chunks that wait to be written together, and their weight in whole pieces. */
  gathered: SnapshotChunk[]
  weight: number
  /** The number of chunks that are being written. */
  inFlight: number
  /** Set once the snapshot is complete on disk, and all its entries are committed. */
  header?: SnapshotHeader
}

type SnapshotChunk = Extract<DiskWrite, { kind: 'snapshotChunk' }>

export class Snapshots implements Task {
  /** The part of the store that is damaged until the next snapshot is committed. `log` includes the snapshot. */
  damagedPart: 'log' | 'snapshot' | undefined
  readonly fullDisk: FullDisk
  readonly #s: Needs
  readonly #replication: Replication
  #running: Running | undefined
  /**
   * A random factor for the snapshot interval. It is chosen again for each snapshot, so that members with identical
   * logs do not all write their states at once.
   */
  #stagger = 1
  /** Whether a snapshot must begin regardless of the interval, because the process is about to stop. */
  #isFinalDue = false
  /** Whether the committed snapshot should be replaced promptly, because values have other addresses now. */
  #isOutdated = false
  /** Whether the commit of such a replacement is being written. */
  #isStoringReplacement = false
  /** A replica waits for a snapshot at this index or a later one. It is 0 if none does. */
  #wantedIndex: Index = 0
  /** The same for a backup, which can also use a snapshot whose commit is postponed. */
  #backupIndex: Index = 0
  /** Set while a stop waits for a snapshot. The stop ends at this time if the snapshot's entries are not committed. */
  #commitBy: Millis | undefined
  /** `JobValues.uses` at the committed snapshot. */
  #valueUses = 0

  constructor(s: Needs, replication: Replication) {
    this.#s = s
    this.fullDisk = new FullDisk(s)
    this.#drawStagger()
    this.#replication = replication
  }

  get isRunning(): boolean {
    return this.#running !== undefined
  }

  /** Takes a new snapshot promptly, because the present ones may name a damaged value. */
  replace(): void {
    this.discard('it may name a damaged value')
    this.#isOutdated = true
  }

  /** V6: the state in memory replaces a damaged snapshot. It also replaces all records of a damaged log. */
  replaceDamaged(part: 'log' | 'snapshot'): void {
    if (part === 'log') this.discard('it would not replace all damaged log records')
    if (this.damagedPart !== 'log') this.damagedPart = part
    this.#isOutdated = true
  }

  /** Whether a snapshot that was asked for is under way. */
  get isReplacing(): boolean {
    return this.#isStoringReplacement || (this.#isOutdated && this.#mayBegin)
  }

  /** A snapshot that holds many values which are now in the value files is replaced, so that a restart is quick. */
  onValuesMoved(bytes: number): void {
    this.#isOutdated ||= Math.min(bytes, this.#stateBytes) > SNAPSHOT.earlyFraction * this.#s.options.snapshotEveryBytes
  }

  /** `freeDiskBytes` excludes any space that the store could give up. */
  onHealth(freeDiskBytes: number): void {
    this.fullDisk.onHealth(freeDiskBytes, {
      isDue: this.#grownBytes >= this.#dueBytes,
      writtenBytes: this.#running?.writtenBytes,
      isShipping: this.#shipping,
      retainsLog: this.#retainsLog,
    })
  }

  /** A sealed log is retained for replicas that must catch up (D6), until they have started a newer epoch. */
  get #retainsLog(): boolean {
    const { sealed, configuration, meta } = this.#s.role
    return sealed && (configuration?.epoch ?? 0) <= meta.epoch
  }

  get #fits(): boolean {
    return this.#s.space.fitsSnapshot || this.fullDisk.fitsSnapshot
  }

  /** Takes a snapshot of at least the entries below `index` at full speed, even while another replica copies from this one. */
  requestForBackup(index: Index): void {
    this.#backupIndex = Math.max(this.#backupIndex, Math.min(index, this.#s.log.nextIndex))
    this.maybeCommit()
  }

  /** A complete snapshot for a backup. It is not committed while another replica copies the present one. */
  get postponed(): SnapshotHeader | undefined {
    return this.#backupIndex > 0 ? this.#running?.header : undefined
  }

  /** V3: takes a snapshot for a replica that cannot apply the entries below `index`, once no other one copies. */
  requestFrom(index: Index): void {
    const { log } = this.#s
    if (log.snapshotIndex < index && index <= log.nextIndex) this.#wantedIndex = Math.max(this.#wantedIndex, index)
  }

  get isPossible(): boolean {
    return this.#mayBegin
  }

  /** Whether a backup or a replica waits for a snapshot, or the present one still names history that has been purged. */
  get #isWanted(): boolean {
    if (this.#backupIndex > 0) return true
    const { log, recovered } = this.#s
    const { purged } = recovered.changes
    return (this.#wantedIndex > 0 || (purged !== undefined && log.snapshotIndex <= purged.at)) && !this.#shipping
  }

  get wantsCapture(): boolean {
    const run = this.#running
    if (run !== undefined) return this.#mayCapture(run) && this.#s.step.now >= this.#pieceDueAt(run)
    const { log, options, recovered, supervision } = this.#s
    const mayBeWanted = this.#backupIndex > 0 || this.#wantedIndex > 0 || recovered.changes.purged !== undefined
    if (mayBeWanted && this.#isWanted) return this.#mayBegin
    const { quiescent } = this.#s.activity
    // This runs after every step, so a store without value files takes the shortest way.
    const grownBytes = recovered.changes.values?.isInUse === true ? this.#grownBytes : log.bytesSinceSnapshot
    const isShort = !this.#isOutdated && grownBytes < SOONEST * options.snapshotEveryBytes
    if (isShort && supervision === undefined && !quiescent && !this.#isFinalDue) return false
    if (!this.#mayBegin) return false
    if (this.#isFinalDue || this.#isRequired) return true
    if (this.fullDisk.postponesSnapshot) return false
    return grownBytes >= this.#dueBytes || (quiescent && !this.#shipping && this.#isWorthEarly)
  }

  get #mayBegin(): boolean {
    const { role, versions } = this.#s
    if (this.#s.recovered.applier.continued.isOpenIn(role.meta.epoch)) return false
    // Take no snapshot while an entry blocks the state machine. That entry may be merely slow, and must stay in the log
    // so that a restart with a higher limit can replay it.
    return (role.running || this.fullDisk.freesSpaceToReturn) && this.#fits && versions.poisonedEntry === undefined
  }

  /** The size of the committed snapshot, without the values that it only names. */
  get #stateBytes(): number {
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
    const run = this.#running
    if (run === undefined) return { bytes: this.#grownBytes, entries: log.nextIndex - log.snapshotIndex }
    return { bytes: log.bytesWritten - run.bytesWritten, entries: log.nextIndex - run.index }
  }

  get #isWorthEarly(): boolean {
    return isWorthEarlySnapshot(this.#s.options, this.#stateBytes, this.#replay)
  }

  /**
   * V3: nothing scrubs a stopped store, and a replay waits for the values that its entries read. A snapshot that is
   * quick to write therefore replaces such entries.
   */
  get #isWorthFinal(): boolean {
    const { recovered, state } = this.#s
    const readsValues = (recovered.changes.values?.job.uses ?? 0) > (this.#running?.valueUses ?? this.#valueUses)
    return this.#isWorthEarly || (readsValues && (state.machineSize?.bytes ?? 0) <= SNAPSHOT_EVERY_BYTES)
  }

  /** Whether a stop should send `stop` first, because a snapshot would shorten the restart. */
  get wantsFinal(): boolean {
    if (this.#s.role.reloading || !this.#isSmallEnough) return false
    return this.#running !== undefined || (this.#mayBegin && this.#isWorthFinal)
  }

  get #isSmallEnough(): boolean {
    return (this.#s.state.machineSize?.bytes ?? this.#s.log.snapshotBytes) <= SNAPSHOT.maxFinalBytes
  }

  /**
   * Begins the last snapshot before a stop. A member calls this before it leaves its group, because it would not learn
   * afterwards whether its last entries were committed.
   */
  beginFinal(): void {
    if (!this.#mayBegin || !this.#isSmallEnough || !this.#isWorthFinal) return
    this.discard('the server stops, and takes a newer snapshot')
    this.#isFinalDue = true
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
    if (this.#commitBy === undefined || this.#delaysStop) return
    this.#commitBy = undefined
    this.#s.step.effects.push({ kind: 'mayStop' })
  }

  get #delaysStop(): boolean {
    const { role, step } = this.#s
    const run = this.#running
    if (run === undefined) return this.#isFinalDue && this.#mayBegin
    // The entries may never be committed, for example because the other members have stopped.
    return !role.reloading && this.#fits && (role.commitIndex >= run.index || step.now < this.#commitBy!)
  }

  /**
   * Whether this replica, or a joining or diverged server, needs a newer snapshot than the current one. The next
   * snapshot is then taken at full speed.
   */
  get #isRequired(): boolean {
    const s = this.#s
    return this.#isOutdated || (s.supervision !== undefined && s.log.snapshotIndex < s.retention.requiredSnapshot)
  }

  get isActive(): boolean {
    return this.#running !== undefined || this.#commitBy !== undefined
  }

  /** When the next piece is due, unless the log grows faster. */
  get wakeAt(): Millis {
    const run = this.#running
    if (run === undefined || this.#s.role.reloading) return Infinity
    if (this.#commitBy !== undefined && this.#s.role.commitIndex < run.index) return this.#commitBy
    if (!this.#mayCapture(run)) return Infinity
    const dueAt = this.#pieceDueAt(run)
    // Once a piece is due, the driver sends `capture` at the end of a turn.
    return dueAt > this.#s.step.now ? dueAt : Infinity
  }

  onCommitted(): void {
    this.maybeCommit()
  }

  tick(): void {
    this.maybeCommit()
  }

  #mayCapture(run: Running): boolean {
    if (run.captured || !this.#fits) return false
    return run.inFlight === 0 || run.weight < this.#speedOf(run) * SNAPSHOT.chunksPerWrite - 1
  }

  /** Whether no client would notice a snapshot at full speed, and waiting would cost wake-ups or delay a stop. */
  get #isUrgent(): boolean {
    return this.#s.activity.quiescent || this.#commitBy !== undefined
  }

  /** Returns the number of pieces to capture in one turn. A busy driver offers too few turns for one piece each. */
  #speedOf(run: Running): number {
    // Larger writes need more memory.
    if (this.#s.space.historyGrowthBytes === 0) return 1
    const isBehind = run.pace.isBehind(run.writtenBytes, this.#s.log.bytesWritten - run.bytesWritten)
    return isBehind || this.#isUrgent ? SNAPSHOT.hurryFactor : 1
  }

  #pieceDueAt(run: Running): Millis {
    // A snapshot in progress keeps deleted and overwritten data in memory, so it hurries when memory is scarce.
    if (this.#isUrgent || this.#isRequired || this.#isWanted || this.#s.space.historyGrowthBytes === 0) return -Infinity
    return run.pace.dueAt(run.writtenBytes, this.#s.log.bytesWritten - run.bytesWritten)
  }

  /** The log growth after which the next snapshot is due. */
  get #dueBytes(): number {
    const { options, space } = this.#s
    const { storedBytes } = this.#committedValues
    if (this.#shipping) return Math.max(SNAPSHOT.maxPin * options.snapshotEveryBytes, space.logPart * storedBytes)
    return space.logPart * this.#stagger * intervalBytes(options, this.#stateBytes, this.#replay, storedBytes)
  }

  /**
   * Whether another replica is copying from this one, in which case snapshots are postponed (D6). A new snapshot would
   * replace the one that is being fetched, and would compact the log that the other replica needs next. Under steady
   * writes, a slightly slower learner would then restart forever. A stop ends the copying anyway.
   */
  get #shipping(): boolean {
    return this.#s.step.now < this.#s.retention.shippingUntil && this.#commitBy === undefined
  }

  startIfDue(): void {
    if (this.#running === undefined && this.wantsCapture && this.#s.due.advance() && this.#mayBegin) this.#begin()
  }

  /** Uses idle time to start a snapshot, or to continue the snapshot in progress. */
  capture(): void {
    if (!this.wantsCapture) return
    if (this.#running === undefined) return this.startIfDue()
    const run = this.#running
    let pieces = this.#speedOf(run)
    do pieces -= this.#capturePiece(run)
    while (pieces > 0 && this.#mayCapture(run))
  }

  /** Returns the weight of the piece. */
  #capturePiece(run: Running): number {
    const bytes = run.image.next()
    if (bytes === undefined) {
      run.captured = true
      this.#writeGathered(run)
      this.maybeCommit()
      return 1
    }
    const weight = isPacked(bytes) ? Math.max(SNAPSHOT.minPieceWeight, bytes.length / SNAPSHOT.pieceBytes) : 1
    run.weight += weight
    run.writtenBytes += bytes.length
    run.gathered.push({ kind: 'snapshotChunk', snapshotId: run.snapshotId, chunk: run.chunks++, bytes })
    if (run.weight >= this.#speedOf(run) * SNAPSHOT.chunksPerWrite) this.#writeGathered(run)
    return weight
  }

  #writeGathered(run: Running): void {
    const { gathered } = run
    if (gathered.length === 0) return
    run.gathered = []
    run.weight = 0
    run.inFlight += gathered.length
    this.#s.disk.write(gathered, -1, () => {
      run.inFlight -= gathered.length
      for (const { bytes } of gathered) run.image.giveBack(bytes)
      if (this.#running === run) this.maybeCommit()
    })
  }

  /**
   * Commits the snapshot, so that recovery uses it, once the snapshot is complete on disk and all its entries are
   * committed.
   */
  maybeCommit(): void {
    const s = this.#s
    const run = this.#running
    if (run === undefined || !run.captured || run.inFlight > 0 || run.awaitsJournal) return
    if (s.role.reloading) return // The log that this snapshot belongs to was truncated or replaced.
    if (s.role.commitIndex < run.index) return // usable only once all its entries are committed
    const { snapshotId, index, lineage, chunks, version } = run
    const { totalBytes } = run.image
    run.header ??= { snapshotId, index, lineage, chunks, totalBytes, digest: version, ...run.marks }
    const { header } = run
    // If another replica has started to copy from this one, do not commit the new snapshot until that transfer ends.
    // The condition is checked again whenever the commit index advances.
    if (this.#shipping && !this.#isRequired && s.log.bytesSinceSnapshot < this.#dueBytes) {
      if (index < this.#backupIndex) this.discard('a backup needs a newer snapshot')
      return
    }
    this.#running = undefined
    this.#isStoringReplacement ||= this.#isOutdated
    this.#isOutdated = false
    const { damagedPart } = this
    this.damagedPart = undefined
    if (run.index >= this.#wantedIndex) this.#wantedIndex = 0
    if (run.index >= this.#backupIndex) this.#backupIndex = 0
    const { values } = s.recovered.changes
    if (values !== undefined) [values.atSnapshot, values.incoming] = [run.valueTotals, undefined]
    this.#valueUses = run.valueUses
    s.log.snapshotCommitted(index, totalBytes, run.bytesWritten)
    const usualCut = this.#retainsLog ? s.log.base : s.log.cutPoint(s.options.minLogBytesKept * s.space.logPart)
    const cut = damagedPart === 'log' ? index : usualCut
    const onStored = (): void => {
      s.versions.ofSnapshot = version
      this.#isStoringReplacement = false
      if (damagedPart !== undefined) s.counts.repairs.store++
    }
    if (cut > s.log.base) {
      // The old entries remain available for transfers until the snapshot that replaces them is durable.
      s.disk.write(
        [
          { kind: 'snapshotCommit', header },
          { kind: 'cutPrefix', below: cut },
        ],
        -1,
        () => {
          s.log.cutBelow(cut)
          onStored()
        },
      )
      s.step.event('logCut', { below: cut })
    } else {
      s.disk.write([{ kind: 'snapshotCommit', header }], -1, onStored)
    }
    s.step.event('snapshotCommitted', { index, chunks, bytes: run.writtenBytes })
  }

  /**
   * Called when the epoch ends. Uncommitted entries may now be discarded, so a snapshot that contains them must be
   * abandoned.
   */
  endEpoch(): void {
    if (this.#running !== undefined && this.#s.role.commitIndex < this.#running.index)
      this.discard('the epoch was sealed before the entries of the snapshot were committed')
  }

  discard(reason: string): void {
    const run = this.#running
    if (run === undefined) return
    this.#running = undefined
    run.image.release()
    this.#s.disk.write([{ kind: 'snapshotDrop', snapshotId: run.snapshotId }], -1)
    this.#s.step.event('snapshotDiscarded', { index: run.index, reason })
  }

  #drawStagger(): void {
    this.#stagger = 1 + SNAPSHOT.stagger * (this.#s.random() - 0.5)
  }

  #begin(): void {
    const s = this.#s
    const dueBytes = this.#dueBytes
    this.#drawStagger()
    this.#isFinalDue = false
    this.#replication.close() // a snapshot ends where a record ends
    const index = s.log.nextIndex
    const word = Math.floor(s.random() * 2 ** 32).toString(36)
    const image = new StateImage(s.state, index, s.log.elapsedMs, s.bytes)
    const { changes: journal, journalIo } = s.recovered
    if (journal.id !== undefined)
      journalIo.mark(s.log.elapsedMs, (marks) => {
        if (this.#running !== run) return
        if (marks === undefined) return this.discard('a value of its newest changes is damaged')
        run.marks = { ...marks, summaries }
        run.awaitsJournal = false
        this.maybeCommit()
      })
    const summaries = encodeSummaries(journal.blocks)
    const pacedPart = this.#committedValues.storedBytes > 0 ? SNAPSHOT.pacedPartWithValues : 1
    const run: Running = {
      snapshotId: `s${s.role.meta.epoch}.${index}.${word}`,
      index,
      lineage: lineageBelow(s.role.meta.lineage, index),
      bytesWritten: s.log.bytesWritten,
      image,
      valueTotals: journal.values?.totals ?? NO_VALUES,
      valueUses: journal.values?.job.uses ?? 0,
      marks: {},
      awaitsJournal: journal.id !== undefined,
      // This is the version at `index`, because creating the image has applied all pending entries.
      version: s.versions.current,
      pace: new CapturePace(s.step.now, Math.max(this.#stateBytes, pacedPart * dueBytes), dueBytes),
      captured: false,
      chunks: 0,
      writtenBytes: 0,
      gathered: [],
      weight: 0,
      inFlight: 0,
    }
    this.#running = run
    s.scheduler.activate(this)
    s.step.event('snapshotBegun', { index })
  }
}
