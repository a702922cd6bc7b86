// One durable write to a log segment, either inline on the event loop or in the thread pool (inline-sync-policy.ts).
import { noSpaceCodeOf, type DiskFile } from '@coppice/runtime/server'
import { writeAll } from '../store/write-all.ts'
import { InlineSyncPolicy, type LogRest } from './inline-sync-policy.ts'

/** Larger writes are slow on any disk, so they never run inline. */
const MAX_INLINE_BYTES = 256 * 1024

export type Written = (error: Error | null) => void
export type Retry = (write: () => Promise<void>) => Promise<void>

/** A disk that fills up cuts a write short without an error. */
const CUT_SHORT = new Error('the write was cut short')

/** By the clock of each process. The simulator runs many processes in one. */
const rests = new WeakMap<() => number, LogRest>()

export class DurableWriter {
  readonly #policy: InlineSyncPolicy
  readonly #retry: Retry
  readonly #now: () => number

  constructor(retry: Retry, now: () => number) {
    this.#retry = retry
    this.#now = now
    this.#policy = new InlineSyncPolicy(rests.getOrInsert(now, { until: -Infinity }))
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
    const begun = this.#now()
    const ended: Written = (error) => {
      this.#policy.wrote(begun, this.#now())
      written(error)
    }
    if (this.#policy.isInline(begun)) ended(writeInline(file, buffers, bytes, at))
    else writeInPool(file, buffers, bytes, at, ended)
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
