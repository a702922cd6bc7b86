// The store's metadata as it will be once all queued writes are done. It turns the writes of an effect into lmdb puts,
// in order, and asserts the core's contract: truncations at record boundaries, and snapshots with all their chunks.
import { assert, CHUNK_BYTES, unreachable, type Index } from '@coppice/protocol'
import type { DiskWrite, ReplicaMeta, SnapshotHeader, UnfinishedSnapshot } from '../../../core/stored.ts'
import { isPacked } from '../../../core/journal/values/packing.ts'
import { SpareBytes } from '../../../core/storage/snapshot/spare-bytes.ts'
import type { SegmentLog } from '../../log/segment-log.ts'
import {
  beginCopy,
  beginSnapshot,
  commitSnapshot,
  cutPrefix,
  cutSuffix,
  dropSnapshot,
  type Manifest,
} from './manifest.ts'
import { SEAL_BYTES, withChecksum } from './checksummed-bytes.ts'
import { needMark, putJournalMark, putMark, readEntry, readJournalMark, readManifest } from './store-metadata.ts'
import { STORE_KIND, SWITCHED_STORE_FORMAT, VALUES_STORE_FORMAT, type LogMark } from './store-metadata.ts'
import { pieceOf, type ChunkKey, type StoreTables } from './store-tables.ts'

/** The part of the store's metadata that readers need. */
export interface StoreView {
  readonly meta: ReplicaMeta
  readonly manifest: Manifest
  /** The journal's mark of the committed snapshot. It is stored apart, because the manifest is rewritten often. */
  readonly journal: Uint8Array | undefined
  readonly summaries: Uint8Array | undefined
}

export function readView(t: StoreTables): StoreView {
  const meta = needMark(t, 'meta')
  const manifest = readManifest(t)
  const id = manifest.snapshot?.header.snapshotId
  return { meta, manifest, journal: readJournalMark(t, 'journal', id), summaries: readJournalMark(t, 'summaries', id) }
}

/** Returns the header of the committed snapshot, as the core wrote it. */
export function headerOf({ manifest, journal, summaries }: StoreView): SnapshotHeader | undefined {
  return manifest.snapshot === null
    ? undefined
    : { ...manifest.snapshot.header, ...(journal && { journal }), ...(summaries && { summaries }) }
}

/** Returns the view as if a complete snapshot had been committed. */
export function viewWith({ meta, manifest }: StoreView, { journal, summaries, ...header }: SnapshotHeader): StoreView {
  const slot = manifest.unfinished.find(({ snapshotId }) => snapshotId === header.snapshotId)?.slot
  if (slot === undefined) throw new Error(`the snapshot ${header.snapshotId} has been discarded; try again`)
  return { meta, manifest: { ...manifest, snapshot: { slot, header } }, journal, summaries }
}

/** Returns about the size that the committed snapshot has in lmdb. */
export function storedBytesOf({ manifest }: StoreView): number {
  const { totalBytes = 0, values } = manifest.snapshot?.header ?? {}
  return Math.max(0, totalBytes - (values?.bytes ?? 0))
}

export class StoreImage implements StoreView {
  readonly #tables: StoreTables
  meta: ReplicaMeta
  manifest: Manifest
  journal: Uint8Array | undefined
  summaries: Uint8Array | undefined
  log: LogMark
  format: number
  /** The size of the chunks that have been written since a snapshot was last committed or dropped. */
  unfinishedBytes = 0
  /**
   * The numbers of the chunks that have been written so far for each unfinished snapshot, keyed by the snapshot's slot
   * (its key prefix in lmdb).
   */
  readonly #piecesBySlot = new Map<number, Set<number>>()
  readonly #memory = new SpareBytes(CHUNK_BYTES)

  constructor(tables: StoreTables) {
    this.#tables = tables
    const view = readView(tables)
    this.meta = view.meta
    this.manifest = view.manifest
    this.journal = view.journal
    this.summaries = view.summaries
    this.format = needMark(tables, 'format').format
    this.log = needMark(tables, 'log')
    for (const { slot } of this.manifest.unfinished) {
      for (const key of tables.chunks.keys({ start: [slot, 0], end: [slot + 1, 0] }))
        this.#piecesOf(slot).add(pieceOf(key))
    }
  }

  /**
   * Stores all `writes` except log records, and the log metadata in `known`. Must be called inside a commit. Everything
   * is validated before the first put, so a rejected call stores nothing. Returns buffers that lmdb reads until the
   * commit is durable; pass them to `giveBack` afterwards.
   */
  put(writes: readonly DiskWrite[], segments: SegmentLog, known: Partial<LogMark>): readonly Uint8Array[] {
    const before = this.view()
    const pieces: [ChunkKey, Uint8Array][] = []
    for (const write of writes) this.#plan(write, segments, pieces)
    const end = segments.end(this.manifest)
    const lent = pieces.map(([key, bytes]) => {
      // Packed chunks are small, and many are written together.
      const sealed = withChecksum(bytes, isPacked(bytes) ? undefined : this.#memory.take(SEAL_BYTES + bytes.length))
      this.#tables.chunks.put(key, sealed)
      return sealed
    })
    if (this.meta !== before.meta) putMark(this.#tables, 'meta', this.meta)
    if (this.meta.version !== undefined) this.#raiseFormat(SWITCHED_STORE_FORMAT)
    if (this.manifest.snapshot?.header.values !== undefined || pieces.some(([, bytes]) => isPacked(bytes)))
      this.#raiseFormat(VALUES_STORE_FORMAT)
    if (this.manifest !== before.manifest) putMark(this.#tables, 'manifest', this.manifest)
    for (const name of ['journal', 'summaries'] as const) {
      const bytes = this[name]
      if (bytes !== undefined && bytes !== before[name])
        putJournalMark(this.#tables, name, this.manifest.snapshot!.header.snapshotId, bytes)
    }
    this.putLog({ ...known, end })
    return lent
  }

  /** The newest snapshot that was being fetched, or undefined if there is none. */
  get unfinished(): UnfinishedSnapshot | undefined {
    const newest = this.manifest.unfinished.findLast(({ origin }) => origin !== undefined)
    if (newest?.origin === undefined) return undefined
    const { snapshotId, origin, slot } = newest
    return { snapshotId, origin, have: [...this.#piecesOf(slot)] }
  }

  /** Yields the intact chunks of `unfinished`. All writes must be durable. */
  *unfinishedChunks(): Generator<Uint8Array> {
    const slot = this.manifest.unfinished.findLast(({ origin }) => origin !== undefined)?.slot
    if (slot === undefined) return
    for (const key of this.#tables.chunks.keys({ start: [slot, 0], end: [slot + 1, 0] })) {
      const chunk = readEntry(this.#tables.chunks, key)
      if (chunk instanceof Uint8Array) yield chunk
    }
  }

  giveBack(lent: readonly Uint8Array[]): void {
    for (const bytes of lent) this.#memory.giveBack(bytes)
  }

  /** Stores the log metadata in `known`. Must be called inside a commit. */
  putLog(known: Partial<LogMark>): void {
    const before = this.log
    const log = { ...before, ...known }
    if (log.end === before.end && log.mixed === before.mixed && log.prepared === before.prepared) return
    this.log = log
    putMark(this.#tables, 'log', log)
  }

  /** Replaces all stored metadata with the copy in memory. Must be called inside a commit. */
  putAgain(): void {
    const tables = this.#tables
    putMark(tables, 'format', { kind: STORE_KIND, format: this.format })
    putMark(tables, 'meta', this.meta)
    putMark(tables, 'manifest', this.manifest)
    putMark(tables, 'log', this.log)
    for (const name of ['journal', 'summaries'] as const) {
      const bytes = this[name]
      if (bytes === undefined) tables.marks.remove(name)
      else putJournalMark(tables, name, this.manifest.snapshot!.header.snapshotId, bytes)
    }
  }

  view(): StoreView {
    return { meta: this.meta, manifest: this.manifest, journal: this.journal, summaries: this.summaries }
  }

  #raiseFormat(format: number): void {
    if (format > this.format) putMark(this.#tables, 'format', { kind: STORE_KIND, format: (this.format = format) })
  }

  #plan(write: DiskWrite, segments: SegmentLog, pieces: [ChunkKey, Uint8Array][]): void {
    switch (write.kind) {
      case 'record':
        return
      case 'meta':
        this.meta = write.meta
        return
      case 'cutSuffix':
        return this.#cutSuffix(write.from, segments)
      case 'cutPrefix':
        this.manifest = cutPrefix(this.manifest, Math.min(write.below, segments.end(this.manifest) ?? 0))
        return
      case 'snapshotBegin':
        this.manifest = beginCopy(this.manifest, write.snapshotId, write.origin, write.resumes)
        return
      case 'snapshotChunk':
        return this.#planChunk(write.snapshotId, write.chunk, write.bytes, pieces)
      case 'snapshotCommit':
        return this.#commitSnapshot(write.header)
      case 'snapshotDrop':
        this.manifest = dropSnapshot(this.manifest, write.snapshotId)
        this.unfinishedBytes = 0
        return
      default:
        return unreachable(write)
    }
  }

  #cutSuffix(from: Index, segments: SegmentLog): void {
    const end = segments.end(this.manifest)
    // Skip the truncation only if the log is not empty and ends at or before `from`. An empty log still needs the
    // truncation, because its segments may hold obsolete records where the next record would go.
    if (end !== null && from >= end) return
    const first = segments.first(this.manifest)
    const whole = first === undefined || from <= first
    assert(
      whole || segments.isBoundary(this.manifest, from),
      `the log is cut at ${from}, which is the first index of a record`,
    )
    this.manifest = cutSuffix(this.manifest, whole ? 0 : from, segments.writer.numberAfterCut)
  }

  #planChunk(snapshotId: string, chunk: number, bytes: Uint8Array, pieces: [ChunkKey, Uint8Array][]): void {
    const { manifest, slot } = beginSnapshot(this.manifest, snapshotId)
    this.manifest = manifest
    pieces.push([[slot, chunk], bytes])
    this.#piecesOf(slot).add(chunk)
    this.unfinishedBytes += bytes.length
  }

  #commitSnapshot({ journal, summaries, ...header }: SnapshotHeader): void {
    this.journal = journal
    this.summaries = summaries
    this.manifest = commitSnapshot(this.manifest, header)
    const pieces = this.#piecesOf(this.manifest.snapshot!.slot)
    for (let chunk = 0; chunk < header.chunks; chunk++) {
      assert(pieces.has(chunk), `snapshot ${header.snapshotId} has piece ${chunk} of ${header.chunks}`)
    }
    this.#piecesBySlot.clear()
    this.unfinishedBytes = 0
  }

  #piecesOf(slot: number): Set<number> {
    return this.#piecesBySlot.getOrInsertComputed(slot, () => new Set())
  }
}
