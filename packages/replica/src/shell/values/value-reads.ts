// Reads values from their files (PROTOCOL 7 V3). The values of one request are sorted by address, and neighbors are read
// together. A read from the page cache takes a fraction of the time of a trip to the thread pool, so reads run on the event
// loop, for a limited time in each turn, until the disk turns out to be slow. Only scans read ahead.
//
// A read that fails leaves its target as it is. The caller verifies every value, and so treats it as damaged.
import type { Gap, ValueRef } from '../../core/journal/values/packing.ts'
import type { Scan } from '../../core/journal/values/ports.ts'
import type { StorePorts } from '../store/store-ports.ts'
import type { ValueFile } from './value-file.ts'

/** The time that requests may take of one turn of the event loop. The core's own reads may take as much again. */
const TURN_MS = 5
/** A read that takes this much longer than copying its bytes has probably missed the page cache. */
const MISS_MS = 0.08
const COPIED_BYTES_PER_MS = 256 * 1024
/** The disk counts as slow after two slow reads within a few, or after one stall. Preemption delays only single reads. */
const SLOW = { readMs: 1, withinReads: 16, stallMs: 50 }
/** Reads then use the thread pool for a multiple of the slow read's delay. More reads at once would take the log's threads. */
const POOL = { delayFactor: 100, maxMs: 60_000, maxReads: 2 }
/** The size of the largest merged read and of a read-ahead. Network disks count it as one operation. */
const REGION_BYTES = 256 * 1024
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

interface Request {
  readonly into: Uint8Array
  /** The gaps that are not being read yet, by descending address. */
  readonly left: Gap[]
  readonly scan: Scan | undefined
}

export class ValueReads {
  /** See `ValueDisk.blockedMs`. */
  blockedMs = 0
  readonly #fileOf: (value: ValueRef) => ValueFile | undefined
  readonly #ports: Pick<StorePorts, 'now' | 'nextTurn'>
  /** The time that reads have taken in this turn. */
  readonly #turnMs = { core: 0, requests: 0 }
  #readsSinceSlow = Infinity
  #slowUntil = 0
  /** The number of reads that run in the pool or wait for it. */
  #poolReads = 0
  readonly #waiting: (() => void)[] = []
  /** For the address of each region, how long scans have waited for it, or -Infinity once it has been read whole. */
  readonly #waitedMs = new Map<number, number>()
  /** The regions that have been read whole, until a read misses one. Scans read them inline even if the disk is slow. */
  readonly #cached = new Set<number>()
  #forgetRegionsAt = 0
  /** Buffers of REGION_BYTES that no read is using. */
  readonly #buffers: Uint8Array[] = []

  constructor(fileOf: (value: ValueRef) => ValueFile | undefined, ports: Pick<StorePorts, 'now' | 'nextTurn'>) {
    this.#fileOf = fileOf
    this.#ports = ports
  }

  get isSlow(): boolean {
    return this.#ports.now() < this.#slowUntil
  }

  /** See `ValueDisk.read`. */
  readNow(value: ValueRef, into: Uint8Array, at: number, mayWait: boolean): boolean {
    if (!mayWait && (this.isSlow || this.#turnMs.core >= TURN_MS)) return false
    const file = this.#fileOf(value)
    const offset = file?.offsetOf(value) ?? -1
    if (offset < 0) return true
    const begunAt = this.#ports.now()
    this.#readSync(file!, into, at, value.length, offset)
    this.#measure('core', begunAt, value.length)
    return true
  }

  /** See the request `readValues`. */
  async fill(into: Uint8Array, gaps: readonly Gap[], scan?: Scan): Promise<void> {
    if (this.#ports.now() >= this.#forgetRegionsAt) {
      this.#waitedMs.clear()
      this.#cached.clear()
      this.#forgetRegionsAt = this.#ports.now() + REGION_KEPT_MS
    }
    const request = { into, left: gaps.toSorted((a, b) => b.address - a.address), scan }
    const readInPool = (): Promise<void> => this.#inPool(() => this.#readNextInPool(request))
    while (request.left.length > 0) {
      const region = this.#nextRegion(request)
      if (this.#isDue(region) || (this.isSlow && (region === undefined || !this.#cached.has(region))))
        await Promise.all(Array.from({ length: Math.min(request.left.length, POOL.maxReads) }, readInPool))
      else if (this.#turnMs.requests >= TURN_MS) await this.#ports.nextTurn()
      else this.#readNextInline(request)
    }
  }

  #readNextInline(request: Request): void {
    const span = this.#takeSpan(request, false)
    if (span === undefined) return
    const { file, from, to, gaps } = span
    const begunAt = this.#ports.now()
    let unread = gaps
    if (gaps.length > 1) {
      const buffer = this.#buffers.pop() ?? new Uint8Array(REGION_BYTES)
      unread = this.#copyOut(span, buffer, this.#readSync(file, buffer, 0, to - from, from), request.into)
    }
    for (const gap of unread) this.#readSync(file, request.into, gap.at, gap.length, file.offsetOf(gap))
    const delayMs = this.#measure('requests', begunAt, to - from)
    if (delayMs > MISS_MS) this.#addWait(request, span, delayMs)
    if (delayMs > SLOW.readMs && this.isSlow) this.#cached.delete(file.from + regionOf(from))
  }

  async #readNextInPool(request: Request): Promise<void> {
    const isWholeRegion = this.#isDue(this.#nextRegion(request))
    const span = this.#takeSpan(request, isWholeRegion)
    if (span === undefined) return
    const { file, from, to, gaps } = span
    if (isWholeRegion) this.#waitedMs.set(file.from + from, -Infinity)
    const begunAt = this.#ports.now()
    let unread = gaps
    if (gaps.length > 1 || isWholeRegion) {
      const buffer = this.#buffers.pop() ?? new Uint8Array(REGION_BYTES)
      const read = await file.handle.read(buffer, 0, to - from, from).catch(expectSystemError)
      unread = this.#copyOut(span, buffer, read ?? 0, request.into)
    }
    for (const gap of unread) {
      // A compaction may have replaced the file meanwhile.
      const current = this.#fileOf(gap)
      const offset = current?.offsetOf(gap) ?? -1
      if (offset >= 0) await current!.handle.read(request.into, gap.at, gap.length, offset).catch(expectSystemError)
    }
    if (isWholeRegion) this.#cached.add(file.from + from)
    else this.#addWait(request, span, this.#ports.now() - begunAt)
  }

  /** Removes the gaps of the next read from the request. Returns undefined if the files lack the first of them. */
  #takeSpan({ left, scan }: Request, isWholeRegion: boolean): Span | undefined {
    const first = left.pop()
    const file = first && this.#fileOf(first)
    const offset = file?.offsetOf(first!) ?? -1
    if (first === undefined || file === undefined || offset < 0) return undefined
    const from = isWholeRegion ? regionOf(offset) : offset
    const span = { file, from, to: from + (isWholeRegion ? REGION_BYTES : first.length), gaps: [first] }
    for (let gap = left.at(-1); gap !== undefined; gap = left.at(-1)) {
      const at = file.offsetOf(gap)
      const to = Math.max(span.to, at + gap.length)
      // Except in a scan, at most half of a read is unwanted.
      const maxSkipped = scan !== undefined ? MAX_SKIPPED_BYTES : Math.min(MAX_SKIPPED_BYTES, gap.length)
      if (at < 0 || at > span.to + maxSkipped || to > from + REGION_BYTES) break
      span.to = to
      span.gaps.push(left.pop()!)
    }
    return span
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

  /** A scan of all values will need the whole region, so its first wait is enough. */
  #addWait({ scan }: Request, { file, from }: Span, ms: number): void {
    if (scan === undefined) return
    const region = file.from + regionOf(from)
    this.#waitedMs.set(region, (this.#waitedMs.get(region) ?? 0) + (scan === 'all' ? REGION_MS : ms))
  }

  /** Returns the address of the region of a scan's next value, unless that value is too large to gain from reading ahead. */
  #nextRegion({ left, scan }: Request): number | undefined {
    const gap = left.at(-1)
    if (scan === undefined || this.#waitedMs.size === 0 || gap === undefined || gap.length >= REGION_BYTES / 2)
      return undefined
    const file = this.#fileOf(gap)
    return file && file.from + regionOf(file.offsetOf(gap))
  }

  /**
   * Whether a region should be read whole, because scans have waited for it as long as that takes. The order of the keys is
   * random in the files, so the kernel's read-ahead does not help a scan of a large store.
   */
  #isDue(region: number | undefined): boolean {
    return region !== undefined && (this.#waitedMs.get(region) ?? 0) >= REGION_MS
  }

  /** Returns the number of bytes that were read. */
  #readSync({ handle }: ValueFile, into: Uint8Array, at: number, length: number, offset: number): number {
    try {
      return handle.readSync(into, at, length, offset)
    } catch (error) {
      expectSystemError(error)
      return 0
    }
  }

  /** Accounts for a read on the event loop, and returns how much longer it took than copying its bytes. */
  #measure(reader: 'core' | 'requests', begunAt: number, bytes: number): number {
    const now = this.#ports.now()
    if (this.#turnMs[reader] === 0) void this.#ports.nextTurn().then(() => (this.#turnMs[reader] = 0))
    this.#turnMs[reader] += now - begunAt
    const delayMs = now - begunAt - bytes / COPIED_BYTES_PER_MS
    this.#readsSinceSlow++
    if (delayMs <= SLOW.readMs) return delayMs
    if (this.#readsSinceSlow <= SLOW.withinReads || delayMs > SLOW.stallMs) {
      this.blockedMs += delayMs
      this.#slowUntil = now + Math.min(POOL.delayFactor * delayMs, POOL.maxMs)
    }
    this.#readsSinceSlow = 0
    return delayMs
  }

  /** Reads take turns, so a get does not wait for the whole of a scan. */
  async #inPool(read: () => Promise<void>): Promise<void> {
    if (this.#poolReads++ >= POOL.maxReads) await new Promise<void>((resolve) => this.#waiting.push(resolve))
    try {
      await read()
    } finally {
      this.#poolReads--
      this.#waiting.shift()?.()
    }
  }
}

const regionOf = (offset: number): number => offset - (offset % REGION_BYTES)

function expectSystemError(error: unknown): undefined {
  if (!(error instanceof Error && 'syscall' in error)) throw error
}
