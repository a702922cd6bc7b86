// The manifest determines which records and snapshot chunks are live. Truncating a log or dropping a snapshot changes
// only the manifest, however much data is dropped. The manifest is small, and is written in the same transaction as the
// rest of the write effect. Dead data is removed later, a little at a time.
//
// A log is a sequence of stretches, which are contiguous ranges of records. Truncating the end of the log ends the last
// stretch and starts another in a new segment. Records that are written afterwards therefore never mix with the
// truncated records that have the same indexes.
import { assert, type Index } from '@coppice/protocol'
import type { SnapshotHeader, SnapshotOrigin } from '../core/io.js'

/**
 * Records from `from` up to the next stretch's `from`, in the segments from number `generation` on.
 */
export interface Stretch {
  readonly generation: number
  readonly from: Index
}

export interface Manifest {
  /** Ascending by `from` and by generation; never empty. */
  readonly stretches: readonly Stretch[]
  /** Records that lie wholly below this index are dead. */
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
  /** The number for the next slot. Numbers are never reused. */
  readonly nextNumber: number
}

export const FRESH_MANIFEST: Manifest = {
  stretches: [{ generation: 1, from: 0 }],
  below: 0,
  snapshot: null,
  unfinished: [],
  nextNumber: 2,
}

/** Exclusive end of stretch `i`; infinite for the last one, which takes new records. */
function endOf(m: Manifest, i: number): Index {
  return m.stretches[i + 1]?.from ?? Number.MAX_SAFE_INTEGER
}

/** New records go to segments from this number on. */
export function lastGeneration(m: Manifest): number {
  return m.stretches[m.stretches.length - 1]!.generation
}

/** The exclusive end of the live records in segment `number`, which is where the next stretch begins. */
export function limitOf(m: Manifest, number: number): Index {
  let i = m.stretches.length - 1
  while (i > 0 && m.stretches[i]!.generation > number) i--
  return endOf(m, i)
}

/** `generation` is the number of the segment that the next record starts. */
export function cutSuffix(m: Manifest, from: Index, generation: number): Manifest {
  const kept = m.stretches.filter((s) => s.from < from && s.generation < generation)
  return { ...m, stretches: [...kept, { generation, from }], below: Math.min(m.below, from) }
}

export function cutPrefix(m: Manifest, below: Index): Manifest {
  if (below <= m.below) return m
  return { ...m, stretches: m.stretches.filter((_, i) => endOf(m, i) > below), below }
}

/** Returns the slot of an unfinished snapshot, and allocates one if the snapshot is new. */
export function beginSnapshot(m: Manifest, snapshotId: string): { manifest: Manifest; slot: number } {
  const known = m.unfinished.find((u) => u.snapshotId === snapshotId)
  if (known !== undefined) return { manifest: m, slot: known.slot }
  const slot = m.nextNumber
  return { manifest: { ...m, unfinished: [...m.unfinished, { snapshotId, slot }], nextNumber: slot + 1 }, slot }
}

/** Registers a snapshot that is being fetched under this name. `resumes` is its previous name, if any. */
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

/** All other snapshots, finished or not, are dropped. */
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
