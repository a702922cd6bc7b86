// The backup's side of replication (PROTOCOL 5 R1, R2; 4 C1): it appends records in order, makes
// them durable, acknowledges them, and then applies them.
import {
  DecodeError,
  FRAGMENT_BYTES,
  MAX_OUT_OF_ORDER_BYTES,
  MAX_OUT_OF_ORDER_OPERATIONS,
  RangeCounter,
  openRecord,
} from '@coppice/protocol'
import type {
  AppendAckMessage,
  AppendMessage,
  CommitMessage,
  Index,
  Millis,
  NodeId,
  RecordHeader,
  Sender,
} from '@coppice/protocol'
import type { Services } from '../../services/services.ts'
import type { SharedAcks } from './shared-acks.ts'
import type { StateHash } from './state-hash.ts'
import { REPLICATION } from '../../tuning.ts'

type Needs = Pick<Services, 'bytes' | 'disk' | 'due' | 'log' | 'options' | 'recovered' | 'role' | 'step' | 'time'>

interface Early {
  readonly header: RecordHeader
  readonly bytes: Uint8Array
  readonly prevEntryEpoch: number
  readonly commitIndex: Index
}

export class Backup {
  readonly #s: Needs
  readonly #hash: StateHash
  readonly #acks: SharedAcks
  /** The log records that arrived out of order, keyed by the index of their first entry. */
  readonly #early = new Map<Index, Early>()
  #earlyBytes = 0
  /**
   * The index ranges of the entries that are in the log or in `#early`. The primary retransmits only the entries that
   * are missing from these ranges (R1).
   */
  readonly #received: RangeCounter
  #ackDue = false
  /** The highest commit index that a primary has sent. This replica's own may be ahead of it (C3). */
  #announcedCommit: Index
  /**
   * The primary of the epoch that this replica has entered but does not yet know to be active. Appends from that
   * primary are buffered until the activation.
   */
  #expected: NodeId | '' = ''
  /** The time of the last message from this epoch's primary. */
  lastContactAt: Millis = -Infinity
  /** Whether a data loss has been reported. It is reported only once. */
  #alarmed = false

  constructor(s: Needs, hash: StateHash, acks: SharedAcks) {
    this.#s = s
    this.#hash = hash
    this.#acks = acks
    this.#announcedCommit = s.role.commitIndex
    this.#received = new RangeCounter(s.log.nextIndex, MAX_OUT_OF_ORDER_OPERATIONS)
  }

  /** Called when a new epoch has been entered. `primary` is the server from which appends are expected. */
  expect(primary: NodeId | ''): void {
    this.clear()
    this.#expected = primary
  }

  /** Drops the records that arrived out of order. Called at SEAL, and when the epoch changes. */
  clear(): void {
    this.#forgetEarly()
    this.#ackDue = false
  }

  /**
   * Called when this epoch is known to be active. Appends the buffered records, and tells the primary where this log
   * ends.
   */
  activated(): void {
    const s = this.#s
    if (s.role.primary === s.options.id) return this.clear()
    if (this.#expected !== s.role.primary) this.clear()
    this.#announcedCommit = s.role.commitIndex
    this.#drain()
    this.#ackDue = true
  }

  onAppend(from: Sender, m: AppendMessage): void {
    const s = this.#s
    // R2: a record of another epoch, or one that arrives after a newer promise, is neither appended nor acknowledged.
    if (m.epoch !== s.role.meta.epoch || s.role.sealed) return
    // Only the epoch's primary assigns indexes.
    if (s.role.activated ? from.id !== s.role.primary || !s.role.isMember(from) : from.id !== this.#expected) return
    this.lastContactAt = s.step.now
    let header: RecordHeader
    try {
      header = openRecord(m.record, s.bytes.crc32)
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      s.step.event('linkRefused', { from: from.id, reason: error.message })
      return
    }
    // The message and its record must have the same epoch and first index.
    if (header.epoch !== m.epoch || header.firstIndex !== m.prevIndex || header.entries === 0) return
    s.time.clock.receive(header.epoch, header.elapsedMs, s.step.now, s.role.params.drift)
    const end = header.firstIndex + header.entries
    if (end <= s.log.nextIndex) {
      this.#ackDue = true // a retransmission is re-acked, never an error
    } else if (header.firstIndex >= s.log.nextIndex) {
      this.#keep(header, m)
      if (s.role.activated) this.#drain()
      // A large record takes long to write, so its arrival is acknowledged immediately to prevent a retransmission.
      if (m.record.length > FRAGMENT_BYTES) this.#ackDue = true
    } else {
      // Records are never split. If only a part of this record is in the log, entries from two different logs have been
      // mixed.
      s.step.event('dataLossSuspected', {
        from: from.id,
        index: header.firstIndex,
        reason: 'a record overlaps the end of the log',
      })
    }
    if (s.role.activated) this.#follow(m.commitIndex, m.prevIndex)
  }

  onCommit(from: Sender, m: CommitMessage): void {
    const s = this.#s
    if (m.epoch !== s.role.meta.epoch || s.role.sealed || from.id !== s.role.primary || !s.role.isMember(from)) return
    this.lastContactAt = s.step.now
    if (m.time !== undefined) {
      s.time.clock.receive(m.epoch, m.time.elapsedMs, s.step.now, s.role.params.drift)
      s.time.trueTime.receive(m.time.earliestMs, s.step.now, s.role.params.drift)
    }
    const isRepeated = m.commitIndex <= this.#announcedCommit
    this.#follow(m.commitIndex, m.nextIndex)
    // Send an acknowledgement if the primary has entries that this backup lacks, or if the primary may not know how far
    // this backup's log is durable. While the commit index advances, the later acknowledgements are merely under way.
    if (m.nextIndex > s.log.nextIndex || (isRepeated && m.commitIndex < s.disk.durableIndex)) this.#ackDue = true
  }

  get wantsFlush(): boolean {
    // R10: a backup that applies more slowly than its primary slows the primary down, by acknowledging later.
    return this.#ackDue && this.#s.role.running && !this.#s.due.isOverfull && !this.#s.due.owesTokenChange
  }

  flush(): void {
    const s = this.#s
    if (!this.wantsFlush) return
    this.#ackDue = false
    const holds = this.#received.ranges(REPLICATION.maxReportedRanges)
    const durableIndex = s.disk.durableIndex // R2: only what is durable is acknowledged
    const ack: AppendAckMessage = {
      kind: 'appendAck',
      epoch: s.role.meta.epoch,
      durableIndex,
      nextIndex: s.log.nextIndex,
      holds,
    }
    s.step.send(s.role.primary, ack)
    if (s.step.now < this.#acks.offeredUntil) this.#acks.shareAsBackup(ack)
  }

  #keep(header: RecordHeader, m: AppendMessage): void {
    const { firstIndex, entries } = header
    const early = firstIndex !== this.#s.log.nextIndex
    // If the buffer is full, an out-of-order record is dropped, and the primary retransmits it later. The record that
    // continues the log is always accepted.
    const full = early && this.#earlyBytes + m.record.length > MAX_OUT_OF_ORDER_BYTES
    if (!full && this.#received.add(firstIndex, firstIndex + entries)) {
      this.#early.set(firstIndex, {
        header,
        bytes: ownBytes(m.record),
        prevEntryEpoch: m.prevEntryEpoch,
        commitIndex: m.commitIndex,
      })
      this.#earlyBytes += m.record.length
    }
    if (early) this.#ackDue = true
  }

  #forgetEarly(): void {
    this.#early.clear()
    this.#earlyBytes = 0
    this.#received.reset(this.#s.log.nextIndex)
  }

  /** R1: appends the buffered records that continue the log without a gap, and queues them to be applied. */
  #drain(): void {
    const s = this.#s
    for (;;) {
      const next = this.#early.get(s.log.nextIndex)
      if (next === undefined) return
      const { header, bytes } = next
      this.#early.delete(header.firstIndex)
      this.#earlyBytes -= bytes.length
      // R1: the preceding entry must have the epoch that the primary states. Otherwise two logs use the same index for
      // different entries.
      if (next.prevEntryEpoch !== s.role.epochAt(header.firstIndex - 1)) {
        s.step.event('dataLossSuspected', {
          index: header.firstIndex,
          reason: 'the preceding log entry has a different epoch on the primary',
        })
        // Drop the other buffered records too, because they follow the rejected record.
        return this.#forgetEarly()
      }
      s.due.record(header, bytes)
      const end = header.firstIndex + header.entries
      s.log.appended(header.firstIndex, end, bytes.length, header.elapsedMs)
      const { firstIndex, entries } = header
      const commitIndex = Math.max(s.role.commitIndex, Math.min(next.commitIndex, end))
      const write = { kind: 'record', firstIndex, entries, bytes, commitIndex } as const
      s.disk.write([write], end, () => (this.#ackDue = true))
      this.#hash.reached(end)
    }
  }

  /**
   * C1: the commit index follows the primary's, up to the end of this log. `acknowledgedAtMost` is an upper bound on the
   * durable index that the primary has recorded for this backup, to which it sends only unacknowledged records.
   */
  #follow(commitIndex: Index, acknowledgedAtMost: Index): void {
    const s = this.#s
    if (commitIndex > this.#announcedCommit) this.#announcedCommit = commitIndex
    if (commitIndex > s.log.nextIndex && s.recovered.meta.epoch === s.role.meta.epoch && !s.role.acceptedByPrimary) {
      // The replica has restarted and lacks entries that it had acknowledged and that the primary has committed. The
      // replica serves no linearizable reads, and will be replaced.
      if (!this.#alarmed) s.step.event('dataLossSuspected', { commitIndex, nextIndex: s.log.nextIndex })
      this.#alarmed = true
      return
    }
    // M7: an entry that an earlier process acknowledged can be committed at any moment, without this one.
    if (acknowledgedAtMost <= s.log.nextIndex) s.role.markAcceptedByPrimary()
    s.role.commitUpTo(Math.min(commitIndex, s.log.nextIndex))
  }
}

/**
 * Copies the bytes, so that they do not keep a much larger receive buffer alive. A large record is not copied, because
 * it arrives in its own message and fills most of its buffer.
 */
function ownBytes(bytes: Uint8Array): Uint8Array {
  return bytes.length > FRAGMENT_BYTES && bytes.length * 2 > bytes.buffer.byteLength ? bytes : bytes.slice()
}
