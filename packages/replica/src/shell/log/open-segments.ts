// Opens the log's segment files and finds the end of the log (PROTOCOL 7). An incomplete (torn) write at the end is
// erased, because it was never acknowledged. Corruption in the middle of the log causes an error that names the corrupt
// record.
import { DecodeError, openRecord, type Index, type RecordHeader } from '@coppice/protocol'
import { storeBytes } from '../store/checksums.ts'
import { lastGeneration, limitOf, type Manifest } from '../store/lmdb/manifest.ts'
import { damaged, type LogMark } from '../store/lmdb/store-metadata.ts'
import { holdsRecords, type SegmentDirectory, type SegmentFiles } from './segment-files.ts'
import type { Segment } from './segment.ts'

/** The metadata about the log in lmdb. */
export interface LogMarks extends LogMark {
  readonly manifest: Manifest
}

/**
 * Returns every segment that may hold part of the current log, in ascending order, after verifying the records. Throws
 * a StartupError that names any corrupt part. It changes nothing.
 */
export async function readSegments(path: string, files: SegmentDirectory, marks: LogMarks): Promise<Segment[]> {
  const first = marks.manifest.stretches[0]!.generation
  const segments: Segment[] = []
  try {
    for (const number of files.numbers()) {
      // When the previous process exited, this segment was either obsolete but not yet removed, or not yet fully
      // prepared.
      if (number < first || number > marks.prepared) {
        // A segment beyond `prepared` must be empty, because nothing is written to a segment before the metadata
        // records it as prepared.
        if (number > marks.prepared && holdsRecords(files.ports.fs, files.pathOf(number), number))
          throw damaged(path, `the file is out of date: the write-ahead log continues in ${files.pathOf(number)}`)
        continue
      }
      const segment = await files.open(number)
      segments.push(segment)
      findEnd(segment, marks.mixed)
      await files.ports.nextTurn()
    }
    checkAllThere(files, segments, marks)
    checkWhole(path, segments, marks)
    return segments
  } catch (error) {
    for (const segment of segments) segment.close()
    throw error
  }
}

/** Like `readSegments`, but then prepares the files for writing. A rejected store stays as it was found. */
export async function openSegments(path: string, files: SegmentFiles, marks: LogMarks): Promise<Segment[]> {
  const segments = await readSegments(path, files, marks)
  try {
    await files.prepareDirectory()
    for (const number of files.numbers())
      if (!segments.some((each) => each.number === number)) await files.remove(number)
    for (const segment of segments) segment.cutTorn()
    segments.findLast((segment) => !segment.empty)?.writeLastAgain()
    return segments
  } catch (error) {
    for (const segment of segments) segment.close()
    throw error
  }
}

/**
 * Scans a segment's frames (records with their headers) up to the first invalid frame. Throws if that frame is
 * corruption rather than the end of the log.
 */
function findEnd(segment: Segment, mixed: number): void {
  for (const { at, group, marks, record } of segment.frames(undefined, segment.capacity)) {
    const header = wholeRecord(record)
    // Stop at a record that is incomplete or corrupt. Also stop at a record that was written together with metadata
    // that never became durable, because the whole write then counts as lost.
    if (header === undefined || marks > mixed) break
    if (!segment.empty && header.firstIndex !== segment.end)
      throw damaged(segment.path, `log record ${segment.end} is missing (the next one is ${header.firstIndex})`)
    segment.added(at, header.firstIndex, header.entries, record.length)
    segment.lastWriteAt = group
  }
  for (const head of segment.headsBehind(segment.at)) {
    segment.tornTo = head.end
    // Look for a later frame whose write began after the invalid frame was already durable. Such a frame proves that
    // the invalid frame is corrupt, and not just an incomplete last write.
    if (head.group <= segment.at || head.marks > mixed) continue
    const which = segment.empty ? 'its first log record' : `log record ${segment.end}`
    throw damaged(segment.path, `${which} is damaged, and it is not the last record`)
  }
}

export function wholeRecord(record: Uint8Array): RecordHeader | undefined {
  try {
    const header = openRecord(record, storeBytes.crc32)
    return header.entries > 0 ? header : undefined
  } catch (error) {
    if (error instanceof DecodeError) return undefined
    throw error
  }
}

/**
 * Checks that no segment file is missing. Among the segments that were started after the last truncation of the log's
 * end, compaction removes only those that lie wholly below the compaction point. All later segments must therefore be
 * present. A missing segment from before that truncation is detected by `checkWhole`, as a gap or as a log that ends
 * too early.
 */
function checkAllThere(files: SegmentDirectory, segments: readonly Segment[], { manifest, prepared }: LogMarks): void {
  const { below, stretches } = manifest
  const last = lastGeneration(manifest)
  // The number of the next expected segment, or Infinity if earlier ones may have been reclaimed.
  let expected = below === 0 || stretches.length > 1 ? last : Infinity
  for (const { number, empty, end } of segments) {
    if (number < last) continue
    if (number > expected) throw damaged(files.pathOf(expected), 'the file is missing')
    if (expected < Infinity || (!empty && end > below)) expected = number + 1
  }
  if (prepared >= stretches[0]!.generation && segments.at(-1)?.number !== prepared)
    throw damaged(files.pathOf(prepared), 'the file is missing')
}

/** Checks that all live records are present and contiguous, up to the end that the metadata records. */
function checkWhole(path: string, segments: readonly Segment[], { manifest, end }: LogMarks): void {
  let next: Index | undefined
  const broken = (): Error => damaged(path, `log record ${next} is damaged or missing`)
  for (const segment of segments) {
    const limit = limitOf(manifest, segment.number)
    if (segment.empty || segment.end <= manifest.below || segment.firstIndex >= limit) continue
    if (next !== undefined && segment.firstIndex !== next) throw broken()
    next = Math.min(segment.end, limit)
  }
  if (end === null) return
  if (next === undefined) throw damaged(path, `all log records are missing (the log ended at ${end})`)
  if (next < end) throw damaged(path, `log record ${next} is damaged or missing (the log was written up to ${end})`)
}
