// The target's side of a transfer (PROTOCOL 5): copies log records or a snapshot from another replica to this disk,
// chunk by chunk. The request for each chunk is repeated until the chunk arrives. If a source does not answer, the next
// source is tried.
import { DecodeError } from '@coppice/protocol'
import type {
  Index,
  Lineage,
  LogChunkMessage,
  Millis,
  NodeId,
  ReplicaToReplicaControl,
  Sender,
  SnapshotChunkMessage,
} from '@coppice/protocol'
import { Journal } from '../../journal/journal.ts'
import { IncomingJournal } from './incoming-journal.ts'
import { haveSameState } from './offer.ts'
import { PIECE_JOURNAL } from '../../journal/pieces.ts'
import { IncomingSnapshot } from './incoming-snapshot.ts'
import { IncomingValues } from './incoming-values.ts'
import { valueStoreFor } from '../../storage/snapshot/chunk-packer.ts'
import type { DiskWrite, Rebuilt, UnfinishedSnapshot } from '../../stored.ts'
import { reportFork, truncation } from '../epochs/divergence.ts'
import { agreeBelow, commonEnd, lineageBelow, lineageWith } from '../../storage/log/lineage.ts'
import { checkedRecords } from '../../storage/log/log-chunk.ts'
import type { CheckedRecord } from '../../storage/log/log-chunk.ts'
import { Rebuild } from './rebuild.ts'
import { BulkProgress } from '../../services/bulk-progress.ts'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { scanRecord } from '../../state/supervision.ts'
import type { Snapshots } from '../snapshots/snapshots.ts'
import { TRANSFER } from '../../tuning.ts'

type Needs = Pick<
  Services,
  | 'bytes'
  | 'disk'
  | 'due'
  | 'lifecycle'
  | 'log'
  | 'options'
  | 'random'
  | 'recovered'
  | 'retention'
  | 'role'
  | 'rules'
  | 'scheduler'
  | 'space'
  | 'state'
  | 'step'
  | 'supervision'
  | 'versions'
>
type Refused = Extract<ReplicaToReplicaControl, { kind: 'fetchRefused' }>

export interface Goal {
  readonly what: 'log' | 'snapshot'
  /** The sources are tried in turn. More can be added later. */
  readonly sources: NodeId[]
  /** The log is fetched up to exactly this index. Infinity means up to the source's commit index. */
  readonly to: Index
  readonly committedOnly: boolean
  /** True if the source should not keep its log for this replica. */
  readonly mayLoseLog?: boolean
  /** True for the rounds of a standby (F1). */
  readonly follows?: boolean
  /**
   * The epochs and start indexes that all fetched data must match. Undefined while the replica is copying from a
   * running epoch (LEARN).
   */
  readonly lineage: Lineage | undefined
  /** The prefix of the name under which a snapshot is stored here. */
  readonly name: string
  /**
   * True if the current state is not needed. It is then discarded, and the snapshot's state is built as its chunks
   * arrive.
   */
  readonly rebuild: boolean
  /**
   * Set to replace a diverged state. A snapshot at or above this index is then accepted even if the local log is
   * longer.
   */
  readonly minIndex?: Index | undefined
  /** Called when the log has been fetched up to `to`. A snapshot transfer ends with a `reload` effect instead. */
  readonly done: () => void
  /** With `mismatch`, `lineage` is that of the source. */
  readonly failed: (reason: Refused['reason'] | 'invalid', detail: string, lineage?: Lineage) => void
}

const INVALID = 'invalid'

export class Fetch implements Task {
  readonly #s: Needs
  readonly #snapshots: Snapshots
  #goal: Goal | undefined
  #progress = new BulkProgress(0)
  /** The size of the log that has yet to arrive, or 0 if the source has not stated it. */
  #logLeft = 0
  #source = 0
  /** The id of the newest request. A retry to the same source keeps it, so that the source recognizes the retry. */
  #token = 0
  /** The id of the first request for the data that is needed now. An answer to any request since then is acceptable. */
  #firstToken = 0
  /** True if the source has reported that its answer to the current request is already in flight. */
  #onItsWay = false
  #retryAt: Millis = Infinity
  #refusals = 0
  #silences = 0
  /** True if the source has reported that it cannot serve at the moment. */
  #notServing = false
  /** The recipient of the newest request. */
  #asked: NodeId | '' = ''
  #incoming: IncomingSnapshot | undefined
  /** The journal that arrives with `#incoming`, once its first piece has. */
  #journal: IncomingJournal | undefined
  /** The large values of `#incoming`. */
  #values: IncomingValues | undefined
  /** The part of a snapshot that the previous process had fetched when it exited. */
  #left: UnfinishedSnapshot | undefined
  /** The state built from the chunks of `#incoming` that have arrived. */
  #rebuild: Rebuild | undefined

  constructor(s: Needs, snapshots: Snapshots) {
    this.#s = s
    this.#snapshots = snapshots
    this.#left = s.recovered.unfinished
    this.#token = Math.floor(s.random() * 2 ** 32) * 2 ** 16
  }

  get active(): boolean {
    return this.#goal !== undefined
  }

  pursues(goal: Goal): boolean {
    return this.#goal === goal
  }

  /** The number of bytes fetched in the current transfer. */
  get bytes(): number {
    return this.#progress.bytes
  }

  /** Describes the progress of a long transfer. */
  get progress(): string | undefined {
    const leftBytes = this.#logLeft + (this.#incoming?.missingBytes ?? 0)
    if (this.#goal === undefined || leftBytes <= 0) return undefined
    const progress = this.#progress.describe(this.#s.step.now, leftBytes)
    return progress && `copying the ${this.#goal.what === 'log' ? 'log' : 'state'} of ${this.#asked}: ${progress}`
  }

  /** True if the newest request has had no result so far: it had to be retried, or the source cannot serve. */
  get isFruitless(): boolean {
    return this.#silences > 0 || this.#notServing
  }

  begin(goal: Goal): void {
    this.stop()
    this.#snapshots.onFetchBegun()
    this.#goal = goal
    this.#s.retention.receivesSnapshot = goal.what === 'snapshot'
    this.#progress = new BulkProgress(this.#s.step.now)
    this.#logLeft = 0
    this.#source = 0
    this.#refusals = 0
    this.#silences = 0
    this.#notServing = false
    if (goal.what === 'log' && this.#s.lifecycle.recallState()) return
    this.#ask()
  }

  /** Adds a source, which is tried if the earlier ones do not answer. */
  alsoFrom(source: NodeId): void {
    const sources = this.#goal?.sources
    if (sources !== undefined && !sources.includes(source)) sources.push(source)
  }

  stop(): void {
    this.#dropIncoming()
    this.#goal = undefined
    this.#s.retention.receivesSnapshot = false
    this.#firstToken = ++this.#token
    this.#retryAt = Infinity
  }

  onLogLeft(token: number, bytes: number): void {
    if (token >= this.#firstToken && token <= this.#token) this.#logLeft = bytes
  }

  onLogChunk(from: Sender, m: LogChunkMessage): void {
    const s = this.#s
    const goal = this.#answered(from, m.token)
    // A large record may take longer than the retry interval, so a late answer is accepted too.
    if (goal === undefined || goal.what !== 'log' || m.from !== s.log.nextIndex) return
    let records: readonly CheckedRecord[]
    try {
      records = checkedRecords(m, goal, s.bytes.crc32)
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      return this.#fail(INVALID, error.message)
    }
    // The source may send records faster than they are applied.
    if (s.due.isOverfull && !s.due.settle()) return this.#askWhenApplied(goal)
    const writes: DiskWrite[] = []
    const before = s.role.meta.lineage
    let lineage = before
    let refusal: string | undefined
    for (const { header, bytes } of records) {
      const { firstIndex, entries } = header
      const missed = this.#missedVersion(header, bytes)
      if (missed !== undefined) {
        refusal = `the log switches to ${missed}, and this server does not have the preceding version of the state machine`
        break
      }
      // The record is applied after the next request has been sent, so that the source can read and send meanwhile.
      s.due.record(header, bytes)
      s.log.appended(firstIndex, firstIndex + entries, bytes.length, header.elapsedMs)
      lineage = lineageWith(lineage, header.epoch, firstIndex)
      const commitIndex = goal.committedOnly ? s.log.nextIndex : s.role.commitIndex
      writes.push({ kind: 'record', firstIndex, entries, bytes, commitIndex })
      this.#progress.add(s.step.now, bytes.length)
      this.#logLeft -= bytes.length
    }
    if (lineage !== before) {
      s.role.updateMeta({ lineage })
      writes.push({ kind: 'meta', meta: s.role.meta })
    }
    if (writes.length > 0) s.disk.write(writes, s.log.nextIndex)
    // A source in a running epoch sends only committed entries, so the commit index can advance to the end of the log.
    if (goal.committedOnly) this.#commit(records.at(-1))
    if (refusal !== undefined) return this.#fail(INVALID, refusal)
    if (s.log.nextIndex === goal.to || (goal.committedOnly && m.end)) {
      this.stop()
      return goal.done()
    }
    if (records.length === 0) return this.#nextSource('notServing')
    this.#refusals = 0
    this.#goOn(goal)
  }

  /** F4: a standby shows only entries that a crash cannot take back, and no part of a chain (R8). */
  #commit(last: CheckedRecord | undefined): void {
    const { disk, log, role, supervision } = this.#s
    const end = log.nextIndex
    if (!role.follows) return role.commitUpTo(end)
    if (supervision !== undefined && last !== undefined && scanRecord(last.header.firstIndex, last.bytes).isContinued)
      return
    disk.whenDurable(() => role.commitUpTo(end))
  }

  /**
   * D8: if the record has a switch to a version that is not newer than the current one, returns the name of that
   * version. Such a switch shows that the entries so far were replayed with the wrong version.
   */
  #missedVersion({ firstIndex }: CheckedRecord['header'], record: Uint8Array): string | undefined {
    const s = this.#s
    const first = s.supervision && scanRecord(firstIndex, record).switches[0]
    if (first === undefined) return undefined
    s.due.settle()
    const name = s.bytes.utf8(record, first.nameStart, first.nameEnd)
    return s.versions.canSwitchTo(name) ? undefined : name
  }

  onSnapshotChunk(from: Sender, m: SnapshotChunkMessage): void {
    const s = this.#s
    const goal = this.#answered(from, m.token)
    if (goal === undefined || goal.what !== 'snapshot') return
    const crc = s.bytes.crc32(m.bytes, 0, m.bytes.length)
    if (crc !== m.crc) return this.#fail(INVALID, `the CRC of snapshot chunk ${m.chunk} does not match`)
    const isFirst = this.#incoming === undefined
    if (isFirst) {
      // M6: a snapshot holds only committed entries, so it can contradict this replica's only in another history.
      const committed = Math.min(s.role.commitIndex, m.index)
      const common = commonEnd(s.role.meta.lineage, m.lineage, committed)
      if (common < committed) {
        reportFork(s, common)
        return this.#fail(INVALID, 'the snapshot lacks entries that this replica has committed')
      }
      // Reject a snapshot whose index is beyond the end of the requested log, or that is so old that fetching the log
      // would be cheaper.
      if (m.index > goal.to || (m.index < (goal.minIndex ?? s.log.nextIndex + 1) && goal.lineage === undefined)) {
        return this.#fail('noSnapshot', `the snapshot at index ${m.index} is too old to be useful`)
      }
      if (goal.lineage !== undefined && !agreeBelow(m.lineage, goal.lineage, m.index)) {
        return this.#fail('mismatch', `the snapshot at index ${m.index} belongs to a different log history`)
      }
      const version = m.version ?? s.versions.current
      if (!s.versions.has(version))
        return this.#fail(
          INVALID,
          `the snapshot needs state machine ${version}, but this server has only ${s.versions.names.join(', ')}`,
        )
      this.#beginIncoming(goal, m, version)
      // Only this source has the rest of the snapshot.
      this.#source = goal.sources.indexOf(from.id)
    }
    const incoming = this.#incoming!
    if (m.snapshotId !== incoming.origin.snapshotId) return
    if (!incoming.take(m.chunk)) {
      // This replica already fetched the chunk before it restarted. The first chunk was requested again only to
      // identify the snapshot.
      if (isFirst) this.#goOnOrInstall(goal, incoming)
      return
    }
    const written = (): void => {
      incoming.written()
      if (this.#incoming === incoming && !incoming.complete) this.#goOnWith(goal, incoming)
    }
    if (m.bytes[0] === PIECE_JOURNAL && this.#newJournalId !== undefined) {
      const { journalIo, changes } = s.recovered
      const maxBytes = journalIo.spaceBeside(s.space.freeDiskBytes)
      const journal = (this.#journal ??= new IncomingJournal(journalIo, changes, this.#newJournalId, maxBytes))
      if (!this.#isSound(() => journal.add(m.bytes, written))) return
    } else {
      let { bytes } = m
      if (!this.#isSound(() => (bytes = this.#values!.pack(bytes, m.totalBytes)))) return
      if (!this.#isSound(() => this.#rebuild?.add(m.chunk, bytes))) return
      const chunk = { kind: 'snapshotChunk', snapshotId: incoming.ownId, chunk: m.chunk, bytes } as const
      const write = (done: () => void): void =>
        this.#incoming === incoming ? s.disk.write([chunk], -1, done) : undefined
      this.#values!.store(bytes !== m.bytes, write, written)
    }
    this.#progress.add(s.step.now, m.bytes.length)
    this.#refusals = 0
    this.#goOnOrInstall(goal, incoming)
  }

  /**
   * Starts to receive the snapshot that the first chunk identifies. Chunks that this replica fetched before it
   * restarted are not fetched again.
   */
  #beginIncoming(goal: Goal, m: SnapshotChunkMessage, version: string): void {
    const s = this.#s
    const { snapshotId, index, lineage, chunks, totalBytes } = m
    const origin = { snapshotId, index, lineage, chunks, totalBytes }
    // Committing a snapshot of its own would delete the chunks that this replica has received.
    this.#snapshots.discard('the snapshot of another replica replaces it')
    const left = this.#left
    const resumed = left !== undefined && haveSameState(left.origin.snapshotId, snapshotId) ? left : undefined
    this.#left = undefined
    if (left !== undefined && resumed === undefined) this.#drop(left.snapshotId, new IncomingValues(s, true))
    this.#values = new IncomingValues(s, resumed !== undefined)
    const word = Math.floor(s.random() * 2 ** 32).toString(36)
    const ownId = `${goal.name}.${index}.${word}`
    const resumes = resumed === undefined ? {} : { resumes: resumed.snapshotId }
    s.disk.write([{ kind: 'snapshotBegin', snapshotId: ownId, origin, ...resumes }], -1)
    this.#incoming = new IncomingSnapshot(ownId, origin, version, ++this.#token)
    this.#token = this.#incoming.tokensEnd
    if (resumed !== undefined) {
      // The chunks from before the restart are already on the disk. They are loaded together with the other chunks once
      // the transfer is complete.
      this.#incoming.found(resumed.have)
      s.step.event('transferResumed', { chunks: resumed.have.length, of: chunks })
    } else if (goal.rebuild) {
      const { changeLogBytes, newestLogFormat } = s.options
      this.#rebuild = new Rebuild(
        s.state.giveUpState(),
        version,
        s.bytes,
        new Journal(changeLogBytes, this.#newJournalId, valueStoreFor(s.rules, s.options, s.bytes)),
        newestLogFormat,
      )
    }
  }

  #goOnOrInstall(goal: Goal, incoming: IncomingSnapshot): void {
    if (!incoming.complete) return this.#goOn(goal)
    this.#retryAt = Infinity
    const values = this.#values!
    const install = (): void => values.sync(() => (this.#incoming === incoming ? this.#install(incoming) : undefined))
    if (this.#journal === undefined) install()
    else this.#journal.sync(install)
  }

  /** The id of the journal that will follow the snapshot, or undefined if this replica keeps no journal on disk. */
  get #newJournalId(): number | undefined {
    const { id } = this.#s.recovered.changes
    return id === undefined ? undefined : (id + 1) >>> 0
  }

  onRefused(from: Sender, m: Refused): void {
    const goal = this.#goal
    if (goal === undefined || m.token < this.#firstToken || m.token > this.#token) return
    if (from.id !== this.#sourceId(goal)) return
    this.#silences = 0
    this.#notServing = m.reason === 'notServing'
    if (m.reason === 'onItsWay') {
      this.#onItsWay = true
      return
    }
    // The source has replaced the snapshot with a newer one, so the transfer starts again with the new snapshot.
    if (m.reason === 'noSnapshot') this.#dropIncoming()
    this.#nextSource(m.reason, m.lineage)
  }

  /** R6: a source whose link makes progress is neither asked again nor given up. */
  onProgress(peer: NodeId): void {
    if (peer !== this.#asked || this.#retryAt === Infinity) return
    this.#silences = 0
    this.#retryLater()
  }

  /** A snapshot that does not fit is given up, so that it does not keep the disk full. */
  onHealth(): void {
    const failure = this.#incoming && this.#s.recovered.changes.values?.writer.failure
    if (failure !== undefined) this.#fail(INVALID, `the disk has no space for the snapshot: ${failure}`)
  }

  get isActive(): boolean {
    return this.#retryAt !== Infinity && !this.#s.role.reloading
  }

  get wakeAt(): Millis {
    return this.#retryAt
  }

  tick(): void {
    if (this.#goal === undefined || this.#s.step.now < this.#retryAt) return
    if (this.#onItsWay) return this.#askAgain()
    this.#silences++
    // A partly fetched snapshot is worth waiting for, but not forever.
    if (this.#incoming !== undefined && this.#silences > TRANSFER.maxSilences) {
      this.#dropIncoming()
      this.#source++
      return this.#ask()
    }
    if (this.#incoming === undefined) this.#source++
    this.#askAgain()
  }

  #dropIncoming(): void {
    if (this.#incoming !== undefined) this.#drop(this.#incoming.ownId, this.#values!)
    this.#journal?.discard()
    this.#incoming = this.#journal = this.#rebuild = undefined
  }

  #drop(snapshotId: string, values: IncomingValues): void {
    this.#s.disk.write([{ kind: 'snapshotDrop', snapshotId }], -1, () => values.discard())
  }

  /** Runs `load`. If the fetched data is malformed, fails the transfer and returns false. */
  #isSound(load: () => void): boolean {
    try {
      load()
      return true
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      this.#fail(INVALID, error.message)
      return false
    }
  }

  #answered(from: Sender, token: number): Goal | undefined {
    const goal = this.#goal
    if (goal === undefined || token < this.#firstToken || token > this.#token) return undefined
    if (!goal.sources.includes(from.id)) return undefined
    this.#silences = 0
    this.#notServing = false
    return goal
  }

  #sourceId(goal: Goal): NodeId {
    return goal.sources[this.#source % goal.sources.length]!
  }

  #ask(): void {
    this.#firstToken = ++this.#token
    this.#put()
  }

  /** Repeats the request, to the same source or to another. */
  #askAgain(): void {
    if (this.#asked !== this.#sourceId(this.#goal!)) this.#token++
    this.#put()
  }

  #put(): void {
    const s = this.#s
    const goal = this.#goal!
    const to = this.#sourceId(goal)
    const { group } = s.role.meta
    const token = this.#token
    this.#asked = to
    this.#onItsWay = false
    this.#retryLater()
    if (goal.what === 'log') {
      const from = s.log.nextIndex
      const end = Math.min(goal.to, Number.MAX_SAFE_INTEGER)
      const { committedOnly } = goal
      s.step.send(to, {
        kind: 'fetchLog',
        group,
        token,
        from,
        fromEpoch: s.role.epochAt(from - 1),
        to: end,
        committedOnly,
        ...(goal.mayLoseLog === true ? { standby: true } : {}),
        ...(goal.follows === true ? { follows: true } : {}),
      })
    } else if (this.#incoming === undefined) {
      s.step.send(to, {
        kind: 'fetchSnapshot',
        group,
        token,
        snapshotId: '',
        chunk: 0,
        ...(goal.minIndex === undefined ? {} : { minIndex: goal.minIndex }),
        ...(this.#newJournalId === undefined ? {} : { journal: true }),
      })
    } else {
      for (const chunk of this.#incoming.missing()) this.#putChunk(to, this.#incoming, chunk)
    }
  }

  #retryLater(): void {
    this.#retryAt = this.#s.step.now + TRANSFER.retryMs
    this.#s.scheduler.activate(this)
  }

  #putChunk(to: NodeId, incoming: IncomingSnapshot, chunk: number): void {
    const { snapshotId } = incoming.origin
    const token = incoming.tokenOf(chunk)
    this.#s.step.send(to, { kind: 'fetchSnapshot', group: this.#s.role.meta.group, token, snapshotId, chunk })
  }

  /** An entry waits for a value (V3). If no replica has it, a snapshot must replace the log. */
  #askWhenApplied(goal: Goal): void {
    const { due, state } = this.#s
    if (state.rebuildAfter !== undefined) return this.#fail('compacted', 'the log needs a value that is lost')
    const token = this.#token
    due.between(() => (this.#goal === goal && this.#token === token ? this.#ask() : undefined))
  }

  /** Requests the next data, unless the disk is lagging. */
  #goOn(goal: Goal): void {
    if (this.#incoming !== undefined) return this.#goOnWith(goal, this.#incoming)
    const { disk } = this.#s
    if (disk.outstanding <= TRANSFER.maxWrites) return this.#ask()
    this.#retryAt = Infinity
    this.#firstToken = ++this.#token
    disk.whenDurable(() => {
      if (this.#goal === goal) this.#ask()
    })
  }

  #goOnWith(goal: Goal, incoming: IncomingSnapshot): void {
    const to = this.#sourceId(goal)
    this.#retryLater()
    for (let chunk = incoming.next(); chunk !== undefined; chunk = incoming.next()) this.#putChunk(to, incoming, chunk)
    // All requested chunks have arrived, and wait for the disk.
    if (incoming.missing().length === 0) this.#retryAt = Infinity
  }

  /** Moves on to the next source. If no source can serve, the transfer fails with the last source's reason. */
  #nextSource(reason: Refused['reason'], lineage?: Lineage): void {
    const goal = this.#goal!
    this.#refusals++
    // Do not fail the transfer, because a source that cannot serve now may be able to serve shortly.
    if (reason === 'notServing') return
    if (this.#refusals >= goal.sources.length)
      return this.#fail(reason, `no other replica can supply the data (${reason})`, lineage)
    this.#source++
    this.#ask()
  }

  #fail(reason: Refused['reason'] | 'invalid', detail: string, lineage?: Lineage): void {
    const goal = this.#goal!
    this.stop()
    goal.failed(reason, detail, lineage)
  }

  /**
   * Installs the complete snapshot. One atomic write replaces the log and the state, and keeps the epoch that the
   * replica has promised.
   */
  #install({ ownId, origin, version }: IncomingSnapshot): void {
    const s = this.#s
    const { index } = origin
    const { mark: journal, chunks: journalChunks = 0, bytes: journalBytes = 0 } = this.#journal ?? {}
    const lineage = lineageBelow(origin.lineage, index)
    const sizes = { chunks: origin.chunks - journalChunks, totalBytes: origin.totalBytes - journalBytes }
    const values = this.#values!.mark()
    const marks = { ...(journal && { journal }), ...(values && { values }) }
    const header = { snapshotId: ownId, index, lineage, ...sizes, digest: version, ...marks }
    let rebuilt: Rebuilt | undefined
    if (!this.#isSound(() => (rebuilt = this.#rebuild?.finish(header)))) return
    this.#incoming = this.#journal = undefined
    const goal = this.#goal!
    const common = commonEnd(s.role.meta.lineage, goal.lineage ?? lineage, goal.lineage === undefined ? index : goal.to)
    this.stop()
    s.role.updateMeta({ lineage, rewoundIn: s.role.meta.epoch })
    if (s.role.meta.diverged !== undefined && index > s.role.meta.diverged.index)
      s.role.updateMeta({ diverged: undefined })
    s.disk.write(
      [
        { kind: 'snapshotCommit', header },
        truncation(s, 0, Math.max(common, s.role.commitIndex)),
        { kind: 'meta', meta: s.role.meta },
      ],
      -1,
    )
    s.step.event('transferDone', { how: 'full', index, bytes: origin.totalBytes })
    s.lifecycle.reloadWhenDurable(rebuilt)
  }
}
