// A file that only holds disk space (PROTOCOL 7 V4). Deleted values are freed by a snapshot and by rewriting files, which
// both need space first. The store removes this file for them if another program has filled the disk.
import { rmSync, statSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { FREE_DISK_WATERMARK_BYTES } from '@coppice/protocol'
import { monotonicMs } from '@coppice/runtime'
import { retryWhileOutOfFiles } from '@coppice/runtime/server'
import { fillWithZeros } from '../log/fill-with-zeros.js'
import type { DiskSpace } from '../store/storage.js'

const MiB = 1024 * 1024
/** Enough for the margin beside a snapshot, and for rewriting one value file. */
const BASE_BYTES = 48 * MiB
/** The next snapshot may be larger than the last by this factor. */
const SNAPSHOT_GROWTH = 1.25
/** The file grows in steps of this size, because one large flush would delay the log. */
const STEP_BYTES = 4 * MiB
const MAX_STEPS_AT_ONCE = 16
/** Measurements of the free space may take this long to show a release. */
const UNMEASURED_MS = 3_000
/** The file does not grow for this long after its space was needed, or after it could not be written. */
const PAUSE_MS = { needed: 10_000, failed: 600_000 }

export class Reserve {
  /** The size of the file. */
  bytes: number
  readonly #path: string
  #growsFrom = 0
  #released = { bytes: 0, until: 0 }

  constructor(path: string) {
    this.#path = path
    this.bytes = statSync(path, { throwIfNoEntry: false })?.size ?? 0
  }

  /** Brings the file towards the size for a store with a snapshot and value files of these sizes. */
  async adjust(snapshotBytes: number, valueBytes: number, freeBytes: number): Promise<void> {
    // Small value files could not give back as much as the reserve takes.
    const wanted = Math.min(BASE_BYTES + SNAPSHOT_GROWTH * snapshotBytes, valueBytes)
    if (this.bytes > 2 * wanted) this.#remove()
    const mayGrow = (): boolean => this.bytes < wanted && monotonicMs() >= this.#growsFrom
    if (wanted < BASE_BYTES || !mayGrow() || freeBytes - (wanted - this.bytes) < FREE_DISK_WATERMARK_BYTES) return
    try {
      for (let step = 0; step < MAX_STEPS_AT_ONCE && mayGrow(); step++) await this.#grow()
    } catch (error) {
      this.#growsFrom = monotonicMs() + PAUSE_MS.failed
      this.#remove()
      throw error
    }
  }

  /** Gives up the file unless `bytes` are free beside it, and returns whether they are free afterwards. */
  makeRoom(bytes: number, { freeBytes, isRefused }: DiskSpace): boolean {
    if (freeBytes < bytes || isRefused) this.release()
    return freeBytes + (monotonicMs() < this.#released.until ? this.#released.bytes : 0) >= bytes
  }

  /** Removes the file synchronously, so that the caller's next write finds the space. */
  release(): void {
    const now = monotonicMs()
    this.#growsFrom = Math.max(this.#growsFrom, now + PAUSE_MS.needed)
    if (this.bytes === 0) return
    this.#released = { bytes: this.bytes, until: now + UNMEASURED_MS }
    this.#remove()
  }

  #remove(): void {
    this.bytes = 0
    rmSync(this.#path, { force: true })
  }

  async #grow(): Promise<void> {
    const file = await retryWhileOutOfFiles(() => open(this.#path, 'a', 0o600))
    try {
      await fillWithZeros(file, this.bytes, this.bytes + STEP_BYTES)
      await file.datasync()
    } finally {
      await file.close()
    }
    // The file may have been released meanwhile.
    this.bytes = statSync(this.#path, { throwIfNoEntry: false })?.size ?? 0
  }
}
