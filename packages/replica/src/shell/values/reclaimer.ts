// Decides when the space of the value files is reclaimed, and which values are still needed (PROTOCOL 7 V4): those that
// the committed snapshot or its journal names, and all later ones. It keeps no counts, so nothing can leak or drift.
import { setTimeout as sleep } from 'node:timers/promises'
import { FREE_DISK_WATERMARK_BYTES } from '@coppice/protocol'
import { monotonicMs } from '@coppice/runtime'
import type { SnapshotHeader } from '../../core/io.js'
import { decodeMark, type Block, type JournalMark } from '../../core/journal/mark.js'
import { gapsOf, gapsOfBlock, isPacked, listBytesOf } from '../../core/journal/values/packing.js'
import { JOURNAL } from '../../core/tuning.js'
import type { JournalFiles } from '../store/journal-files.js'
import type { CommittedSnapshot, DiskSpace } from '../store/storage.js'
import { Compaction } from './compaction.js'
import type { ValueFiles } from './value-files.js'

/** A cycle begins when this fraction of the files has become garbage, and rewrites files that are at most this full. */
const USUAL = { garbagePart: 1 / 8, keptPart: 0.6 }
const TIGHT = { garbagePart: 1 / 256, keptPart: 0.95 }
/** A disk is tight with less free space than this beside a copy of the state, so garbage goes before any history. */
const TIGHT_BYTES = JOURNAL.reservedBytes + FREE_DISK_WATERMARK_BYTES
/** Reclaiming takes time, so its gain counts as free only up to this multiple of the space above the watermark. */
const CREDIT_FACTOR = 16
/** After working for this long, a cycle rests for as long, unless the disk is tight. */
const WORK_MS = 5
/** A rewrite leaves this much for the other files of the host. */
const SPARED_BYTES = 8 * 1024 * 1024
const RETRY_MS = 10_000
/** The list of a packed block usually fits into this many bytes. */
const LIST_BYTES = 8_192
const BLOCKS_AT_ONCE = 64

interface ReclaimedStore extends CommittedSnapshot {
  warn(message: string): void
  space(): DiskSpace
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
        this.#retryAt = monotonicMs() + RETRY_MS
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
    const minBytes = files.fileBytes / 4
    const garbage = this.#garbageOf(this.#store.snapshot())
    this.#left.bytes = Math.min(this.#left.bytes, garbage)
    if (garbage < minBytes || monotonicMs() < this.#retryAt) return
    const { freeBytes, isRefused } = this.#store.space()
    const rule = isRefused || freeBytes < TIGHT_BYTES + this.#store.snapshot()!.values!.bytes ? TIGHT : USUAL
    const grown = rule === TIGHT && this.#left.rule === USUAL ? garbage : garbage - this.#left.bytes
    if (grown < Math.max(minBytes, rule.garbagePart * files.bytesBelow(Infinity)) || this.#isStopped) return
    const held = this.#store.hold()
    if (held === undefined) return
    const { snapshot } = held
    const { end = 0, open = [] } = snapshot?.values ?? {}
    const needed = files.bytesBelow(end) - this.#garbageOf(snapshot)
    const mark = this.#history?.mark
    const compaction = new Compaction(files, end)
    const pause = (): Promise<void> => this.#pause(rule === TIGHT)
    this.#restedAt = monotonicMs()
    try {
      for (let chunk = 0; chunk < snapshot!.chunks; chunk++) {
        for (const value of gapsOf(await held.readSnapshot(chunk))) compaction.keep(value)
        await pause()
      }
    } finally {
      held.release()
    }
    for (const [address, length] of open) compaction.keep({ address, length })
    const blocks = mark?.blocks.filter((block) => block !== mark.open) ?? []
    for (let i = 0; i < blocks.length; i += BLOCKS_AT_ONCE) {
      await this.#keepBlocks(compaction, mark!.id, blocks.slice(i, i + BLOCKS_AT_ONCE))
      await pause()
    }
    // A snapshot from another replica has given the blocks other names, so some may have been missed.
    this.#garbageOf(this.#store.snapshot())
    if (this.#history?.mark?.id !== mark?.id) return
    await compaction.sweep(rule.keptPart, pause, (bytes) => bytes + SPARED_BYTES <= this.#store.space().freeBytes)
    this.#left = { bytes: files.bytesBelow(end) - needed, rule }
  }

  /** A block that is missing or damaged needs no values, because its copy from another replica includes them. */
  async #keepBlocks(compaction: Compaction, id: number, blocks: readonly Block[]): Promise<void> {
    const journal = this.#journal.hold(id, blocks[0]!.at, blocks.at(-1)!.at + blocks.at(-1)!.length)
    try {
      for (const { at, length } of blocks) {
        let list = await journal.read(at, Math.min(length, LIST_BYTES))
        if (list !== undefined && isPacked(list) && listBytesOf(list) > list.length)
          list = await journal.read(at, Math.min(length, listBytesOf(list)))
        if (list !== undefined) for (const value of gapsOfBlock(list)) compaction.keep(value)
      }
    } finally {
      journal.release()
    }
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
    if (monotonicMs() - this.#restedAt >= WORK_MS) {
      await sleep(isUrgent ? 0 : WORK_MS)
      this.#restedAt = monotonicMs()
    }
    if (this.#isStopped) throw new Error('the store is closed')
  }
}
