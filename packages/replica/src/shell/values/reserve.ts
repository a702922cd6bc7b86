// The disk space that a store gives up if another program has filled the disk (PROTOCOL 7 V4). Deleted values are freed by
// a snapshot and by rewriting files, which both need space first. The reserve consists of log files that a restart does
// not need, and of a file of zeros for the rest.
import { existsSync, rmSync, statfsSync, statSync, truncateSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { FREE_DISK_WATERMARK_BYTES } from '@coppice/protocol'
import { monotonicMs } from '@coppice/runtime'
import { retryWhileOutOfFiles } from '@coppice/runtime/server'
import { SPACE } from '../../core/tuning.js'
import { fillWithZeros } from '../log/fill-with-zeros.js'
import type { DiskSpace } from '../store/storage.js'

const MiB = 1024 * 1024
const FILE_NAME = 'reserve'
/** The next snapshot may be larger than the last by this factor. */
const SNAPSHOT_GROWTH = 1.25
/** The file grows in steps of this size, because one large flush would delay the log. */
const STEP_BYTES = 4 * MiB
const MAX_STEPS_AT_ONCE = 16
/** The log's files may take a moment to become idle, so the space for the snapshot itself is always in the file. */
const MAX_LOG_BYTES = SPACE.freeingBytes - STEP_BYTES
/** The file leaves this much for the other files of the host. */
const SPARED_BYTES = 24 * MiB
/** Measurements of the free space may take this long to show a change. */
const UNMEASURED_MS = 3_000
/** The file does not grow for this long after its space was needed, or after it could not be written. */
const PAUSE_MS = { needed: 10_000, failed: 600_000 }

/** The files of the log that wait to be reused. */
interface IdleFiles {
  readonly dir: string
  readonly idleBytes: number
  dropIdleSync(): number
}

/** Returns how much of the idle files in `logDir` a start must keep, because the disk may fill before the file has grown. */
export function reservedIdleBytes(logDir: string): number {
  return existsSync(join(logDir, FILE_NAME)) ? MAX_LOG_BYTES : 0
}

export class Reserve {
  fileBytes: number
  readonly #path: string
  readonly #log: IdleFiles
  readonly #coveredBytes: () => number
  /** How much a release may still take from the log, which needs the rest of its files for deletes. */
  #logBytes: number
  #growsFrom = 0
  #released = { bytes: 0, until: 0 }

  /** `coveredBytes` returns the size of the log's files before the snapshot. On a full disk they become idle. */
  constructor(log: IdleFiles, coveredBytes: () => number) {
    this.#path = join(log.dir, FILE_NAME)
    this.#log = log
    this.#coveredBytes = coveredBytes
    this.fileBytes = statSync(this.#path, { throwIfNoEntry: false })?.size ?? 0
    this.#logBytes = this.fileBytes > 0 ? MAX_LOG_BYTES : 0
  }

  get bytes(): number {
    return this.fileBytes + this.#logBytes
  }

  /** Removes the idle files that the start has kept, if the log supplies its part without them. */
  onLogOpened(): void {
    while (this.#log.idleBytes > 0 && this.#coveredBytes() >= MAX_LOG_BYTES) this.#log.dropIdleSync()
  }

  /** Brings the file towards the size for a store with a snapshot and value files of these sizes. */
  async adjust(snapshotBytes: number, valueBytes: number, freeBytes: number): Promise<void> {
    // Small value files could not give back as much as the reserve takes.
    const total = Math.min(SPACE.freeingBytes + SNAPSHOT_GROWTH * snapshotBytes, valueBytes)
    const sizeBeside = (logBytes: number): number => Math.max(0, total - Math.min(logBytes, MAX_LOG_BYTES))
    const covered = this.#coveredBytes()
    // Idle files come and go with every snapshot, so they are no reason to shrink the file.
    if (this.fileBytes > 2 * sizeBeside(covered)) this.#shrinkTo(sizeBeside(covered))
    if (total < SPACE.freeingBytes) return
    const wasUsed = this.#released.bytes > 0
    if (!wasUsed) this.#logBytes = MAX_LOG_BYTES
    const missing = Math.max(0, sizeBeside(covered + this.#log.idleBytes) - this.fileBytes)
    // A disk that has been full may fill again before it has space for writes, so even a part is rebuilt.
    const neededBytes = wasUsed ? SPARED_BYTES : missing + FREE_DISK_WATERMARK_BYTES
    if (freeBytes < neededBytes || monotonicMs() < this.#growsFrom) return
    const wanted = this.fileBytes + Math.min(missing, freeBytes - SPARED_BYTES)
    this.#logBytes = MAX_LOG_BYTES
    const mayGrow = (): boolean => this.fileBytes < wanted && monotonicMs() >= this.#growsFrom
    try {
      for (let step = 0; step < MAX_STEPS_AT_ONCE && mayGrow(); step++) await this.#grow()
    } catch (error) {
      this.#pause(PAUSE_MS.failed)
      this.#shrinkTo(0)
      throw error
    }
    if (freeBytes < FREE_DISK_WATERMARK_BYTES) this.#pause(UNMEASURED_MS)
  }

  /** Gives up the reserve unless `bytes` are free beside it, and returns whether they are free afterwards. */
  makeRoom(bytes: number, { freeBytes, isRefused }: DiskSpace): boolean {
    if (freeBytes < bytes || isRefused) this.release()
    return freeBytes + this.#unmeasuredBytes >= bytes
  }

  /** Measures the disk again, because it may have filled since `measured`, and a failed commit ends the process. */
  releaseIfFull(measured: DiskSpace): void {
    if (this.bytes === 0) return
    let { freeBytes } = measured
    try {
      const { bavail, bsize } = statfsSync(this.#log.dir)
      freeBytes = Math.min(freeBytes, bavail * bsize)
    } catch {
      // The last measurement stands. The write that follows reports a failed disk.
    }
    this.makeRoom(this.bytes, { ...measured, freeBytes })
  }

  /** Removes the files synchronously, so that the caller's next write finds the space. */
  release(): void {
    this.#pause(PAUSE_MS.needed)
    let bytes = this.fileBytes
    if (bytes > 0) this.#shrinkTo(0)
    while (this.#logBytes > 0 && this.#log.idleBytes > 0) {
      const dropped = this.#log.dropIdleSync()
      this.#logBytes = Math.max(0, this.#logBytes - dropped)
      bytes += dropped
    }
    if (bytes > 0) this.#released = { bytes: this.#unmeasuredBytes + bytes, until: monotonicMs() + UNMEASURED_MS }
  }

  #pause(ms: number): void {
    this.#growsFrom = Math.max(this.#growsFrom, monotonicMs() + ms)
  }

  get #unmeasuredBytes(): number {
    return monotonicMs() < this.#released.until ? this.#released.bytes : 0
  }

  #shrinkTo(bytes: number): void {
    this.fileBytes = existsSync(this.#path) ? Math.ceil(bytes) : 0
    if (this.fileBytes > 0) truncateSync(this.#path, this.fileBytes)
    else rmSync(this.#path, { force: true })
  }

  async #grow(): Promise<void> {
    const file = await retryWhileOutOfFiles(() => open(this.#path, 'a', 0o600))
    try {
      await fillWithZeros(file, this.fileBytes, this.fileBytes + STEP_BYTES)
      await file.datasync()
    } finally {
      await file.close()
    }
    // The file may have been released meanwhile.
    this.fileBytes = statSync(this.#path, { throwIfNoEntry: false })?.size ?? 0
  }
}
