// The manifest determines which records and snapshot chunks are live. Truncating a log or dropping a snapshot changes
// only the manifest, however much data is dropped. The manifest is small, and is written in the same transaction as the
// rest of the write effect. Dead data is removed later, a little at a time.
//
// A log is a sequence of stretches, which are contiguous ranges of records. Truncating the end of the log ends the last
// stretch and starts another in a new segment. Records that are written afterwards therefore never mix with the
// truncated records that have the same indexes.
import { assert, type Index } from '@coppice/protocol'
import type { SnapshotHeader, SnapshotOrigin } from '../../../core/stored.ts'

/**
 * A stretch: a contiguous range of the log, from index `from` up to the next stretch's `from`. Its records are in the
 * segments that are numbered `generation` or higher.
 */
export interface Stretch {
  readonly generation: number
  readonly from: Index
}

export interface Manifest {
  /**
   * The contiguous ranges that make up the log, in ascending order of both `from` and `generation`. The list is never
   * empty.
   */
  readonly stretches: readonly Stretch[]
  /** The compaction point. Records that lie wholly below this index are no longer part of the log. */
  readonly below: Index
  readonly snapshot: { readonly slot: number; readonly header: SnapshotHeader } | null
  /**
   * Snapshots that are still being written. Those fetched from another replica, which have an `origin`, survive a
   * restart.
   */
  readonly unfinished: readonly {
    readonly snapshotId: string
    readonly slot: number
    readonly origin?: SnapshotOrigin
  }[]
  /**
   * The next slot number. A slot is the key prefix under which one snapshot's chunks are stored. Slot numbers are never
   * reused.
   */
  readonly nextNumber: number
}

export const FRESH_MANIFEST: Manifest = {
  stretches: [{ generation: 1, from: 0 }],
  below: 0,
  snapshot: null,
  unfinished: [],
  nextNumber: 2,
}

/**
 * Returns the index at which stretch `i` (a contiguous range of the log) ends. The last stretch has no limit, because
 * it receives new records.
 */
function endOf(m: Manifest, i: number): Index {
  return m.stretches[i + 1]?.from ?? Number.MAX_SAFE_INTEGER
}

/** Returns the lowest segment number to which new records may be written. */
export function lastGeneration(m: Manifest): number {
  return m.stretches[m.stretches.length - 1]!.generation
}

/**
 * Returns the index at which a truncation has cut off the records of segment `number`. Records at or above that index
 * in this segment are no longer part of the log.
 */
export function limitOf(m: Manifest, number: number): Index {
  let i = m.stretches.length - 1
  while (i > 0 && m.stretches[i]!.generation > number) i--
  return endOf(m, i)
}

/**
 * Returns the manifest after the log has been truncated at `from`. `generation` is the number of the segment that will
 * receive the next record.
 */
export function cutSuffix(m: Manifest, from: Index, generation: number): Manifest {
  const kept = m.stretches.filter((s) => s.from < from && s.generation < generation)
  return { ...m, stretches: [...kept, { generation, from }], below: Math.min(m.below, from) }
}

export function cutPrefix(m: Manifest, below: Index): Manifest {
  if (below <= m.below) return m
  return { ...m, stretches: m.stretches.filter((_, i) => endOf(m, i) > below), below }
}

/**
 * Returns the slot (the key prefix for the chunks) of an unfinished snapshot, and allocates a slot if the snapshot is
 * new.
 */
export function beginSnapshot(m: Manifest, snapshotId: string): { manifest: Manifest; slot: number } {
  const known = m.unfinished.find((u) => u.snapshotId === snapshotId)
  if (known !== undefined) return { manifest: m, slot: known.slot }
  const slot = m.nextNumber
  return { manifest: { ...m, unfinished: [...m.unfinished, { snapshotId, slot }], nextNumber: slot + 1 }, slot }
}

/**
 * Registers a snapshot that is being fetched under the name `snapshotId`. If an interrupted transfer is being
 * continued, `resumes` is the snapshot's previous name.
 */
export function beginCopy(
  m: Manifest,
  snapshotId: string,
  origin: SnapshotOrigin,
  resumes: string | undefined,
): Manifest {
  const { manifest, slot } = beginSnapshot(m, resumes ?? snapshotId)
  const unfinished = manifest.unfinished.map((u) => (u.slot === slot ? { snapshotId, slot, origin } : u))
  return { ...manifest, unfinished }
}

/** Makes this snapshot the one that recovery uses. All other snapshots, finished or not, are dropped. */
export function commitSnapshot(m: Manifest, header: SnapshotHeader): Manifest {
  const { manifest, slot } = beginSnapshot(m, header.snapshotId)
  return { ...manifest, snapshot: { slot, header }, unfinished: [] }
}

export function dropSnapshot(m: Manifest, snapshotId: string): Manifest {
  if (!m.unfinished.some((u) => u.snapshotId === snapshotId)) return m
  return { ...m, unfinished: m.unfinished.filter((u) => u.snapshotId !== snapshotId) }
}

/** Validates a manifest that was read back, and throws if this code could not have written it. */
export function checkManifest(m: Manifest): void {
  assert(Array.isArray(m.stretches) && m.stretches.length > 0, 'a manifest has a stretch')
  for (const [i, s] of m.stretches.entries()) {
    const before = m.stretches[i - 1]
    assert(before === undefined || (before.from < s.from && before.generation < s.generation), 'stretches ascend')
  }
  for (const { slot } of m.unfinished) assert(slot < m.nextNumber, 'a slot is below the next number')
  assert(m.snapshot === null || m.snapshot.slot < m.nextNumber, 'a slot is below the next number')
}
