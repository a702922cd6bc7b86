// The primary's side of replication (PROTOCOL 5 R1–R3). A closed record goes to the local disk and to every backup at
// once, and is retransmitted if it is lost. The commit index is the lowest durable index of all members.
import {
  backoffMs,
  EMPTY_BYTES,
  FRAGMENT_BYTES,
  MAX_RECORD_BYTES,
  RangeCounter,
  SLOWEST_BYTES_PER_MS,
} from '@coppice/protocol'
import type { AppendAckMessage, AppendMessage, Index, Millis, NodeId, Sender } from '@coppice/protocol'
import { Tail } from '../../storage/log/log.js'
import type { TailRecord } from '../../storage/log/log.js'
import type { OpenRecord } from '../../storage/log/open-record.js'
import type { Task } from '../../services/scheduler.js'
import type { Services } from '../../services/services.js'
import type { Supervision } from '../../state/supervision.js'
import { REPLICATION } from '../../tuning.js'
import { Distance } from './distance.js'
import { Latency } from './latency.js'
import type { SharedAcks } from './shared-acks.js'

type Needs = Pick<
  Services,
  'activity' | 'counts' | 'disk' | 'due' | 'log' | 'options' | 'role' | 'step' | 'supervision' | 'time'
>

type ClosedRecord = Pick<TailRecord, 'firstIndex' | 'end' | 'bytes' | 'openedAt'>

interface Backup {
  readonly id: NodeId
  /** The end of the backup's durable log, as acknowledged. */
  durable: Index
  /** The entries in the backup's log and its out-of-order buffer, as acknowledged. */
  readonly received: RangeCounter
  resendAt: Millis
  /** The number of retransmissions since the backup last made progress. */
  resends: number
  /** The last time at which the backup's link, log or disk made progress, or at which the backup was fully caught up. */
  progressAt: Millis
  /** How long the backup took for the records that it acknowledged last. */
  tookMs: Millis
  /** The shorter of the last two such times, which one lost message does not raise. Infinity during a slow message. */
  usualMs: Millis
  sentAt: Millis
  sentCommit: Index
}

export class Replication implements Task {
  readonly tail = new Tail()
  readonly latency: Latency
  readonly #s: Needs
  readonly #open: OpenRecord
  readonly #acks: SharedAcks
  /** The last durable index of this replica that `#acks` has received. */
  #sharedIndex: Index = 0
  #distance = new Distance()
  #backups: Backup[] = []
  /** The end of the records that have been closed and sent. */
  #closedTo: Index = 0
  /** The uncommitted ranges [from, to) of records that share their outcomes, oldest first (R8). */
  readonly #chains: { readonly from: Index; readonly to: Index }[] = []
  /** The closed records that wait until the window has room for them. */
  readonly #unsent: ClosedRecord[] = []
  #unsentBytes = 0

  constructor(s: Needs, open: OpenRecord, acks: SharedAcks) {
    this.#s = s
    this.#open = open
    this.#acks = acks
    this.latency = new Latency(s, this.tail, () => this.#backups)
  }

  /**
   * Called when this replica starts an epoch as its primary. All members have entered the epoch, so each member has
   * exactly the entries [0, start) on its disk.
   */
  begin(start: Index): void {
    const s = this.#s
    this.stop()
    this.latency.begin()
    this.#distance = new Distance()
    this.#closedTo = s.log.nextIndex
    this.#sharedIndex = start
    const backup = (id: NodeId): Backup => {
      const rest = {
        resendAt: Infinity,
        resends: 0,
        tookMs: 0,
        usualMs: 0,
        progressAt: s.step.now,
        sentAt: -Infinity,
        sentCommit: 0,
      }
      return { id, durable: start, received: new RangeCounter(start), ...rest }
    }
    this.#backups = s.role.members.filter((id) => id !== s.options.id).map(backup)
  }

  stop(): void {
    this.#backups = []
    this.tail.clear()
    this.#chains.length = this.#unsent.length = this.#unsentBytes = 0
  }

  get wantsFlush(): boolean {
    if (!this.#s.role.leading || this.#s.role.sealed) return false
    for (const b of this.#backups) if (this.#owesCommit(b)) return true
    return this.#mayClose
  }

  /** Called at the end of an event loop turn. Sends the open record and the commit index, if they are due. */
  flush(): void {
    const s = this.#s
    if (!s.role.leading || s.role.sealed) return
    if (this.#mayClose) this.close()
    for (const b of this.#backups) if (this.#owesCommit(b)) this.#sendCommit(b)
  }

  /** R12: the open record collects operations while disks or processors are busy, but never waits for the network. */
  get #mayClose(): boolean {
    if (this.#open.entries === 0) return false
    const { count } = this.tail
    const inFlight = this.#open.entries < REPLICATION.worthyEntries ? 1 : REPLICATION.recordsInFlight
    if (count < inFlight || this.#open.length >= REPLICATION.fullRecordBytes) return true
    const isDiskIdle = this.#s.disk.durableIndex >= this.#open.firstIndex
    return this.#distance.isFar && isDiskIdle && count < REPLICATION.farRecordsInFlight
  }

  /**
   * C1: whether a new commit index must be sent in a separate message, because reads and watches at the backup wait for
   * it. A record that is open or in flight brings an append or another commit. That is soon enough for a near backup, and
   * for one that counts the acknowledgements itself (C3).
   */
  #owesCommit({ id, sentCommit }: Backup): boolean {
    if (sentCommit >= this.#s.role.commitIndex) return false
    if (this.tail.count === 0 && this.#open.entries === 0) return true
    return this.#distance.isRemote ? !this.#acks.isSubscribed(id) : this.#distance.isFar
  }

  /** Whether every member has the whole log and knows that it is committed. */
  get isIdle(): boolean {
    const { nextIndex } = this.#s.log
    const has = (b: Backup): boolean => b.durable >= nextIndex && b.sentCommit >= nextIndex
    return this.tail.count === 0 && this.#open.entries === 0 && this.#backups.every(has)
  }

  /**
   * Closes the open record and writes it to the local disk. Unless this replica is sealed, also sends the record to
   * every backup.
   */
  close(): void {
    const s = this.#s
    if (this.#open.entries === 0) return
    if (s.supervision === undefined) this.#closeRecord()
    else this.#applyAndClose(s.supervision)
  }

  #closeRecord(): void {
    const s = this.#s
    const { entries, firstIndex, elapsedMs, openedAt } = this.#open
    const end = firstIndex + entries
    const bytes = this.#open.close(s.role.meta.epoch)
    s.log.appended(firstIndex, end, bytes.length, elapsedMs)
    s.disk.write([{ kind: 'record', firstIndex, entries, bytes, commitIndex: s.role.commitIndex }], end)
    const closed = { firstIndex, end, bytes, openedAt }
    if (this.#unsent.length === 0 && this.#chains.length === 0) return this.#send(closed)
    this.#unsent.push(closed)
    this.#unsentBytes += bytes.length
  }

  #send({ firstIndex, end, bytes, openedAt }: ClosedRecord): void {
    const s = this.#s
    const record: TailRecord = { firstIndex, end, bytes, openedAt, closedAt: s.step.now }
    for (const b of this.#backups) if (b.durable >= firstIndex) b.progressAt = s.step.now
    this.tail.push(record)
    this.#closedTo = end
    if (s.role.sealed) return
    const message = this.#append(record)
    for (const b of this.#backups) {
      if (b.received.low >= firstIndex || b.resendAt === Infinity) this.#resendLater(b)
      this.#sendAppend(b, message)
    }
  }

  /**
   * R7: applies the record's entries before the record is sent, and adds their outcomes to it. R8: outcomes that do not
   * fit continue in further records, each of which takes one index.
   */
  #applyAndClose(supervision: Supervision): void {
    const { due, log } = this.#s
    const open = this.#open
    due.settle()
    for (const { index, bytes } of supervision.takeAborts()) open.abort(index, bytes)
    const outcomes = supervision.outcomes?.take() ?? EMPTY_BYTES
    const pieceBytes = supervision.outcomes?.pieceBytes ?? MAX_RECORD_BYTES
    // A record with a large operation may already fill a message.
    const first = open.length > MAX_RECORD_BYTES ? 0 : pieceBytes
    const pieces = Math.ceil(Math.max(0, outcomes.length - first) / pieceBytes)
    if (pieces > 0) this.#chains.push({ from: open.firstIndex, to: log.nextIndex + pieces })
    if (outcomes.length > 0) open.outcomes(outcomes.subarray(0, first), pieces > 0)
    this.#closeRecord()
    for (let at = first; at < outcomes.length; at += pieceBytes) {
      open.begin(log.nextIndex++, open.elapsedMs, open.openedAt)
      open.outcomes(outcomes.subarray(at, at + pieceBytes), at + pieceBytes < outcomes.length)
      open.barrier()
      this.#closeRecord()
    }
    this.#fillWindow()
  }

  #fillWindow(): void {
    while (this.#unsent.length > 0 && this.tail.bytes < REPLICATION.chainWindowBytes) {
      const record = this.#unsent.shift()!
      this.#unsentBytes -= record.bytes.length
      this.#send(record)
    }
  }

  /** The size of the closed records that some member lacks. */
  get pendingBytes(): number {
    return this.tail.bytes + this.#unsentBytes
  }

  onAck(from: Sender, m: AppendAckMessage): void {
    const s = this.#s
    // R2: an acknowledgement from another epoch proves nothing about the log of this epoch.
    if (!s.role.leading || s.role.sealed || m.epoch !== s.role.meta.epoch || !s.role.isMember(from)) return
    const b = this.#backups.find((x) => x.id === from.id)
    if (b === undefined) return
    const progress = m.nextIndex > b.received.low || m.durableIndex > b.durable
    if (m.durableIndex > b.durable) {
      const tookMs = s.step.now - (this.tail.at(b.durable)?.closedAt ?? s.step.now)
      b.usualMs = Math.min(b.tookMs, tookMs)
      b.tookMs = tookMs
      this.latency.onAnswer(b.id, tookMs)
    }
    b.durable = Math.max(b.durable, m.durableIndex)
    // R1: a backup's log may end at a lower index than it reported before, because a restart loses the entries that
    // were only in memory. Those entries are retransmitted. If the acknowledgement was merely delayed, this costs at
    // most one unnecessary retransmission.
    b.received.reset(Math.max(m.nextIndex, b.durable), m.holds)
    if (progress) {
      b.progressAt = s.step.now
      b.resends = 0
      this.#resendLater(b)
    }
    this.advanceCommit()
  }

  /** R6: while the link to a backup makes progress, its records are neither lost nor overdue. */
  onProgress(peer: NodeId): void {
    const b = this.#backups.find(({ id }) => id === peer)
    if (b === undefined) return
    b.progressAt = this.#s.step.now
    b.usualMs = Infinity
    this.#resendLater(b)
  }

  /** Called after a pause of this process, during which acknowledgements may have arrived unread. */
  forgive(sleptMs: Millis): void {
    this.tail.forgive(this.#s.step.now, sleptMs)
    for (const b of this.#backups) {
      b.resendAt = Math.max(b.resendAt, Math.min(b.resendAt + sleptMs, this.#s.step.now + 1))
      b.progressAt = Math.min(b.progressAt + sleptMs, this.#s.step.now)
    }
  }

  /** Raises the commit index as far as the members' disks allow. */
  advanceCommit(): void {
    const s = this.#s
    if (!s.role.leading || s.role.sealed) return
    let least = s.disk.durableIndex
    for (const b of this.#backups) if (b.durable < least) least = b.durable // R3: commit is the least durable index over ALL members
    const durable = least
    while (this.#chains.length > 0 && this.#chains[0]!.to <= least) this.#chains.shift()
    if (this.#chains.length > 0) least = Math.min(least, this.#chains[0]!.from) // R8: a chain commits as a whole
    s.role.commitUpTo(least)
    this.tail.trim(Math.max(durable, s.role.commitIndex), this.#onCommitted)
    this.#fillWindow()
    if (this.#distance.isRemote) this.#shareDurableIndex()
  }

  #shareDurableIndex(): void {
    const { disk, supervision } = this.#s
    // R8: the records of a supervised machine may form chains, whose ends only the primary tracks.
    if (supervision !== undefined || disk.durableIndex <= this.#sharedIndex) return
    this.#sharedIndex = disk.durableIndex
    this.#acks.shareAsPrimary(disk.durableIndex)
  }

  readonly #onCommitted = (record: TailRecord): void => {
    const { disk, step } = this.#s
    this.#distance.onCommitted(step.now, step.now - record.closedAt, disk.lastMs)
    this.latency.onCommitted(record)
  }

  get isActive(): boolean {
    return this.#s.role.leading
  }

  get wakeAt(): Millis {
    if (!this.#s.role.leading || this.#s.role.sealed) return Infinity
    let at = Infinity
    for (const b of this.#backups)
      at = Math.min(at, this.#heartbeatAt(b), b.received.low < this.#closedTo ? b.resendAt : Infinity)
    return at
  }

  tick(): void {
    const s = this.#s
    if (!s.role.leading || s.role.sealed) return
    for (const b of this.#backups) {
      if (b.received.low < this.#closedTo && s.step.now >= b.resendAt) this.#resend(b)
      if (s.step.now >= this.#heartbeatAt(b)) this.#sendCommit(b)
    }
  }

  #heartbeatAt({ sentAt }: Backup): Millis {
    if (!this.#s.activity.quiescent) return sentAt + REPLICATION.heartbeatMs
    return this.#s.activity.resting ? Infinity : sentAt + REPLICATION.quiescentHeartbeatMs
  }

  /** Returns the backups that owe an acknowledgement and have stopped making progress, if there are any. */
  waiting(): { since: Millis; waitingFor: NodeId[] } | undefined {
    const s = this.#s
    const oldest = this.tail.oldest
    if (!s.role.leading || oldest === undefined) return undefined
    // A disk shows no progress during a write, so the timeout includes the time to write the record.
    const stuckBefore = s.step.now - s.role.params.failMs - oldest.bytes.length / SLOWEST_BYTES_PER_MS
    const stuck = this.#backups.filter(
      (b) => b.durable < oldest.end && Math.max(b.progressAt, oldest.closedAt) < stuckBefore,
    )
    if (stuck.length === 0) return undefined
    return {
      since: Math.max(oldest.closedAt, Math.min(...stuck.map((b) => b.progressAt))),
      waitingFor: stuck.map((b) => b.id),
    }
  }

  #append(record: TailRecord): AppendMessage {
    const s = this.#s
    const prevEntryEpoch = s.role.epochAt(record.firstIndex - 1)
    const { commitIndex } = s.role
    return {
      kind: 'append',
      epoch: s.role.meta.epoch,
      prevIndex: record.firstIndex,
      prevEntryEpoch,
      commitIndex,
      record: record.bytes,
    }
  }

  #sendAppend(b: Backup, message: AppendMessage): void {
    b.sentAt = this.#s.step.now
    b.sentCommit = message.commitIndex
    this.#s.step.send(b.id, message)
  }

  #sendCommit(b: Backup): void {
    const s = this.#s
    b.sentAt = s.step.now
    b.sentCommit = s.role.commitIndex
    const time = { elapsedMs: s.time.elapsedMs, earliestMs: s.time.earliestMs }
    const { commitIndex } = s.role
    s.step.send(b.id, { kind: 'commit', epoch: s.role.meta.epoch, commitIndex, nextIndex: this.#closedTo, time })
  }

  /** R1: retransmits a backup's missing records, a bounded amount at a time. */
  #resend(b: Backup): void {
    let bytes = 0
    for (const record of this.tail.from(b.received.low)) {
      if (b.received.has(record.firstIndex, record.end)) continue
      if (bytes > 0 && bytes + record.bytes.length > REPLICATION.resendBytes) break
      bytes += record.bytes.length
      this.#sendAppend(b, this.#append(record))
    }
    b.resends++
    b.usualMs = 0
    this.#resendLater(b)
  }

  /** The retransmission timeout grows with the backup's usual delay, and with the size of the missing data. */
  #resendLater(b: Backup): void {
    const bytes = this.tail.bytesFrom(b.received.low)
    const doublings = bytes <= FRAGMENT_BYTES ? 0 : Math.min(b.resends, REPLICATION.maxDoublings)
    const { role, step } = this.#s
    const answerMs = Math.min(2 * b.usualMs, role.params.failMs * REPLICATION.maxResendPart)
    const waitMs = Math.max(REPLICATION.resendAfterMs, answerMs)
    b.resendAt = step.now + backoffMs(doublings, waitMs + bytes / REPLICATION.resendBytesPerMs)
  }
}
