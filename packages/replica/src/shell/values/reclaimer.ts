// Decides when the space of the value files is reclaimed (PROTOCOL 7 V4). It keeps no counts, so nothing can leak or drift.
import { FREE_DISK_WATERMARK_BYTES } from '@coppice/protocol'
import type { SnapshotHeader } from '../../core/stored.ts'
import { decodeMark, type JournalMark } from '../../core/journal/mark.ts'
import { JOURNAL } from '../../core/tuning.ts'
import type { JournalFiles } from '../store/journal/journal-files.ts'
import type { CommittedSnapshot, DiskSpace } from '../store/storage.ts'
import { markFiles } from './marking.ts'
import type { ValueFiles } from './value-files.ts'

/** A cycle begins when this fraction of the files has become garbage, and rewrites files that are at most this full. */
const USUAL = { garbagePart: 1 / 8, keptPart: 0.6 }
const TIGHT = { garbagePart: 1 / 256, keptPart: 0.95 }
/** A disk is tight with less free space than this beside a copy of the state, so garbage goes before any history. */
const TIGHT_BYTES = JOURNAL.reservedBytes + FREE_DISK_WATERMARK_BYTES
/** Reclaiming takes time, so its gain counts as free only up to this multiple of the space above the watermark. */
const CREDIT_FACTOR = 16
/** After working for this long, a cycle rests for as long, unless the disk is tight. */
const WORK_MS = 5
const RETRY_MS = 10_000

interface ReclaimedStore extends CommittedSnapshot {
  warn(message: string): void
  space(): DiskSpace
  /** Runs a write, for which it gives up the ballast if necessary. */
  readonly attempt: (write: () => Promise<void>) => Promise<void>
}

export class Reclaimer {
  readonly #files: ValueFiles
  readonly #journal: JournalFiles
  readonly #store: ReclaimedStore
  #running: Promise<void> | undefined
  #isStopped = false
  #retryAt = 0
  #restedAt = 0
  /** The garbage that the last cycle has left, and its rule. */
  #left = { bytes: 0, rule: USUAL }
  #history: { snapshotId: string; mark: JournalMark | undefined; start: number; undoBytes: number } | undefined

  constructor(files: ValueFiles, journal: JournalFiles, store: ReclaimedStore) {
    this.#files = files
    this.#journal = journal
    this.#store = store
  }

  /** Returns the space of the value files that counts as free: garbage, and the values of the history. */
  creditBytes(freeDiskBytes: number): number {
    const { end = 0, bytes = 0 } = this.#store.snapshot()?.values ?? {}
    // The space that is reserved for a copy of the values is not needed at once.
    const limit = bytes + CREDIT_FACTOR * (freeDiskBytes - FREE_DISK_WATERMARK_BYTES)
    return Math.max(0, Math.min(this.#files.bytesBelow(end) - bytes, limit))
  }

  /** Starts a cycle if it is worthwhile. Call it regularly. */
  look(): void {
    if (this.#isStopped) return
    this.#running ??= this.#runIfDue()
      .catch((error: Error) => {
        this.#retryAt = this.#files.ports.now() + RETRY_MS
        if (!this.#isStopped) this.#store.warn(`the space in ${this.#files.dir} cannot be reclaimed: ${error.message}`)
      })
      .finally(() => (this.#running = undefined))
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#running
  }

  async #runIfDue(): Promise<void> {
    const files = this.#files
    const minBytes = files.ports.sizes.values / 4
    const garbage = this.#garbageOf(this.#store.snapshot())
    this.#left.bytes = Math.min(this.#left.bytes, garbage)
    if (garbage < minBytes || files.ports.now() < this.#retryAt) return
    const { freeBytes, isRefused } = this.#store.space()
    const rule = isRefused || freeBytes < TIGHT_BYTES + this.#store.snapshot()!.values!.bytes ? TIGHT : USUAL
    const grown = rule === TIGHT && this.#left.rule === USUAL ? garbage : garbage - this.#left.bytes
    if (grown < Math.max(minBytes, rule.garbagePart * files.bytesBelow(Infinity)) || this.#isStopped) return
    const { end } = this.#store.snapshot()!.values!
    const needed = files.bytesBelow(end) - garbage
    const pause = (): Promise<void> => this.#pause(rule === TIGHT)
    this.#restedAt = files.ports.now()
    const compaction = await markFiles(files, this.#journal, this.#store, pause)
    if (compaction === undefined) return
    await compaction.sweep(rule.keptPart, pause, this.#store.attempt)
    this.#left = { bytes: files.bytesBelow(end) - needed, rule }
  }

  /** Estimates the size of the values before a snapshot that neither it nor the history needs. */
  #garbageOf(snapshot: SnapshotHeader | undefined): number {
    if (snapshot?.values === undefined) return 0
    const { snapshotId, journal, values } = snapshot
    if (this.#history?.snapshotId !== snapshotId)
      this.#history = { snapshotId, mark: journal && decodeMark(journal), start: -1, undoBytes: 0 }
    const history = this.#history
    const start = history.mark === undefined ? -1 : this.#journal.firstOf(history.mark.id)
    if (start !== history.start)
      history.undoBytes = history.mark!.blocks.reduce((sum, each) => sum + (each.at < start ? 0 : each.undoBytes), 0)
    history.start = start
    const historyBytes = Math.min(history.undoBytes, this.#journal.holeBytes)
    return Math.max(0, this.#files.bytesBelow(values.end) - values.bytes - historyBytes)
  }

  async #pause(isUrgent: boolean): Promise<void> {
    const { now, sleep } = this.#files.ports
    if (now() - this.#restedAt >= WORK_MS) {
      await sleep(isUrgent ? 0 : WORK_MS)
      this.#restedAt = now()
    }
    if (this.#isStopped) throw new Error('the store is closed')
  }
}
