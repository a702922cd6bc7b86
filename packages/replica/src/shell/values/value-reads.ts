// Reads values from their files (PROTOCOL 7 V3). A read from the page cache takes a fraction of the time of a trip to the
// thread pool, so reads run on the event loop while they are fast, for a limited time in each turn. The values of one
// request are read in the order of their addresses, and neighbors are read together.
//
// A read that fails leaves its target as it is. The caller verifies every value, and so treats it as damaged.
import { monotonicMs, nextTurn, setImmediate } from '@coppice/runtime'
import type { Gap, ValueRef } from '../../core/journal/values/packing.js'
import type { FullScan } from '../../core/journal/values/ports.js'
import { ThreadSleeps } from './thread-sleeps.js'
import type { FileSystem, ValueFile } from './value-file.js'

/** The time that requests may take of one turn of the event loop. The core's own reads may take as much again. */
const TURN_MS = 5
/** A read is slow if it takes longer than this, plus the time to copy its bytes. */
const SLOW_MS = 1
const COPIED_BYTES_PER_MS = 256 * 1024
/** The disk counts as slow after one stall, or if slow reads are frequent. */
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
/** A read that takes longer than this, plus the time to copy its bytes, has probably missed the page cache. */
const MISS_MS = 0.08
/** A request with more values reads the whole of a region whose misses have cost as much as that read would. */
const FEW_VALUES = 16
const REGION_MS = REGION_BYTES / COPIED_BYTES_PER_MS
/** The page cache is assumed to keep a region for this long. */
const REGION_KEPT_MS = 60_000
/** Copying this many unwanted bytes from the page cache costs as much as a further read. */
const MAX_SKIPPED_BYTES = 8 * 1024

/** One read, of the bytes [from, to) of a file, and the gaps that it fills. */
interface Span {
  readonly file: ValueFile
  readonly from: number
  to: number
  readonly gaps: Gap[]
}

export class ValueReads {
  blockedMs = 0
  readonly #fileOf: (value: ValueRef) => ValueFile | undefined
  readonly #fs: FileSystem
  readonly #sleeps = new ThreadSleeps()
  /** The time that reads have taken in this turn. */
  readonly #turnMs = { core: 0, requests: 0 }
  /** Rises with each slow read, and falls by one with each fast one. */
  #debt = 0
  /** Zero while the disk is fast. */
  #slowUntil = 0
  #poolReads = 0
  readonly #waiting: (() => void)[] = []
  /** The regions that each scan has read, as the sum of a file's first address and an offset. */
  readonly #regions = new WeakMap<FullScan, Set<number>>()
  /** For each region, the time that large requests have waited for it, or -Infinity once it has been read whole. */
  readonly #missed = new Map<number, number>()
  #missedSince = 0
  /** The target of prefetches, and the buffers of finished reads. */
  #scratch: Uint8Array | undefined
  readonly #buffers: Uint8Array[] = []
  /** Prefetches wait for each other outside the pool, so that a get does not queue behind all of them. */
  #prefetched: Promise<unknown> = Promise.resolve()

  constructor(fileOf: (value: ValueRef) => ValueFile | undefined, fs: FileSystem) {
    this.#fileOf = fileOf
    this.#fs = fs
  }

  get isSlow(): boolean {
    if (this.#slowUntil !== 0 && monotonicMs() >= this.#slowUntil) this.#slowUntil = 0
    return this.#slowUntil !== 0
  }

  /** See `ValueDisk.read`. */
  readNow(value: ValueRef, into: Uint8Array, at: number, mayWait: boolean): boolean {
    if (!mayWait && (this.isSlow || this.#turnMs.core >= TURN_MS)) return false
    const file = this.#fileOf(value)
    const offset = file?.offsetOf(value) ?? -1
    if (offset < 0) return true
    const begunAt = monotonicMs()
    this.#sleeps.beforeRead(begunAt, this.#turnMs.core === 0)
    this.#readSync(file!, into, at, value.length, offset)
    this.#measure('core', begunAt, value.length, SLOW_MS)
    return true
  }

  async fill(into: Uint8Array, gaps: readonly Gap[], scan?: FullScan): Promise<void> {
    if (scan !== undefined) await this.#prefetch(gaps, scan)
    const readsRegions = scan === undefined && gaps.length > FEW_VALUES
    if (monotonicMs() > this.#missedSince + REGION_KEPT_MS) {
      this.#missed.clear()
      this.#missedSince = monotonicMs()
    }
    // The gaps are sorted in descending order, so the next one to read is at the end.
    const left = gaps.toSorted((a, b) => b.address - a.address)
    const readInPool = (): Promise<void> => this.#inPool(() => this.#fillInPool(into, left, readsRegions, scan))
    while (left.length > 0) {
      if (this.isSlow) await Promise.all(Array.from({ length: Math.min(left.length, MAX_POOL_READS) }, readInPool))
      else if (readsRegions && this.#isRegionDue(left.at(-1)!)) await readInPool()
      else if (this.#turnMs.requests >= TURN_MS) await nextTurn()
      else this.#fillNow(into, left, readsRegions)
    }
  }

  #fillNow(into: Uint8Array, left: Gap[], readsRegions: boolean): void {
    const span = this.#takeSpan(left, MAX_SKIPPED_BYTES)
    if (span === undefined) return
    const { file, from, to, gaps } = span
    const begunAt = monotonicMs()
    this.#sleeps.beforeRead(begunAt, this.#turnMs.requests === 0)
    let unread = gaps
    if (gaps.length > 1) {
      const buffer = this.#takeBuffer()
      unread = this.#copyOut(span, buffer, this.#readSync(file, buffer, 0, to - from, from), into)
    }
    for (const gap of unread) this.#readSync(file, into, gap.at, gap.length, file.offsetOf(gap))
    const waitedMs = this.#measure('requests', begunAt, to - from, readsRegions ? MISS_MS : SLOW_MS)
    if (readsRegions && waitedMs > 0) this.#noteMiss(span, waitedMs)
  }

  async #fillInPool(into: Uint8Array, left: Gap[], readsRegions: boolean, scan?: FullScan): Promise<void> {
    const isRegion = readsRegions && left.length > 0 && this.#isRegionDue(left.at(-1)!)
    const span = this.#takeSpan(left, scan === undefined ? MAX_SKIPPED_BYTES : REGION_BYTES, isRegion)
    if (span === undefined) return
    const { file, from, to, gaps } = span
    if (isRegion) this.#missed.set(file.from + from, -Infinity)
    const begunAt = monotonicMs()
    let unread = gaps
    if (gaps.length > 1 || isRegion) {
      const buffer = this.#takeBuffer()
      const read = await file.handle.read(buffer, 0, to - from, from).catch(expectSystemError)
      unread = this.#copyOut(span, buffer, read?.bytesRead ?? 0, into)
    }
    // A compaction may have replaced the file meanwhile.
    for (const gap of unread) await this.#withFile(gap, ({ handle }, at) => handle.read(into, gap.at, gap.length, at))
    if (readsRegions) this.#noteMiss(span, monotonicMs() - begunAt)
  }

  /** Removes the gaps of the next read from `left`. Returns undefined if the files lack the first of them. */
  #takeSpan(left: Gap[], maxSkipped: number, isRegion = false): Span | undefined {
    const first = left.pop()
    const file = first && this.#fileOf(first)
    const offset = file?.offsetOf(first!) ?? -1
    if (first === undefined || file === undefined || offset < 0) return undefined
    const from = isRegion ? regionOf(offset) : offset
    const span = { file, from, to: offset + first.length, gaps: [first] }
    if (isRegion) span.to = Math.max(span.to, Math.min(file.size, from + REGION_BYTES))
    for (let gap = left.at(-1); gap !== undefined; gap = left.at(-1)) {
      const at = file.offsetOf(gap)
      const to = Math.max(span.to, at + gap.length)
      if (at < 0 || at > span.to + maxSkipped || to > from + REGION_BYTES) break
      span.to = to
      span.gaps.push(left.pop()!)
    }
    return span
  }

  /** A value may reach beyond its region. */
  #takeBuffer(): Uint8Array {
    return this.#buffers.pop() ?? new Uint8Array(2 * REGION_BYTES)
  }

  /** Returns the gaps that a read has not reached. They are read alone, so that a bad sector affects only its values. */
  #copyOut({ file, from, gaps }: Span, buffer: Uint8Array, bytesRead: number, into: Uint8Array): Gap[] {
    this.#buffers.push(buffer)
    return gaps.filter((gap) => {
      const at = file.offsetOf(gap) - from
      if (at < 0 || at + gap.length > bytesRead) return true
      into.set(buffer.subarray(at, at + gap.length), gap.at)
      return false
    })
  }

  #noteMiss({ file, from }: Span, waitedMs: number): void {
    const region = file.from + regionOf(from)
    this.#missed.set(region, (this.#missed.get(region) ?? 0) + waitedMs)
  }

  #isRegionDue(gap: Gap): boolean {
    const file = this.#missed.size > 0 && gap.length < REGION_BYTES / 2 ? this.#fileOf(gap) : undefined
    return file !== undefined && (this.#missed.get(file.from + regionOf(file.offsetOf(gap))) ?? 0) >= REGION_MS
  }

  /** Returns the number of bytes that were read. */
  #readSync({ handle }: ValueFile, into: Uint8Array, at: number, length: number, offset: number): number {
    try {
      return this.#fs.readSync(handle.fd, into, at, length, offset)
    } catch (error) {
      expectSystemError(error)
      return 0
    }
  }

  /** Accounts for a read on the event loop, and returns how long it has waited for the disk, if more than `leastMs`. */
  #measure(reader: 'core' | 'requests', begunAt: number, bytes: number, leastMs: number): number {
    const tookMs = monotonicMs() - begunAt
    if (this.#turnMs[reader] === 0) setImmediate(() => (this.#turnMs[reader] = 0))
    this.#turnMs[reader] += tookMs
    const delayMs = tookMs - bytes / COPIED_BYTES_PER_MS
    const waitedMs = delayMs > leastMs && this.#sleeps.mayHaveSlept() ? delayMs : 0
    if (waitedMs <= SLOW_MS) this.#debt = Math.max(0, this.#debt - 1)
    else {
      this.blockedMs += waitedMs
      if (this.#debt + SLOW_READ_DEBT > MAX_DEBT || waitedMs > STALL_MS)
        this.#slowUntil = begunAt + Math.min(POOL_FACTOR * tookMs, MAX_POOL_MS)
      this.#debt = Math.min(MAX_DEBT, this.#debt + SLOW_READ_DEBT)
    }
    return waitedMs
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
    const read = (gap: Gap): Promise<void> =>
      this.#inPool(() => this.#withFile(gap, ({ handle }, at) => handle.read(scratch, 0, REGION_BYTES, regionOf(at))))
    const readNext = (): Promise<unknown> => Promise.all(first.splice(0, MAX_POOL_READS).map(read))
    while (first.length > 0) await (this.#prefetched = this.#prefetched.then(readNext, readNext))
  }

  /** Reads take turns, so a get does not wait for the whole of a scan. */
  async #inPool(read: () => Promise<void>): Promise<void> {
    if (this.#poolReads++ >= MAX_POOL_READS) await new Promise<void>((resolve) => this.#waiting.push(resolve))
    try {
      await read()
    } finally {
      this.#poolReads--
      this.#waiting.shift()?.()
    }
  }

  async #withFile(gap: Gap, read: (file: ValueFile, offset: number) => Promise<unknown>): Promise<void> {
    const file = this.#fileOf(gap)
    const offset = file?.offsetOf(gap) ?? -1
    if (offset >= 0) await read(file!, offset).catch(expectSystemError)
  }
}

const regionOf = (offset: number): number => offset - (offset % REGION_BYTES)

function expectSystemError(error: unknown): undefined {
  if (!(error instanceof Error && 'syscall' in error)) throw error
}
