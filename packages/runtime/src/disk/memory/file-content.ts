// The bytes of a file in memory. Zeros at the end take no memory, so a preallocated file is cheap.

const NO_BYTES = new Uint8Array(0)
const ZEROS = new Uint8Array(128 * 1024)

/** A power failure keeps or undoes a write in units of this size. It is smaller than a sector, so that small writes tear too. */
const TEAR_BYTES = 64

export class FileContent {
  size = 0
  /** Invariant: all bytes of the file beyond this array are zero, and so are those of the array beyond `size`. */
  #bytes = NO_BYTES

  read(into: Uint8Array, at: number, length: number, offset: number): number {
    const count = Math.max(0, Math.min(length, this.size - offset))
    const stored = this.#bytes.subarray(offset, offset + count)
    into.set(stored, at)
    into.fill(0, at + stored.length, at + count)
    return count
  }

  write(bytes: Uint8Array, offset: number): void {
    const end = offset + bytes.length
    this.size = Math.max(this.size, end)
    if (end > this.#bytes.length) {
      if (bytes[0] === 0 && Buffer.compare(bytes, ZEROS.subarray(0, bytes.length)) === 0)
        return void this.#bytes.fill(0, offset)
      const grown = new Uint8Array(Math.max(end, 2 * this.#bytes.length))
      grown.set(this.#bytes)
      this.#bytes = grown
    }
    this.#bytes.set(bytes, offset)
  }

  truncate(size: number): void {
    this.#bytes.fill(0, size)
    this.size = size
  }

  copy(): FileContent {
    const copy = new FileContent()
    copy.size = this.size
    copy.#bytes = this.#bytes.slice(0, this.size)
    return copy
  }

  #equals(other: FileContent): boolean {
    const { size } = this
    return size === other.size && Buffer.compare(this.#bytes.subarray(0, size), other.#bytes.subarray(0, size)) === 0
  }

  /** Returns the content after a power failure, at which only `durable` had been flushed. `random` is in [0, 1). */
  torn(durable: FileContent, random: () => number): FileContent {
    const keptPart = randomPart(random)
    if (keptPart === 0) return durable.copy()
    const torn = this.copy()
    if (keptPart === 1 || this.#equals(durable)) return torn
    const [old, now] = [new Uint8Array(TEAR_BYTES), new Uint8Array(TEAR_BYTES)]
    for (let at = 0; at < Math.max(this.#bytes.length, durable.#bytes.length); at += TEAR_BYTES) {
      const [oldCount, count] = [
        durable.read(old.fill(0), 0, TEAR_BYTES, at),
        this.read(now.fill(0), 0, TEAR_BYTES, at),
      ]
      if (Buffer.compare(old, now) === 0 || random() < keptPart) continue
      // Space that the file has gained may hold anything.
      torn.write(old.fill(random() < 0.5 ? 0 : 0xa5, oldCount).subarray(0, Math.max(oldCount, count)), at)
    }
    const part = randomPart(random)
    torn.truncate(Math.round(durable.size + part * (this.size - durable.size)))
    return torn
  }
}

/** Returns the part of some changes that survives a power failure. It is often none or all of them. */
export function randomPart(random: () => number): number {
  return Math.min(1, Math.max(0, 2 * random() - 0.7))
}
