// The answers to scans that clients repeat, from which the next repetition copies the values that have not changed
// (PROTOCOL 7 V3). They are apart from the cache, so no scan displaces the values of gets. An answer is kept only when its
// scan comes again within a few others, so the pages of a long list are never kept.
import { copyRange, sameBytes } from '@coppice/protocol'
import type { NamedGap } from './ports.ts'

const MAX_SCANS = 16

interface Kept {
  readonly bytes: Uint8Array
  /** The address of each value, and its offset in `bytes`. */
  readonly addresses: readonly number[]
  readonly offsets: readonly number[]
}

/** A scan is recognized by the key of its first value. A mistake does no harm, because an address names one value. */
interface Scan {
  readonly firstKey: Uint8Array
  kept: Kept | undefined
}

export class RepeatedScans {
  #maxBytes: number
  /** The least recent comes first. */
  readonly #scans: Scan[] = []

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  resize(maxBytes: number): void {
    this.#maxBytes = maxBytes
    let free = maxBytes
    for (const scan of this.#scans.toReversed()) {
      const bytes = scan.kept?.bytes.length ?? 0
      if (bytes > free) scan.kept = undefined
      else free -= bytes
    }
  }

  /** Fills the gaps whose values the last answer to this scan has, and returns the others. */
  fill(into: Uint8Array, gaps: readonly NamedGap[]): readonly NamedGap[] {
    const kept = this.#scans[this.#placeOf(gaps)]?.kept
    if (kept === undefined) return gaps
    const { bytes, addresses, offsets } = kept
    let places: Map<number, number> | undefined
    let next = 0
    return gaps.filter(({ address, length, at }) => {
      const place =
        addresses[next] === address ? next : (places ??= new Map(addresses.map((each, i) => [each, i]))).get(address)
      if (place === undefined) return true
      copyRange(bytes, offsets[place]!, offsets[place]! + length, into, at)
      next = place + 1
      return false
    })
  }

  /** Notes the answer to a scan. Its gaps must have been filled and verified, and their bytes must never change. */
  add(bytes: Uint8Array, gaps: readonly NamedGap[]): void {
    const place = this.#placeOf(gaps)
    if (place < 0) {
      if (this.#scans.push({ firstKey: gaps[0]!.key.slice(), kept: undefined }) > MAX_SCANS) this.#scans.shift()
      return
    }
    const { firstKey } = this.#scans.splice(place, 1)[0]!
    const kept = { bytes, addresses: gaps.map(({ address }) => address), offsets: gaps.map(({ at }) => at) }
    this.#scans.push({ firstKey, kept })
    this.resize(this.#maxBytes)
  }

  #placeOf(gaps: readonly NamedGap[]): number {
    return this.#scans.findIndex(({ firstKey }) => sameBytes(firstKey, gaps[0]!.key))
  }
}
