// The large values of a replica (PROTOCOL 7 V1 to V3). Each is appended once to the value files, and the state, the
// journal and the snapshots refer to it by its address, which never changes. Every read from the disk is verified.
import { assert, type BytesPort, type Millis, type Writer } from '@coppice/protocol'
import { SLICE, VALUES } from '../../tuning.js'
import { joinCrcs } from './checksum.js'
import { MIN_PACKED_VALUE_BYTES, type Gap, type ValueRef } from './packing.js'
import type { FullScan, SendRequest, ValueDisk, ValueMark, ValueOptions } from './ports.js'
import { ReplyGaps } from './reply-gaps.js'
import { ValueCache } from './value-cache.js'
import { ValueWriter } from './value-writer.js'

/** Thrown by a read that cannot wait for a repair. */
export class DamagedValueError extends Error {
  readonly value: ValueRef

  constructor(value: ValueRef) {
    super(`the value at byte ${value.address} of the value files is damaged or missing`)
    this.value = value
  }
}

interface FillOptions {
  readonly isCached?: boolean
  readonly scan?: FullScan | undefined
}

/** @internal */
export class ValueStore {
  /** A value of at least this length is large. */
  readonly minBytes: number
  readonly writer: ValueWriter
  readonly reply = new ReplyGaps()
  /** Whether large values go to the files. It never becomes false again. */
  isInUse = false
  /** The sizes of the state's large values in the files and in memory. The state machine maintains them. */
  storedBytes = 0
  residentBytes = 0
  /** The size of the values of a partly fetched snapshot, and until when measurements of the disk may include them. */
  incoming: { readonly bytes: number; readonly until: Millis } | undefined
  /** The total size of the stored values that have left the state. */
  releasedBytes = 0
  /** The `totals` of the committed snapshot. */
  atSnapshot = { storedBytes: 0, releasedBytes: 0 }
  /** The free disk space, without any space that the store could give up. */
  freeDiskBytes = Infinity
  /** The numbers of reads that found their value in memory, and of those that did not. */
  cacheHits = 0
  cacheMisses = 0
  /** Counts synchronous reads, in the units of `Slicing.work`. */
  work = 0
  /** The addresses of the state's damaged values that no other server could supply. */
  readonly lost = new Set<number>()
  /** The requests that the host has yet to receive, and the listener for new ones. */
  readonly requests: Parameters<SendRequest>[] = []
  onRequest: (() => void) | undefined
  /** Starts the repair of a value that could not be read. */
  suspect: (value: ValueRef) => void = () => undefined
  /** Called when a lost value leaves the state, although the committed snapshot may still name it. */
  onLostReleased: (value: ValueRef) => void = () => undefined
  readonly #disk: ValueDisk
  readonly #crc32: BytesPort['crc32']
  readonly #cache: ValueCache
  readonly #cacheBytes: number
  readonly #startBytes: number
  /** The values that `readAhead` has read for the running operation, by address. */
  #ahead: ReadonlyMap<number, Uint8Array> | undefined

  /** With `isHeld`, the files are used only if the store has some already. */
  constructor(options: ValueOptions, { crc32 }: BytesPort, isHeld: boolean) {
    const { disk, cacheBytes = VALUES.cacheBytes, minBytes = VALUES.minBytes } = options
    assert(minBytes >= MIN_PACKED_VALUE_BYTES, 'a packed block fits into the place of its original')
    this.minBytes = minBytes
    const bufferBytes = Math.min(VALUES.bufferBytes, Math.max(VALUES.minBufferBytes, cacheBytes))
    this.writer = new ValueWriter(this.send, options.bufferBytes ?? bufferBytes)
    this.#disk = disk
    this.#crc32 = crc32
    this.#cache = new ValueCache((this.#cacheBytes = cacheBytes))
    this.#startBytes = isHeld ? Infinity : Math.min(options.startBytes ?? VALUES.startBytes, cacheBytes)
  }

  readonly send: SendRequest = (...request) => {
    this.requests.push(request)
    this.onRequest?.()
  }

  get totals(): ValueStore['atSnapshot'] {
    return { storedBytes: this.storedBytes, releasedBytes: this.releasedBytes }
  }

  /** Returns the space that a copy of the stored values needs, beyond the part of it that has arrived (R4). */
  copyBytes(now: Millis): number {
    const { incoming } = this
    return Math.max(0, this.storedBytes - (incoming !== undefined && now < incoming.until ? incoming.bytes : 0))
  }

  /** Continues at the end of the files. Call it before the first value is added. */
  open(): void {
    this.writer.beginAt(this.#disk.end)
    this.isInUse = this.writer.end > 0
  }

  /**
   * Whether large values go to the files, given that `residentBytes` of them are in memory, and may grow to `allBytes` (V5).
   * They need their space twice, because a replica counts as full unless it could receive a copy of them.
   */
  accepts(residentBytes = this.residentBytes, allBytes = residentBytes): boolean {
    const neededBytes = 2 * allBytes + VALUES.reservedBytes
    return (this.isInUse ||= residentBytes > this.#startBytes && this.freeDiskBytes >= neededBytes)
  }

  add(b: Uint8Array, start: number, end: number): ValueRef {
    assert(this.isInUse && end - start >= this.minBytes, 'only large values are stored, once the files are in use')
    return { address: this.writer.append(b, start, end), length: end - start, crc: this.#crc32(b, start, end) }
  }

  /** Notes that the state no longer has this value. It stays readable for the history and the snapshots. */
  release(value: ValueRef): void {
    const { address, length } = value
    this.storedBytes -= length
    this.releasedBytes += length
    assert(this.storedBytes >= 0, 'a value is released once')
    this.#cache.delete(address)
    if (this.lost.delete(address)) this.onLostReleased(value)
  }

  /** Describes the files for a snapshot that begins now. `open` are the values of the journal's open block. */
  mark(open: readonly ValueRef[] = [], bytes = this.storedBytes): ValueMark | undefined {
    const { end } = this.writer
    return end === 0 ? undefined : { end, bytes, open: open.map(({ address, length }) => [address, length]) }
  }

  /** The cache gives way when memory is scarce. */
  allowCache(isAllowed: boolean): void {
    this.#cache.resize(isAllowed ? this.#cacheBytes : 0)
  }

  get isFast(): boolean {
    return this.#disk.isFast
  }

  get isSlow(): boolean {
    return this.#disk.isSlow
  }

  /** Returns the CRC of bytes with the CRC `crc`, followed by the value. */
  extendCrc(crc: number, value: ValueRef): number {
    return joinCrcs(crc, value.crc, value.length)
  }

  /** Whether b[at, …) has the value's checksum. */
  matches({ length, crc }: ValueRef, b: Uint8Array, at: number): boolean {
    return this.#crc32(b, at, at + length) === crc
  }

  /** Returns a value in a buffer that never changes. It waits for the disk, and may throw a DamagedValueError. */
  read(value: ValueRef): Uint8Array {
    const cached = this.#cache.get(value.address)
    if (cached !== undefined) return cached
    const bytes = new Uint8Array(value.length)
    this.readInto(value, bytes, 0)
    this.#cache.set(value.address, bytes)
    return bytes
  }

  /** Like `read`. */
  readInto(value: ValueRef, into: Uint8Array, at: number): void {
    if (!this.fromMemory(value, into, at) && !this.#fromDisk(value, into, at)) throw new DamagedValueError(value)
  }

  get hasReadAhead(): boolean {
    return this.#ahead !== undefined
  }

  /**
   * Reads values with a pause after each, and then calls `run`, which finds them in memory. If they do not all fit, the
   * few largest are left out. So are damaged ones, which `run` may not need.
   */
  *readAhead(values: readonly ValueRef[], run: () => Iterable<void> | void): Generator<void, void, void> {
    const ahead = new Map<number, Uint8Array>()
    let total = 0
    for (const value of values.toSorted((a, b) => a.length - b.length)) {
      if (ahead.has(value.address)) continue
      if ((total += value.length) > VALUES.maxAheadBytes) break
      const bytes = new Uint8Array(value.length)
      if (this.fromMemory(value, bytes, 0) || this.#fromDisk(value, bytes, 0)) ahead.set(value.address, bytes)
      yield
    }
    let rest
    try {
      this.#ahead = ahead
      rest = run()
    } finally {
      this.#ahead = undefined
    }
    if (rest !== undefined) yield* rest
  }

  /** Copies a value for an observer, without the cache and without any effect. Returns whether it is intact. */
  peek(value: ValueRef, into: Uint8Array, at: number): boolean {
    if (!this.writer.copy(value, into, at)) this.#disk.read(value, into, at)
    return this.matches(value, into, at)
  }

  /** Appends a value to `out`. In a reply, it only leaves a gap. */
  writeTo(value: ValueRef, out: Writer): void {
    if (out === this.reply.out) return this.reply.add(value)
    const at = out.grow(value.length)
    this.readInto(value, out.buffer, at)
  }

  /**
   * Fills the gaps of the reply in progress, as `read` does. It may be paused after each. With `mayDefer`, it returns
   * those that would wait for a slow disk instead.
   */
  *completeReply(mayDefer = false): Generator<void, Gap[], void> {
    const { out } = this.reply
    const cold: Gap[] = []
    for (const gap of this.reply.take()) {
      if (!mayDefer || !this.isSlow) this.readInto(gap, out!.buffer, gap.at)
      else if (!this.fromMemory(gap, out!.buffer, gap.at)) cold.push(gap)
      yield
    }
    return cold
  }

  /** Fills the gaps whose values are in memory or on a fast disk, and returns the others. */
  fillQuickly(into: Uint8Array, gaps: readonly Gap[], isCached = false): Gap[] {
    return gaps.filter((gap) => {
      if (this.fromMemory(gap, into, gap.at)) return false
      if (!this.isFast || !this.#fromDisk(gap, into, gap.at)) return true
      if (isCached) this.#keep(gap, into)
      return false
    })
  }

  /** Like `fillQuickly`, for a caller that limits its own work. Returns whether the gap is filled. */
  fillUnlessSlow(into: Uint8Array, gap: Gap): boolean {
    return this.fromMemory(gap, into, gap.at) || (!this.isSlow && this.#fromDisk(gap, into, gap.at))
  }

  /** Fills gaps in the background. `then` receives those whose values are damaged, and may be called at once. */
  fill(
    into: Uint8Array,
    all: readonly Gap[],
    then: (damaged: readonly Gap[]) => void,
    { isCached = false, scan }: FillOptions = {},
  ): void {
    // Copies in memory are bypassed, because they would hide damage from a check of the files.
    const gaps = all.filter((gap) => this.writer.isWritten(gap) || !this.writer.copy(gap, into, gap.at))
    if (gaps.length === 0) return then(gaps)
    this.send({ op: 'readValues', into, gaps, scan }, () => {
      const damaged = gaps.filter((gap) => !this.matches(gap, into, gap.at))
      if (isCached && damaged.length === 0) for (const gap of gaps) this.#keep(gap, into)
      then(damaged)
    })
  }

  /** Copies a value if it is in memory. */
  fromMemory(value: ValueRef, into: Uint8Array, at: number): boolean {
    const cached = this.#cache.get(value.address) ?? this.#ahead?.get(value.address)
    if (cached === undefined) return this.writer.copy(value, into, at)
    assert(cached.length === value.length, 'an address names one value')
    this.cacheHits++
    into.set(cached, at)
    return true
  }

  #fromDisk(value: ValueRef, into: Uint8Array, at: number): boolean {
    this.cacheMisses++
    this.#disk.read(value, into, at)
    this.work += this.isFast ? VALUES.readWork : SLICE.work
    return this.matches(value, into, at)
  }

  #keep({ address, length, at }: Gap, from: Uint8Array): void {
    if (this.#cache.fits(length)) this.#cache.set(address, new Uint8Array(from.subarray(at, at + length)))
  }
}
