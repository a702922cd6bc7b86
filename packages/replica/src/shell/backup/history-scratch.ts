// Holds the history of a backup on the disk until all of it has been read, and can go into the journal.
import { closeSync, openSync, readSync, writeSync } from 'node:fs'
import { assert } from '@coppice/protocol'
import { noSpaceCodeOf } from '@coppice/runtime/server'
import type { ScratchFile } from '../../core/journal/portable.ts'

export class HistoryScratch implements ScratchFile {
  readonly #fd: number
  readonly #hasRoom: () => boolean
  #size = 0

  /** While `hasRoom` returns false, the history stays in memory. */
  constructor(path: string, hasRoom: () => boolean) {
    this.#fd = openSync(path, 'w+', 0o600)
    this.#hasRoom = hasRoom
  }

  append(bytes: Uint8Array): number | undefined {
    const offset = this.#size
    try {
      if (!this.#hasRoom() || writeSync(this.#fd, bytes, 0, bytes.length, offset) < bytes.length) return undefined
    } catch (error) {
      if (noSpaceCodeOf(error) === undefined) throw error
      return undefined
    }
    this.#size += bytes.length
    return offset
  }

  read(offset: number, length: number): Uint8Array {
    const bytes = Buffer.allocUnsafe(length)
    const readBytes = readSync(this.#fd, bytes, 0, length, offset)
    assert(readBytes === length, 'a scratch file has all bytes that were written to it')
    return bytes
  }

  close(): void {
    closeSync(this.#fd)
  }
}
