// What one replica store has made durable, as the oracle observes it. A write that breaks the contract of io.ts is
// reported as a violation of the invariant `disk`.
import { assert, InvariantError } from '@coppice/protocol'
import type { Index } from '@coppice/protocol'
import { formatMeta } from '@coppice/replica'
import type { DiskWrite, ReplicaMeta, SnapshotHeader } from '@coppice/replica'
import { Violation } from '../kernel/violation.ts'
import { JournalContent, type JournalExtent } from './journal-content.ts'
import { StoreContent, type StoredRecord } from './store-content.ts'

export interface StoreImage {
  readonly meta: ReplicaMeta
  readonly records: readonly StoredRecord[]
  readonly commitIndex: Index
  readonly setAside: readonly StoredRecord[]
  readonly snapshot: SnapshotHeader | undefined
  readonly chunks: readonly (readonly [string, Uint8Array[]])[]
  readonly journals: readonly (readonly [number, JournalExtent[]])[]
  readonly values: { readonly extents: readonly JournalExtent[]; readonly end: number; readonly keptEnd: number }
}

/** Called after each durable write, for the oracle. */
export type StoreObserver = (store: ReplicaStore, write: DiskWrite) => void

export class ReplicaStore extends StoreContent {
  /**
   * True if the host's disk is lost permanently. The oracle then no longer expects this store to hold the entries that
   * it acknowledged.
   */
  destroyed = false
  /** The highest end index that the log has ever had. */
  highestEnd: Index = 1
  /** The records that were saved before a truncation (M10). */
  setAside: readonly StoredRecord[] = []
  journal = new JournalContent()
  readonly #observe: StoreObserver

  constructor(id: string, group: string, storeId: string, observe: StoreObserver) {
    super(formatMeta({ id, group, storeId }))
    this.#observe = observe
  }

  /** Returns a copy of the content, like an image of the disk. */
  save(): StoreImage {
    const chunks = [...this.chunksBySnapshot].map(([id, list]) => [id, list.slice()] as const)
    const journals = [...this.journal.extentsById].map(([id, extents]) => [id, copyOf(extents)] as const)
    return {
      meta: this.meta,
      records: this.records.slice(),
      commitIndex: this.commitIndex,
      setAside: this.setAside,
      snapshot: this.snapshot,
      chunks,
      journals,
      values: {
        extents: copyOf(this.journal.values.extents),
        end: this.journal.values.end,
        keptEnd: this.journal.values.keptEnd,
      },
    }
  }

  /**
   * Resets the disk to an earlier image. The oracle then no longer expects this store to hold the entries that it
   * acknowledged.
   */
  restore(image: StoreImage): void {
    this.meta = image.meta
    this.records = image.records.slice()
    this.commitIndex = image.commitIndex
    this.setAside = image.setAside
    this.snapshot = image.snapshot
    this.chunksBySnapshot.clear()
    for (const [id, list] of image.chunks) this.chunksBySnapshot.set(id, list.slice())
    this.journal.extentsById.clear()
    for (const [id, extents] of image.journals) this.journal.extentsById.set(id, copyOf(extents))
    Object.assign(this.journal.values, { ...image.values, extents: copyOf(image.values.extents) })
    this.destroyed = true
  }

  /** Returns a copy whose chunks are as they are stored. */
  copyStored(): StoreContent {
    return super.copy()
  }

  /** The copy has no value files, so its chunks hold their values. */
  override copy(): StoreContent {
    const copy = super.copy()
    for (const [id, chunks] of copy.chunksBySnapshot)
      copy.chunksBySnapshot.set(
        id,
        chunks.map((chunk) => chunk && this.journal.withValues(chunk)),
      )
    return copy
  }

  override apply(write: DiskWrite): void {
    try {
      if (write.kind === 'cutPrefix') assert(write.below <= this.end, 'only durable records are compacted')
      if (write.kind === 'cutSuffix' && write.setAsideFrom !== undefined)
        this.setAside = [...this.setAside, ...this.records.slice(this.positionOf(write.setAsideFrom))]
      super.apply(write)
      // A real store removes values later, and fewer.
      if (write.kind === 'snapshotCommit')
        this.journal.reclaim(write.header, this.chunksBySnapshot.get(write.header.snapshotId) ?? [])
    } catch (error) {
      if (!(error instanceof InvariantError)) throw error
      throw new Violation('disk', `${this.meta.id}: invariant violated: ${error.message}`)
    }
    this.highestEnd = Math.max(this.highestEnd, this.end, this.emptyEnd)
    this.#observe(this, write)
  }
}

function copyOf(extents: readonly JournalExtent[]): JournalExtent[] {
  return extents.map((extent) => ({ ...extent, bytes: extent.bytes.slice() }))
}
