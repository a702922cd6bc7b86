// One durable write to an open file, either inline on the event loop or in the thread pool (inline-sync-policy.ts).
import { fdatasync, fdatasyncSync, writev, writevSync } from 'node:fs'
import { monotonicMs } from '@coppice/runtime'
import { InlineSyncPolicy } from './inline-sync-policy.js'
import { O_DSYNC } from './segment.js'

/** Larger writes are slow on any disk, so they never run inline. */
const MAX_INLINE_BYTES = 256 * 1024

export type Written = (error: Error | null) => void

export class DurableWriter {
  readonly #policy = new InlineSyncPolicy()

  /**
   * Writes `buffers` consecutively at `at`. `written` is called once they are durable, possibly before this returns.
   */
  write(fd: number, buffers: readonly Uint8Array[], bytes: number, at: number, written: Written): void {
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
    if (n !== bytes) return cutShort(n, bytes)
    if (O_DSYNC === 0) fdatasyncSync(fd)
    return null
  } catch (error) {
    return error as Error
  }
}

function writeInPool(fd: number, buffers: readonly Uint8Array[], bytes: number, at: number, written: Written): void {
  writev(fd, buffers as Uint8Array[], at, (error, n) => {
    if (error !== null) written(error)
    else if (n !== bytes) written(cutShort(n, bytes))
    else if (O_DSYNC === 0) fdatasync(fd, written)
    else written(null)
  })
}

function cutShort(n: number, bytes: number): Error {
  return new Error(`only ${n} of ${bytes} bytes could be written; the disk may be full`)
}
