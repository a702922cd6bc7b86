// One durable write to an open file, either inline on the event loop or in the thread pool (inline-sync-policy.ts).
import { fdatasync, fdatasyncSync, writev, writevSync } from 'node:fs'
import { promisify } from 'node:util'
import { monotonicMs } from '@coppice/runtime'
import { noSpaceCodeOf } from '@coppice/runtime/server'
import { writeAll } from '../store/write-all.ts'
import { InlineSyncPolicy } from './inline-sync-policy.ts'
import { O_DSYNC } from './segment.ts'

/** Larger writes are slow on any disk, so they never run inline. */
const MAX_INLINE_BYTES = 256 * 1024

export type Written = (error: Error | null) => void
export type Retry = (write: () => Promise<void>) => Promise<void>

/** A disk that fills up cuts a write short without an error. */
const CUT_SHORT = new Error('the write was cut short')

export class DurableWriter {
  readonly #policy = new InlineSyncPolicy()
  readonly #retry: Retry

  constructor(retry: Retry) {
    this.#retry = retry
  }

  /**
   * Writes `buffers` consecutively at `at`. `written` is called once they are durable, possibly before this returns.
   */
  write(fd: number, buffers: readonly Uint8Array[], bytes: number, at: number, written: Written): void {
    this.#writeOnce(fd, buffers, bytes, at, (error) => {
      if (error === null || (error !== CUT_SHORT && noSpaceCodeOf(error) === undefined)) return written(error)
      // Even a preallocated file needs space on a file system that copies on write.
      this.#retry(() => writeWhole(fd, buffers, at)).then(() => written(null), written)
    })
  }

  #writeOnce(fd: number, buffers: readonly Uint8Array[], bytes: number, at: number, written: Written): void {
    if (bytes > MAX_INLINE_BYTES) return writeInPool(fd, buffers, bytes, at, written)
    if (this.#policy.isInline) {
      const begun = monotonicMs()
      const error = writeInline(fd, buffers, bytes, at)
      this.#policy.wroteInline(monotonicMs() - begun)
      return written(error)
    }
    this.#policy.wroteInPool()
    writeInPool(fd, buffers, bytes, at, written)
  }
}

function writeInline(fd: number, buffers: readonly Uint8Array[], bytes: number, at: number): Error | null {
  try {
    const n = writevSync(fd, buffers as Uint8Array[], at)
    if (n !== bytes) return CUT_SHORT
    if (O_DSYNC === 0) fdatasyncSync(fd)
    return null
  } catch (error) {
    return error as Error
  }
}

function writeInPool(fd: number, buffers: readonly Uint8Array[], bytes: number, at: number, written: Written): void {
  writev(fd, buffers as Uint8Array[], at, (error, n) => {
    if (error !== null) written(error)
    else if (n !== bytes) written(CUT_SHORT)
    else if (O_DSYNC === 0) fdatasync(fd, written)
    else written(null)
  })
}

async function writeWhole(fd: number, buffers: readonly Uint8Array[], at: number): Promise<void> {
  await writeAll({ writev: (parts, offset) => promisify(writev)(fd, parts, offset) }, buffers, at)
  if (O_DSYNC === 0) await promisify(fdatasync)(fd)
}
