// Writes one snapshot (PROTOCOL 5, 7): the state at one index, piece by piece, while entries continue to be applied.
import type { Index, Millis } from '@coppice/protocol'
import type { DiskWrite, SnapshotHeader } from '../../stored.ts'
import { encodeSummaries } from '../../journal/summary.ts'
import { isPacked } from '../../journal/values/packing.ts'
import type { Services } from '../../services/services.ts'
import { lineageBelow } from '../../storage/log/lineage.ts'
import { StateImage } from '../../storage/snapshot/state-image.ts'
import { SNAPSHOT } from '../../tuning.ts'
import type { CapturePace } from './capture-pace.ts'

export type WriterNeeds = Pick<
  Services,
  'bytes' | 'disk' | 'log' | 'random' | 'recovered' | 'role' | 'space' | 'state' | 'versions'
>

interface Listener {
  /** A part of the snapshot has become durable, so that `header` may exist now. */
  onProgress(): void
  /** The snapshot cannot be completed. */
  onFailed(reason: string): void
}

export const NO_VALUES = { storedBytes: 0, releasedBytes: 0 }

export class SnapshotWriter {
  readonly index: Index
  /** The log's `bytesWritten`, the totals and the end of the values, and `JobValues.uses`, all at `index`. */
  readonly logBytes: number
  readonly valueTotals: typeof NO_VALUES
  readonly valuesEnd: number
  readonly valueUses: number
  writtenBytes = 0
  readonly #s: WriterNeeds
  readonly #pace: CapturePace
  readonly #image: StateImage
  readonly #identity: Pick<SnapshotHeader, 'snapshotId' | 'lineage' | 'digest'>
  /** Undefined once the snapshot is discarded. */
  #listener: Listener | undefined
  /** The marks at `index`. Undefined until all that they name is durable. */
  #marks: Pick<SnapshotHeader, 'journal' | 'summaries' | 'values'> | undefined
  #isCaptured = false
  #chunks = 0
  /** The chunks that wait to be written together, and their weight in whole pieces. */
  #gathered: Extract<DiskWrite, { kind: 'snapshotChunk' }>[] = []
  #weight = 0
  #chunksInFlight = 0

  /** Begins a snapshot at the end of the log, which must be the end of a record. */
  constructor(s: WriterNeeds, pace: CapturePace, listener: Listener) {
    const { log, role } = s
    const { changes: journal, journalIo } = s.recovered
    this.#s = s
    this.#pace = pace
    this.#listener = listener
    this.index = log.nextIndex
    const snapshotId = `s${role.meta.epoch}.${this.index}.${Math.floor(s.random() * 2 ** 32).toString(36)}`
    this.#image = new StateImage(s.state, this.index, log.elapsedMs, s.bytes)
    // This is the version at `index`, because creating the image has applied all pending entries.
    this.#identity = { snapshotId, lineage: lineageBelow(role.meta.lineage, this.index), digest: s.versions.current }
    if (journal.id === undefined) this.#marks = {}
    else
      journalIo.mark(log.elapsedMs, (marks) => {
        if (marks === undefined) return this.#listener?.onFailed('a value of its newest changes is damaged')
        this.#marks = { ...marks, summaries }
        this.#listener?.onProgress()
      })
    const summaries = encodeSummaries(journal.blocks)
    this.logBytes = log.bytesWritten
    this.valueTotals = journal.values?.totals ?? NO_VALUES
    this.valuesEnd = journal.values?.writer.end ?? 0
    this.valueUses = journal.values?.job.uses ?? 0
  }

  /** Undefined until the snapshot is complete on disk. */
  get header(): SnapshotHeader | undefined {
    if (!this.#isCaptured || this.#chunksInFlight > 0 || this.#marks === undefined) return undefined
    const { totalBytes } = this.#image
    return { ...this.#identity, index: this.index, chunks: this.#chunks, totalBytes, ...this.#marks }
  }

  /** When the next piece is due, unless the log grows faster. */
  get pieceDueAt(): Millis {
    return this.#pace.dueAt(this.writtenBytes, this.#s.log.bytesWritten - this.logBytes)
  }

  /** Whether a piece remains, and the disk has kept up. */
  mayCapture(isUrgent: boolean): boolean {
    if (this.#isCaptured) return false
    return this.#chunksInFlight === 0 || this.#weight < this.#speed(isUrgent) * SNAPSHOT.chunksPerWrite - 1
  }

  /** Captures the pieces of one turn. */
  capture(isUrgent: boolean): void {
    let pieces = this.#speed(isUrgent)
    do pieces -= this.#capturePiece(isUrgent)
    while (pieces > 0 && this.mayCapture(isUrgent))
  }

  discard(): void {
    this.#listener = undefined
    this.#image.release()
    this.#s.disk.write([{ kind: 'snapshotDrop', snapshotId: this.#identity.snapshotId }], -1)
  }

  /** Returns the number of pieces to capture in one turn. A busy driver offers too few turns for one piece each. */
  #speed(isUrgent: boolean): number {
    // Larger writes need more memory.
    if (this.#s.space.historyGrowthBytes === 0) return 1
    const isBehind = this.#pace.isBehind(this.writtenBytes, this.#s.log.bytesWritten - this.logBytes)
    return isBehind || isUrgent ? SNAPSHOT.hurryFactor : 1
  }

  /** Returns the weight of the piece. */
  #capturePiece(isUrgent: boolean): number {
    const bytes = this.#image.next()
    if (bytes === undefined) {
      this.#isCaptured = true
      this.#writeGathered()
      this.#listener?.onProgress()
      return 1
    }
    const weight = isPacked(bytes) ? Math.max(SNAPSHOT.minPieceWeight, bytes.length / SNAPSHOT.pieceBytes) : 1
    this.#weight += weight
    this.writtenBytes += bytes.length
    this.#gathered.push({ kind: 'snapshotChunk', snapshotId: this.#identity.snapshotId, chunk: this.#chunks++, bytes })
    if (this.#weight >= this.#speed(isUrgent) * SNAPSHOT.chunksPerWrite) this.#writeGathered()
    return weight
  }

  #writeGathered(): void {
    const chunks = this.#gathered
    if (chunks.length === 0) return
    this.#gathered = []
    this.#weight = 0
    this.#chunksInFlight += chunks.length
    this.#s.disk.write(chunks, -1, () => {
      this.#chunksInFlight -= chunks.length
      for (const { bytes } of chunks) this.#image.giveBack(bytes)
      this.#listener?.onProgress()
    })
  }
}
