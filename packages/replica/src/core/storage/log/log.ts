// The core's view of the write-ahead log: where it begins and ends, and how its bytes are distributed (PROTOCOL 5, 7).
// The records themselves are on disk. The primary also keeps the records that a member may still need in memory, in
// `Tail`.
import { assert, firstWhere, GENESIS_NEXT } from '@coppice/protocol'
import type { Index, Millis } from '@coppice/protocol'

export class Log {
  /** The first index that can be transferred from the log on disk. */
  base: Index = GENESIS_NEXT
  /** The index of the next entry. All entries below it count as applied. */
  nextIndex: Index = GENESIS_NEXT
  /**
   * The index of the newest committed snapshot, or 1 if there is no snapshot. The state can be rebuilt at this index or
   * any later one.
   */
  snapshotIndex: Index = GENESIS_NEXT
  /** The size of the newest committed snapshot, in bytes. */
  snapshotBytes = 0
  /** The log's time: elapsedMs of the newest record. */
  elapsedMs: Millis = 0
  /**
   * The total size of all records from `base` on, in bytes, and the value that this total had when the snapshot was
   * taken.
   */
  #bytes = 0
  #bytesAtSnapshot = 0
  /**
   * Samples of [first index of a record, bytes before it] at regular intervals, for compacting the log after a
   * snapshot.
   */
  #marks: (readonly [Index, number])[] = []
  readonly #markEvery: number

  constructor(minLogBytesKept: number) {
    this.#markEvery = Math.max(1, Math.floor(minLogBytesKept / 64))
  }

  /** A record of `bytes` bytes was appended. */
  appended(firstIndex: Index, end: Index, bytes: number, elapsedMs: Millis): void {
    assert(end >= this.nextIndex && firstIndex <= this.nextIndex, 'records follow each other without a gap')
    const last = this.#marks[this.#marks.length - 1]
    if (last === undefined || this.#bytes - last[1] >= this.#markEvery) this.#marks.push([firstIndex, this.#bytes])
    this.#bytes += bytes
    this.nextIndex = end
    if (elapsedMs > this.elapsedMs) this.elapsedMs = elapsedMs
  }

  /**
   * Registers a record that recovery found below the snapshot's index. The record can be sent to other replicas, but is
   * not applied.
   */
  foundBelowSnapshot(firstIndex: Index, bytes: number): void {
    const last = this.#marks[this.#marks.length - 1]
    if (last === undefined) this.base = firstIndex
    if (last === undefined || this.#bytes - last[1] >= this.#markEvery) this.#marks.push([firstIndex, this.#bytes])
    this.#bytes += bytes
    this.#bytesAtSnapshot = this.#bytes
  }

  /** The size of the records that can be transferred. */
  get bytesKept(): number {
    return this.#bytes - (this.#marks[0]?.[1] ?? this.#bytes)
  }

  /** The size of the records from `index` on, rounded down to the next sample. */
  bytesFrom(index: Index): number {
    return this.#bytes - (this.#marks[firstWhere(this.#marks, ([at]) => at >= index)]?.[1] ?? this.#bytes)
  }

  get bytesSinceSnapshot(): number {
    return this.#bytes - this.#bytesAtSnapshot
  }

  /**
   * The number of log bytes written so far. A snapshot notes this value when it starts, and later passes it to
   * `snapshotCommitted`.
   */
  get bytesWritten(): number {
    return this.#bytes
  }

  /**
   * Records that recovery now uses a new snapshot of size `bytes`. `bytesWritten` is the number of log bytes that had
   * been written when the snapshot was started.
   */
  snapshotCommitted(index: Index, bytes: number, bytesWritten: number): void {
    assert(index >= this.snapshotIndex && index <= this.nextIndex, 'a snapshot is within the log, and never older')
    this.snapshotIndex = index
    this.snapshotBytes = bytes
    this.#bytesAtSnapshot = bytesWritten
  }

  /**
   * The highest index up to which the log can be compacted while at least `keep` bytes remain. It is never above the
   * snapshot.
   */
  cutPoint(keep: number): Index {
    let cut = this.base
    for (const [index, before] of this.#marks) {
      if (index > this.snapshotIndex || this.#bytes - before < keep) break
      cut = index
    }
    return cut
  }

  cutBelow(index: Index): void {
    assert(index <= this.snapshotIndex, 'only entries that a snapshot holds are compacted')
    this.base = index
    this.#marks = this.#marks.filter(([at]) => at >= index)
  }
}

/**
 * One finished log record (a batch of entries). The disk write, the append messages and any retransmissions all share
 * its bytes.
 */
export interface TailRecord {
  readonly firstIndex: Index
  readonly end: Index
  readonly bytes: Uint8Array
  /** The arrival time of the record's first entry. */
  readonly openedAt: Millis
  /**
   * The time at which the record was closed. It is used to detect and report a record that takes too long to commit.
   */
  closedAt: Millis
}

/**
 * The primary's records that are not committed yet. These are the only records that a member can lack (R3), and their
 * size is bounded by R4.
 */
export class Tail {
  bytes = 0
  #records: TailRecord[] = []
  #head = 0

  push(record: TailRecord): void {
    assert(record.end > record.firstIndex, 'a record has entries')
    this.#records.push(record)
    this.bytes += record.bytes.length
  }

  /** Drops the committed records, and calls `committed` for each. */
  trim(commitIndex: Index, committed: (record: TailRecord) => void): void {
    while (this.#head < this.#records.length && this.#records[this.#head]!.end <= commitIndex) {
      const record = this.#records[this.#head++]!
      this.bytes -= record.bytes.length
      committed(record)
    }
    if (this.#head > 64 && this.#head * 2 > this.#records.length) {
      this.#records = this.#records.slice(this.#head)
      this.#head = 0
    }
  }

  get count(): number {
    return this.#records.length - this.#head
  }

  get oldest(): TailRecord | undefined {
    return this.#records[this.#head]
  }

  /** The record that contains `index`. */
  at(index: Index): TailRecord | undefined {
    let i = this.#head
    while (i < this.#records.length && this.#records[i]!.end <= index) i++
    return this.#records[i]
  }

  /** Bytes of the records from `index` on. */
  bytesFrom(index: Index): number {
    let bytes = 0
    for (let i = this.#records.length - 1; i >= this.#head && this.#records[i]!.end > index; i--) {
      bytes += this.#records[i]!.bytes.length
    }
    return bytes
  }

  /** Records from `index` on, oldest first. */
  from(index: Index): readonly TailRecord[] {
    let i = this.#head
    while (i < this.#records.length && this.#records[i]!.end <= index) i++
    return this.#records.slice(i)
  }

  /** Records that the process was paused for `sleptMs` until `now`. That time must not count against the backups. */
  forgive(now: Millis, sleptMs: Millis): void {
    for (const record of this.#records.slice(this.#head)) record.closedAt = Math.min(now, record.closedAt + sleptMs)
  }

  clear(): void {
    this.#records = []
    this.#head = 0
    this.bytes = 0
  }
}
