// The store of a replica, kept in memory. The store survives a simulated crash of the replica. Writes become durable at
// the end of the event loop turn, as short writes do on a real disk.
import { assert, CHUNK_BYTES, InvariantError, type Index } from '@coppice/protocol'
import { nextTurn } from '@coppice/runtime'
import { afterSending } from '@coppice/runtime/server'
import type { DiskWrite, ReplicaMeta, StoreContent, UnfinishedSnapshot } from '@coppice/replica'
import type { HeldStore, LogSlice, RecoverySink, ReplicaStorage, SnapshotPiece } from '@coppice/replica/server'

/** Recovery yields to the event loop after this many bytes. */
const SLICE_BYTES = 16 * CHUNK_BYTES

interface Queued {
  readonly token: number
  readonly writes: readonly DiskWrite[]
}

export class MemoryStore implements ReplicaStorage {
  readonly path: string
  onWritten: (token: number) => void = () => undefined
  onFailed: (reason: string) => void = () => undefined
  readonly #content: StoreContent
  #queue: Queued[] = []
  #scheduled = false
  #ended = false
  #waiting: (() => void)[] = []

  constructor(content: StoreContent) {
    this.#content = content
    this.path = `the memory of ${content.meta.id}`
  }

  get meta(): ReplicaMeta {
    return this.#content.meta
  }

  /**
   * The snapshot of an unfinished state transfer, if any. Callers read this only after all queued writes have
   * completed.
   */
  get unfinished(): UnfinishedSnapshot | undefined {
    return this.#content.unfinished
  }

  write(token: number, writes: readonly DiskWrite[]): void {
    if (this.#ended) return
    this.#queue.push({ token, writes })
    if (this.#scheduled) return
    this.#scheduled = true
    afterSending(this.#onTurnEnd)
  }

  async readLog(from: Index, to: Index, maxBytes: number): Promise<LogSlice> {
    return { from, ...this.#content.read(from, to, maxBytes) }
  }

  async readSnapshot(snapshotId: string, chunk: number): Promise<SnapshotPiece> {
    const { snapshot, chunksBySnapshot } = this.#content
    if (snapshot === undefined || (snapshotId !== '' && snapshotId !== snapshot.snapshotId))
      return { header: undefined, bytes: undefined }
    return { header: snapshot, bytes: chunksBySnapshot.get(snapshot.snapshotId)![chunk] }
  }

  hold(): HeldStore {
    const held = this.#content.copy()
    const { meta, snapshot, chunksBySnapshot } = held
    return {
      meta,
      snapshot,
      readSnapshot: async (chunk) => chunksBySnapshot.get(snapshot!.snapshotId)![chunk]!,
      readLog: async (from, to, maxBytes) => ({ from, ...held.read(from, to, maxBytes) }),
      release: () => undefined,
    }
  }

  drained(): Promise<void> {
    if (this.#queue.length === 0) return Promise.resolve()
    return new Promise((resolve) => this.#waiting.push(resolve))
  }

  async recover(sink: RecoverySink, known: string | undefined): Promise<void> {
    const { snapshot, chunksBySnapshot } = this.#content
    // Keep only the committed snapshot and that of an unfinished state transfer, which can be resumed. Drop all other
    // snapshots, because the process that was writing them has crashed.
    const kept = [snapshot?.snapshotId, this.unfinished?.snapshotId]
    for (const id of chunksBySnapshot.keys()) if (!kept.includes(id)) chunksBySnapshot.delete(id)
    let bytes = 0
    const pace = async (length: number): Promise<void> => {
      bytes += length
      if (bytes < SLICE_BYTES) return
      bytes = 0
      await nextTurn()
    }
    if (known !== undefined) assert(snapshot?.snapshotId === known, `snapshot ${known} is the one on the disk`)
    else if (snapshot !== undefined) {
      for (const [i, chunk] of chunksBySnapshot.get(snapshot.snapshotId)!.entries()) {
        sink.snapshotChunk(snapshot, i, chunk)
        await pace(chunk.length)
      }
    }
    for (const record of [...this.#content.records]) {
      sink.record(record.bytes)
      await pace(record.bytes.length)
    }
  }

  async close(): Promise<void> {
    this.#commit()
    this.#ended = true
  }

  async abandon(): Promise<void> {
    this.#ended = true
    this.#queue = []
    this.#wake()
  }

  readonly #onTurnEnd = (): void => {
    this.#scheduled = false
    this.#commit()
  }

  #commit(): void {
    const queue = this.#queue
    this.#queue = []
    for (const { token, writes } of queue) {
      // A write's completion handler may have closed the store.
      if (this.#ended) return
      try {
        for (const write of writes) this.#content.apply(owned(write))
      } catch (error) {
        if (!(error instanceof InvariantError)) throw error
        this.#ended = true
        return this.onFailed(`${this.path}: invariant violated: ${error.message}`)
      }
      this.onWritten(token)
    }
    this.#wake()
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve()
  }
}

/** Copies a write, because the caller may reuse the bytes of a record once the record is written. */
function owned(write: DiskWrite): DiskWrite {
  return write.kind === 'record' ? { ...write, bytes: write.bytes.slice() } : write
}
