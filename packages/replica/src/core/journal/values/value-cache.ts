// The recently read values, within a limit (PROTOCOL 7 V3). There are two generations, and a hit moves a value into the
// younger one. Buffers are never reused, so a reader may keep one.
import type { Gap } from './packing.ts'

/** The memory of a buffer's objects and of its entry in a map. */
const ENTRY_BYTES = 256

export class ValueCache {
  #generationBytes: number
  #young = new Map<number, Uint8Array>()
  #old = new Map<number, Uint8Array>()
  #youngBytes = 0

  constructor(maxBytes: number) {
    this.#generationBytes = maxBytes / 2
  }

  resize(maxBytes: number): void {
    if (maxBytes / 2 < this.#generationBytes) {
      this.age()
      this.age()
    }
    this.#generationBytes = maxBytes / 2
  }

  fits(length: number): boolean {
    return length + ENTRY_BYTES <= this.#generationBytes
  }

  get(address: number): Uint8Array | undefined {
    const young = this.#young.get(address)
    if (young !== undefined) return young
    const old = this.#old.get(address)
    if (old !== undefined) this.set(address, old)
    return old
  }

  set(address: number, value: Uint8Array): void {
    if (!this.fits(value.length)) return
    this.delete(address)
    if (this.#youngBytes + value.length + ENTRY_BYTES > this.#generationBytes) this.age()
    this.#young.set(address, value)
    this.#youngBytes += value.length + ENTRY_BYTES
  }

  /** Adds a copy of the value that fills a gap, unless the cache has it. */
  keep({ address, length, at }: Gap, from: Uint8Array): void {
    if (this.fits(length) && !this.#young.has(address))
      this.set(address, new Uint8Array(from.subarray(at, at + length)))
  }

  delete(address: number): void {
    const young = this.#young.get(address)
    if (young === undefined) return void this.#old.delete(address)
    this.#young.delete(address)
    this.#youngBytes -= young.length + ENTRY_BYTES
  }

  /** Drops the values that have not been used since the last call. */
  age(): void {
    this.#old = this.#young
    this.#young = new Map()
    this.#youngBytes = 0
  }
}
