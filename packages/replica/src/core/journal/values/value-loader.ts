// Finds the bytes of a large value (PROTOCOL 7 V3): in memory, then on the local disk, and then at another replica. Every
// copy is verified against the reference, so no result depends on where it came from.
import { assert } from '@coppice/protocol'
import { VALUES } from '../../tuning.ts'
import { bytesIn, type ValueRef } from './packing.ts'
import type { NamedGap, NamedValue, ValueDisk } from './ports.ts'
import { RepeatedScans } from './repeated-scans.ts'
import { ValueCache } from './value-cache.ts'
import type { ValueStore } from './value-store.ts'

/** The memory for repeated scans, as a part of that of the cache. */
const SCANS_PART = 1 / 4

type Files = Pick<ValueStore, 'fill' | 'lost' | 'matches' | 'suspect' | 'writer'>

/** Calls `then` in a later step with a verified copy, or with undefined if no other replica has one. */
type AskPeers = (value: NamedValue, then: (copy: Uint8Array | undefined) => void) => void

export const namedGapAt = (at: number, { address, length, crc, key, version }: NamedValue): NamedGap => ({
  at,
  address,
  length,
  crc,
  key,
  version,
})

/** Places values one after another in a new buffer. `views` has the bytes of each, once the gaps are filled. */
export function bufferFor(values: readonly NamedValue[]): { into: Uint8Array; gaps: NamedGap[]; views: Uint8Array[] } {
  const into = new Uint8Array(bytesIn(values))
  const gaps: NamedGap[] = []
  let at = 0
  for (const value of values) {
    gaps.push(namedGapAt(at, value))
    at += value.length
  }
  return { into, gaps, views: gaps.map((gap) => into.subarray(gap.at, gap.at + gap.length)) }
}

export class ValueLoader {
  /** The numbers of reads that found their value in memory, and of those that did not. */
  readonly counts = { hits: 0, misses: 0 }
  /** Counts the reads of `copy`, in the units of `Slicing.work`. */
  work = 0
  /** The values of recent small queries and entries. */
  readonly cache: ValueCache
  readonly scans: RepeatedScans
  /** The values that have been loaded for operations that are about to be applied. */
  readonly ahead = new ValueCache(VALUES.maxAheadBytes)
  readonly #files: Files
  readonly #disk: ValueDisk
  /** Undefined until a core runs. Until then nobody is served, so `copy` waits for the disk. */
  #askPeers: AskPeers | undefined

  constructor(files: Files, disk: ValueDisk, cacheBytes: number) {
    this.#files = files
    this.#disk = disk
    this.cache = new ValueCache(cacheBytes)
    this.scans = new RepeatedScans(cacheBytes * SCANS_PART)
  }

  resize(cacheBytes: number): void {
    this.cache.resize(cacheBytes)
    this.scans.resize(cacheBytes * SCANS_PART)
  }

  get isConnected(): boolean {
    return this.#askPeers !== undefined
  }

  connect(askPeers: AskPeers): void {
    this.#askPeers = askPeers
  }

  /** Copies a value if it is in memory. */
  fromMemory(value: ValueRef, into: Uint8Array, at: number): boolean {
    const cached = this.cache.get(value.address) ?? this.ahead.get(value.address)
    if (cached === undefined) return this.#files.writer.copy(value, into, at)
    assert(cached.length === value.length, 'an address names one value')
    into.set(cached, at)
    return true
  }

  /** Copies a value if it is available at once. Otherwise the caller must use `load`. */
  copy(value: ValueRef, into: Uint8Array, at: number): boolean {
    if (this.fromMemory(value, into, at)) {
      this.counts.hits++
      return true
    }
    if (!this.#disk.read(value, into, at, !this.isConnected)) return false
    this.counts.misses++
    this.work += VALUES.readWork
    return this.#files.matches(value, into, at)
  }

  /**
   * Fills gaps in the background. `then` receives those of which no intact copy was found, and may be called at once.
   * Other replicas are asked for the damaged values that `mayAsk` selects.
   */
  load(
    into: Uint8Array,
    gaps: readonly NamedGap[],
    then: (missing: readonly NamedGap[]) => void,
    mayAsk = ({ address }: NamedGap): boolean => !this.#files.lost.has(address),
    isScan = gaps.length > VALUES.maxCachedPerQuery,
  ): void {
    const cold = gaps.filter((gap) => !this.fromMemory(gap, into, gap.at))
    this.counts.hits += gaps.length - cold.length
    this.counts.misses += cold.length
    const onRead = (damaged: readonly NamedGap[]): void => {
      for (const gap of damaged) this.#files.suspect(gap)
      if (!this.isConnected) return then(damaged)
      const unasked = damaged.filter((gap) => !mayAsk(gap))
      this.#fetch(into, damaged.filter(mayAsk), unasked, then)
    }
    this.#files.fill(into, cold, onRead, isScan ? 'range' : undefined)
  }

  /** Adds values to `ahead`, and returns false at the first that is not available at once. */
  preloadNow(values: readonly ValueRef[]): boolean {
    const cold: ValueRef[] = []
    for (const value of values) {
      const known = this.cache.get(value.address) ?? this.ahead.get(value.address)
      if (known === undefined) cold.push(value)
      else this.ahead.set(value.address, known)
    }
    // A buffer for each value would cost more than reading it from the page cache.
    const into = new Uint8Array(bytesIn(cold))
    let at = 0
    for (const value of cold) {
      if (!this.copy(value, into, at)) return false
      this.ahead.set(value.address, into.subarray(at, at + value.length))
      at += value.length
    }
    return true
  }

  /** Like `load`, but adds the values to `ahead`. They are for writes, which never count as scans. */
  preload(
    values: readonly NamedValue[],
    then: (missing: readonly NamedValue[]) => void,
    mayAsk?: (value: NamedValue) => boolean,
  ): void {
    if (values.length === 0) return then(values)
    const { into, gaps, views } = bufferFor(values)
    const keep = (notFound: readonly NamedGap[]): void => {
      const missing = new Set(notFound)
      for (const [i, gap] of gaps.entries()) if (!missing.has(gap)) this.ahead.set(gap.address, views[i]!)
      then(notFound)
    }
    this.load(into, gaps, keep, mayAsk, false)
  }

  /** Asks for a few values at a time, so that a large read does not keep others from the peers. */
  #fetch(into: Uint8Array, gaps: readonly NamedGap[], missing: NamedGap[], then: (missing: NamedGap[]) => void): void {
    if (gaps.length === 0) return then(missing)
    const asked = gaps.slice(0, VALUES.maxFetches)
    let unanswered = asked.length
    for (const gap of asked) {
      this.#askPeers!(gap, (copy) => {
        if (copy === undefined) missing.push(gap)
        else into.set(copy, gap.at)
        unanswered--
        if (unanswered === 0) this.#fetch(into, gaps.slice(asked.length), missing, then)
      })
    }
  }
}
