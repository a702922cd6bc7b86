// Reads values from their files (PROTOCOL 7 V3). A read from the page cache takes a fraction of the time of a trip to the
// thread pool, so reads run on the event loop while they are fast, for a limited time in each turn.
//
// A read that fails leaves its target as it is. The caller verifies every value, and so treats it as damaged.
import { monotonicMs, nextTurn, setImmediate } from '@coppice/runtime'
import type { Gap, ValueRef } from '../../core/journal/values/packing.js'
import type { FullScan } from '../../core/journal/values/ports.js'
import type { FileSystem, ValueFile } from './value-file.js'

/** The time that reads may take of one turn of the event loop. */
const TURN_MS = 5
/** A read is slow if it takes longer than this, plus the time to copy its bytes. */
const SLOW_MS = 1
const COPIED_BYTES_PER_MS = 256 * 1024
/** A busy CPU also delays a read now and then. The disk counts as slow after one stall, or if slow reads are frequent. */
const STALL_MS = 50
const SLOW_READ_DEBT = 16
const MAX_DEBT = 2 * SLOW_READ_DEBT
/** Reads then use the thread pool for this multiple of the last read's duration. */
const POOL_FACTOR = 100
const MAX_POOL_MS = 60_000
/** More reads would take the threads that the log writes with. */
const MAX_POOL_READS = 2
/** A full scan fills the page cache in regions of this size, which network disks count as one operation. */
const REGION_BYTES = 256 * 1024
/** A scan prefetches at most this multiple of the bytes that it asks for, so its pace also limits its reads. */
const PREFETCH_FACTOR = 8

export class ValueReads {
  blockedMs = 0
  readonly #fileOf: (value: ValueRef) => ValueFile | undefined
  readonly #fs: FileSystem
  #turnMs = 0
  /** Rises with each slow read, and falls by one with each fast one. */
  #debt = 0
  /** Zero while the disk is fast. */
  #slowUntil = 0
  #poolReads = 0
  readonly #waiting: (() => void)[] = []
  /** The regions that each scan has read, as the sum of a file's first address and an offset. */
  readonly #regions = new WeakMap<FullScan, Set<number>>()
  #scratch: Uint8Array | undefined
  /** Prefetches wait for each other outside the pool, so that a get does not queue behind all of them. */
  #prefetched: Promise<unknown> = Promise.resolve()

  constructor(fileOf: (value: ValueRef) => ValueFile | undefined, fs: FileSystem) {
    this.#fileOf = fileOf
    this.#fs = fs
  }

  get isFast(): boolean {
    return !this.isSlow && this.#turnMs < TURN_MS
  }

  get isSlow(): boolean {
    if (this.#slowUntil !== 0 && monotonicMs() >= this.#slowUntil) this.#slowUntil = 0
    return this.#slowUntil !== 0
  }

  readNow(value: ValueRef, into: Uint8Array, at: number): void {
    const file = this.#fileOf(value)
    const offset = file?.offsetOf(value) ?? -1
    if (offset < 0) return
    const begunAt = monotonicMs()
    try {
      this.#fs.readSync(file!.handle.fd, into, at, value.length, offset)
    } catch (error) {
      expectSystemError(error)
    }
    const tookMs = monotonicMs() - begunAt
    if (this.#turnMs === 0) setImmediate(() => (this.#turnMs = 0))
    this.#turnMs += tookMs
    const waitedMs = tookMs - value.length / COPIED_BYTES_PER_MS
    if (waitedMs <= SLOW_MS) return void (this.#debt = Math.max(0, this.#debt - 1))
    this.blockedMs += waitedMs
    if (this.#debt + SLOW_READ_DEBT > MAX_DEBT || waitedMs > STALL_MS)
      this.#slowUntil = begunAt + Math.min(POOL_FACTOR * tookMs, MAX_POOL_MS)
    this.#debt = Math.min(MAX_DEBT, this.#debt + SLOW_READ_DEBT)
  }

  async fill(into: Uint8Array, gaps: readonly Gap[], scan?: FullScan): Promise<void> {
    if (scan !== undefined) await this.#prefetch(gaps, scan)
    for (let next = 0; next < gaps.length;) {
      if (this.isFast) this.readNow(gaps[next]!, into, gaps[next++]!.at)
      else if (!this.isSlow) await nextTurn()
      else
        await this.#inPool(gaps.slice(next, (next += MAX_POOL_READS)), ({ handle }, offset, { at, length }) =>
          handle.read(into, at, length, offset),
        )
    }
  }

  /**
   * The order of the keys is random in the files. A scan reads each region only once, so a page cache that is too small
   * costs it at most one more pass over the files.
   */
  async #prefetch(gaps: readonly Gap[], scan: FullScan): Promise<void> {
    const regions = this.#regions.get(scan) ?? new Set()
    this.#regions.set(scan, regions)
    const maxRegions =
      regions.size + (PREFETCH_FACTOR * gaps.reduce((sum, { length }) => sum + length, 0)) / REGION_BYTES
    const first = gaps.filter((gap) => {
      const file = regions.size < maxRegions && gap.length < REGION_BYTES / 2 ? this.#fileOf(gap) : undefined
      const region = file && file.from + regionOf(file.offsetOf(gap))
      return region !== undefined && !regions.has(region) && regions.add(region)
    })
    const scratch = (this.#scratch ??= new Uint8Array(REGION_BYTES))
    const readNext = (): Promise<void> =>
      this.#inPool(first.splice(0, MAX_POOL_READS), ({ handle }, offset) =>
        handle.read(scratch, 0, REGION_BYTES, regionOf(offset)),
      )
    while (first.length > 0) await (this.#prefetched = this.#prefetched.then(readNext, readNext))
  }

  /** Reads take turns, so a get does not wait for the whole of a scan. */
  async #inPool(
    gaps: readonly Gap[],
    read: (file: ValueFile, offset: number, gap: Gap) => Promise<unknown>,
  ): Promise<void> {
    const reads = gaps.map(async (gap) => {
      if (this.#poolReads++ >= MAX_POOL_READS) await new Promise<void>((resolve) => this.#waiting.push(resolve))
      const file = this.#fileOf(gap)
      const offset = file?.offsetOf(gap) ?? -1
      try {
        if (offset >= 0) await read(file!, offset, gap).catch(expectSystemError)
      } finally {
        this.#poolReads--
        this.#waiting.shift()?.()
      }
    })
    await Promise.all(reads)
  }
}

const regionOf = (offset: number): number => offset - (offset % REGION_BYTES)

function expectSystemError(error: unknown): void {
  if (!(error instanceof Error && 'syscall' in error)) throw error
}
