// The key names and values of a benchmark. Names are built before the measurement, unless there are too many. Values
// rotate through a few random buffers, so that no layer can compress or share them.
import { randomFillSync } from 'node:crypto'

const MAX_PREPARED_NAMES = 200_000
const DIGITS = 9
const MAX_VALUES = 256
const VALUES_BYTES = 4 * 1024 * 1024

export interface DatasetOptions {
  readonly keys: number
  readonly valueBytes: number
  /** The id of this run, which separates its inserted keys from those of other runs. */
  readonly run: string
}

export class Dataset {
  readonly keys: number
  readonly valueBytes: number
  /** The prefix of all loaded keys. Each value size has its own prefix. */
  readonly prefix: string
  readonly #insertPrefix: string
  readonly #names: readonly string[]
  readonly #values: readonly Buffer[]
  #turn = 0

  constructor({ keys, valueBytes, run }: DatasetOptions) {
    this.keys = keys
    this.valueBytes = valueBytes
    this.prefix = `bench/${valueBytes}/`
    this.#insertPrefix = `bench-inserted/${run}/`
    this.#names = Array.from({ length: keys <= MAX_PREPARED_NAMES ? keys : 0 }, (_, n) => flat(this.#nameOf(n)))
    const values = Math.max(1, Math.min(MAX_VALUES, Math.floor(VALUES_BYTES / Math.max(valueBytes, 1))))
    const bytes = randomFillSync(Buffer.allocUnsafeSlow(values * valueBytes))
    this.#values = Array.from({ length: values }, (_, n) => bytes.subarray(n * valueBytes, (n + 1) * valueBytes))
  }

  name(key: number): string {
    return this.#names[key] ?? this.#nameOf(key)
  }

  /** Returns the key number of a name under `prefix`, or undefined if the name is not in the dataset. */
  keyOf(name: string): number | undefined {
    const key = Number(name.slice(this.prefix.length))
    return Number.isInteger(key) && key < this.keys && name === this.name(key) ? key : undefined
  }

  /**
   * Returns the next value, which the caller must not modify. The value is a Buffer, because some clients accept
   * nothing else.
   */
  value(): Uint8Array {
    this.#turn = this.#turn + 1 < this.#values.length ? this.#turn + 1 : 0
    return this.#values[this.#turn]!
  }

  #nameOf(key: number): string {
    return `${key < this.keys ? this.prefix : this.#insertPrefix}${String(key).padStart(DIGITS, '0')}`
  }
}

/** Flattens a string that V8 stores as a tree of concatenated parts. */
function flat(text: string): string {
  return Buffer.from(text, 'latin1').toString('latin1')
}
