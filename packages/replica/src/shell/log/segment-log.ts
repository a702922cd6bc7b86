// The write-ahead log as a sequence of segment files (PROTOCOL 7). The manifest determines which records are live, that
// is, still part of the log. Truncating the end of the log starts a new segment. Compacting the beginning of the log
// frees the segments below the compaction point.
import { DecodeError, openRecord, type Index, type RecordHeader } from '@coppice/protocol'
import type { OpenFile } from '@coppice/runtime/server'
import { storeBytes } from '../store/checksums.ts'
import type { Manifest } from '../store/lmdb/manifest.ts'
import { lastGeneration, limitOf } from '../store/lmdb/manifest.ts'
import { damaged } from '../store/lmdb/store-metadata.ts'
import { LogWriter } from './log-writer.ts'
import { openSegments, wholeRecord, type LogMarks } from './open-segments.ts'
import type { SegmentFiles } from './segment-files.ts'
import type { Segment } from './segment.ts'

export interface SegmentLogPorts {
  /** Records that the segments up to `number` are prepared, and resolves when that is durable. */
  readonly prepared: (number: number) => Promise<void>
  /** Called at most once. Nothing is written afterwards. */
  readonly failed: (error: Error) => void
}

export interface LogRecord {
  readonly header: RecordHeader
  readonly record: Uint8Array
}

/** The part of a log that its readers use. */
export type ReadableLog = Pick<SegmentLog, 'path' | 'records'>

export class SegmentLog {
  readonly writer: LogWriter
  /** The store's path, for error messages. */
  readonly path: string
  readonly #files: SegmentFiles
  /** The segments in ascending order of their numbers. New records go to the last segment. */
  readonly #segments: Segment[]
  /** The segments after the last one that are prepared or being prepared, by number. */
  readonly #ready: Map<number, Promise<Segment>>
  #retiring: Promise<void> = Promise.resolve()

  private constructor(
    path: string,
    files: SegmentFiles,
    segments: Segment[],
    ready: Map<number, Promise<Segment>>,
    writer: LogWriter,
  ) {
    this.path = path
    this.#files = files
    this.#segments = segments
    this.#ready = ready
    this.writer = writer
  }

  /**
   * Opens the segments, verifies every record and finds the end of the log. Throws a StartupError that names the
   * corrupt part. `path` is the store's path, for error messages.
   */
  static async open(path: string, files: SegmentFiles, marks: LogMarks, ports: SegmentLogPorts): Promise<SegmentLog> {
    const ready = new Map<number, Promise<Segment>>()
    const next = async (number: number, isNeeded?: () => boolean): Promise<Segment> => {
      const known = ready.get(number)
      if (known !== undefined) return known
      const preparing = files.prepare(number, isNeeded)
      ready.set(number, preparing)
      const segment = await preparing
      await ports.prepared(number)
      return segment
    }
    const found = await openSegments(path, files, marks)
    const lastUsed = found.findLastIndex((s) => !s.empty)
    const segments = found.slice(0, Math.max(lastUsed, 0) + 1)
    for (const segment of found.slice(segments.length)) ready.set(segment.number, Promise.resolve(segment))
    const opened = (segment: Segment): void => {
      ready.delete(segment.number)
      segments.push(segment)
    }
    if (segments.length === 0) opened(await next(marks.prepared + 1))
    const retry = (write: () => Promise<void>): Promise<void> => files.space.retry(files.dir, write, () => true)
    const writer = new LogWriter(segments.at(-1)!, { ...files.ports, next, opened, retry, failed: ports.failed })
    for (const segment of segments) writer.commitIndex = Math.max(writer.commitIndex, segment.readCommitIndex())
    writer.goOnAt(lastGeneration(marks.manifest))
    return new SegmentLog(path, files, segments, ready, writer)
  }

  /** The files that hold records or are being written to. */
  get openFiles(): readonly OpenFile[] {
    return this.#segments
  }

  /** Returns the index after the last record that is still part of the log, or null if there is no such record. */
  end(m: Manifest): Index | null {
    let end: Index | null = null
    for (const segment of countedSegments(this.#segments, m)) end = Math.min(segment.end, limitOf(m, segment.number))
    return end
  }

  /**
   * Returns the first index of the oldest record that is still part of the log, or undefined if there is no such
   * record. That record contains the compaction point `m.below`, or is the first record above that point.
   */
  first(m: Manifest): Index | undefined {
    for (const { header } of this.records(m, m.below)) return header.firstIndex
    return undefined
  }

  /** Whether a live record begins at `index`. */
  isBoundary(m: Manifest, index: Index): boolean {
    for (const { header } of this.records(m, index)) return header.firstIndex === index
    return false
  }

  /**
   * Yields verified records in order, starting with the one that contains `from`. Throws on a hole or a corrupt record.
   */
  records(m: Manifest, from: Index): Generator<LogRecord, void, void> {
    return recordsOf(this.#segments, m, from)
  }

  /**
   * Verifies about `maxBytes` of records from `from` on, and returns the next index unless the log has ended. A start also
   * reads the obsolete records of a live segment, so they count. After damage, it rejects once the segment is closed to new records.
   */
  async verify(from: Index, maxBytes: number): Promise<Index | undefined> {
    const segments = this.#segments.filter(({ end }) => end > from)
    const first = Math.max(from, Math.min(...segments.map(({ firstIndex }) => firstIndex)))
    let next = Math.min(...segments.map(({ firstIndex }) => firstIndex).filter((index) => index > first))
    // After a truncation, several segments have records with the same indexes.
    for (const segment of segments.filter(({ firstIndex }) => firstIndex <= first)) {
      try {
        next = Math.min(next, verifyPart(segment, first, maxBytes))
      } catch (error) {
        // Later segments may be damaged too, and one snapshot replaces them all.
        const last = this.#segments.at(-1)!
        if (!last.empty) await this.writer.leave(last)
        throw new Error(`${segment.path}: ${(error as Error).message}`, { cause: error })
      }
    }
    return next === Infinity ? undefined : next
  }

  /** Gives truncated files their sizes again, and returns their paths. */
  restoreSizes(): Promise<string[]> {
    return this.#pathsWhere(({ file, capacity }) => {
      const isShort = file.stat().size < capacity
      // A write in flight may extend the file too, and must not be cut off.
      if (!isShort || this.writer.isWriting) return false
      file.writeSync([new Uint8Array(1)], capacity - 1)
      return true
    })
  }

  /** Writes damaged file headers again, and returns their paths. */
  restoreHeaders(): Promise<string[]> {
    return this.#pathsWhere((segment) => this.#files.restoreHeader(segment))
  }

  /** Visits the segments in use and the prepared ones. It does not wait for one that is still being prepared. */
  async #pathsWhere(visit: (segment: Segment) => boolean): Promise<string[]> {
    const ready = await Promise.all([...this.#ready.values()].map((preparing) => Promise.race([preparing, undefined])))
    const all = new Set([...this.#segments, ...ready.filter((segment) => segment !== undefined)])
    return [...all].filter(visit).map(({ path }) => path)
  }

  /** Reclaims the segments without live records. */
  retireDead(m: Manifest): Promise<void> {
    const dead = this.#segments.slice(0, -1).filter((s) => !isCounted(m, s))
    // Remove the segments from the list immediately, because another truncation may arrive while they are being
    // reclaimed.
    for (const segment of dead) this.#segments.splice(this.#segments.indexOf(segment), 1)
    const retired = this.#retiring.then(async () => {
      for (const segment of dead) await this.#files.retire(segment, dead.length)
    })
    this.#retiring = retired.catch(() => undefined)
    return retired
  }

  /** Waits for the write in flight and closes all files. Nothing is written afterwards. */
  async close(): Promise<void> {
    await this.writer.stop()
    await this.#retiring
    for (const segment of this.#segments) segment.close()
    // A segment that could not be prepared has no open file, and its error went to the caller that needed it.
    for (const preparing of this.#ready.values()) (await preparing.catch(() => undefined))?.close()
  }
}

function* countedSegments(segments: readonly Segment[], m: Manifest): Generator<Segment, void, void> {
  for (const segment of [...segments]) if (!segment.empty && isCounted(m, segment)) yield segment
}

/** See `SegmentLog.records`. */
export function* recordsOf(segments: readonly Segment[], m: Manifest, from: Index): Generator<LogRecord, void, void> {
  let next: Index | undefined
  for (const segment of countedSegments(segments, m)) {
    const end = Math.min(segment.end, limitOf(m, segment.number))
    if (end <= from) continue
    const place = segment.placeBefore(from)
    let walked = place.firstIndex
    if (next !== undefined && walked > next) throw damaged(segment.path, `log record ${next} is missing`)
    for (const { record } of segment.frames(place.at)) {
      if (walked >= end) break
      const header = check(segment.path, record, walked)
      walked += header.entries
      if (walked > end)
        throw damaged(segment.path, `log record ${header.firstIndex} extends past the truncation point ${end}`)
      if (walked <= from) continue
      yield { header, record }
    }
    // The records that the segment had when it was opened must still be there.
    if (walked < end) throw damaged(segment.path, `log record ${walked} is damaged`)
    next = walked
  }
}

/** Returns the index after the verified records, which is above `from`. Throws if one is damaged or cannot be read. */
function verifyPart(segment: Segment, from: Index, maxBytes: number): Index {
  const place = segment.placeBefore(from)
  let next = place.firstIndex
  for (const { at, record } of segment.frames(place.at)) {
    const header = wholeRecord(record)
    if (header?.firstIndex !== next) break
    next += header.entries
    if (next > from && at + record.length - place.at >= maxBytes) return next
  }
  if (next < segment.end) throw new Error(`log record ${next} is damaged`)
  return next
}

/** Verifies a record and returns its header. Throws an error that names the record if it is corrupt. */
function check(path: string, record: Uint8Array, expected: Index): RecordHeader {
  try {
    const header = openRecord(record, storeBytes.crc32)
    if (header.firstIndex !== expected)
      throw new DecodeError(`the record's header gives the wrong first index, ${header.firstIndex}`)
    if (header.entries < 1) throw new DecodeError('the record has no entries')
    return header
  } catch (error) {
    if (error instanceof DecodeError) throw damaged(path, `log record ${expected} is damaged (${error.message})`)
    throw error
  }
}

/**
 * Whether the segment may contain a record that is still part of the log. An empty segment counts too, because records
 * may still be written to it.
 */
function isCounted(m: Manifest, segment: Segment): boolean {
  if (segment.number < m.stretches[0]!.generation) return false
  return segment.empty || (segment.end > m.below && segment.firstIndex < limitOf(m, segment.number))
}
