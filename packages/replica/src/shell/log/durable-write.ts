// One durable write to a log segment, either inline on the event loop or in the thread pool (inline-sync-policy.ts).
import { noSpaceCodeOf, type DiskFile } from '@coppice/runtime/server'
import { writeAll } from '../store/write-all.ts'
import { InlineSyncPolicy } from './inline-sync-policy.ts'

/** Larger writes are slow on any disk, so they never run inline. */
const MAX_INLINE_BYTES = 256 * 1024

export type Written = (error: Error | null) => void
export type Retry = (write: () => Promise<void>) => Promise<void>

/** A disk that fills up cuts a write short without an error. */
const CUT_SHORT = new Error('the write was cut short')

export class DurableWriter {
  readonly #policy = new InlineSyncPolicy()
  readonly #retry: Retry
  readonly #now: () => number

  constructor(retry: Retry, now: () => number) {
    this.#retry = retry
    this.#now = now
  }

  /**
   * Writes `buffers` consecutively at `at`. `written` is called once they are durable, possibly before this returns.
   */
  write(file: DiskFile, buffers: readonly Uint8Array[], bytes: number, at: number, written: Written): void {
    this.#writeOnce(file, buffers, bytes, at, (error) => {
      if (error === null || (error !== CUT_SHORT && noSpaceCodeOf(error) === undefined)) return written(error)
      // Even a preallocated file needs space on a file system that copies on write.
      this.#retry(() => writeAll(file, buffers, at)).then(() => written(null), written)
    })
  }

  #writeOnce(file: DiskFile, buffers: readonly Uint8Array[], bytes: number, at: number, written: Written): void {
    if (bytes > MAX_INLINE_BYTES) return writeInPool(file, buffers, bytes, at, written)
    if (this.#policy.isInline) {
      const begun = this.#now()
      const error = writeInline(file, buffers, bytes, at)
      this.#policy.wroteInline(this.#now() - begun)
      return written(error)
    }
    this.#policy.wroteInPool()
    writeInPool(file, buffers, bytes, at, written)
  }
}

function writeInline(file: DiskFile, buffers: readonly Uint8Array[], bytes: number, at: number): Error | null {
  try {
    return file.writeSync(buffers, at) === bytes ? null : CUT_SHORT
  } catch (error) {
    return error as Error
  }
}

function writeInPool(
  file: DiskFile,
  buffers: readonly Uint8Array[],
  bytes: number,
  at: number,
  written: Written,
): void {
  file.write(buffers, at).then((n) => written(n === bytes ? null : CUT_SHORT), written)
}
