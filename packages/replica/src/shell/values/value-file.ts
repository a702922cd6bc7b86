// One value file (PROTOCOL 7 V4). It holds the values of a range of addresses, and has one of two forms:
//
//   FROM.values       the appended bytes, and nothing else
//   FROM-TO.values    what compaction has kept: u32 CRC of the index · index · the bytes of the runs
//   index:            u32 n · n × (u53 address · u32 length), one entry for each run of adjacent values
import { crc32 } from 'node:zlib'
import { readU32, readU53, writeU32, writeU53 } from '@coppice/protocol'
import type { DiskFile } from '@coppice/runtime/server'
import { correctBit } from '../../core/journal/values/checksum.ts'
import { bytesIn } from '../../core/journal/values/packing.ts'
import { writeAll } from '../store/write-all.ts'
import type { Run } from '../../core/journal/values/sweep.ts'

const NAME = /^(\d{16})(?:-(\d{16}))?\.values$/
const HEAD_BYTES = 8
const RUN_BYTES = 12

export function nameOf(from: number, to?: number): string {
  const digits = (address: number): string => String(address).padStart(16, '0')
  return `${digits(from)}${to === undefined ? '' : `-${digits(to)}`}.values`
}

export const isValueFile = (name: string): boolean => NAME.test(name)

export function encodeIndex(runs: readonly Run[]): Uint8Array {
  const index = new Uint8Array(HEAD_BYTES + RUN_BYTES * runs.length)
  writeU32(index, 4, runs.length)
  for (const [i, { address, length }] of runs.entries()) {
    writeU53(index, HEAD_BYTES + RUN_BYTES * i, address)
    writeU32(index, HEAD_BYTES + RUN_BYTES * i + 8, length)
  }
  writeU32(index, 0, crc32(index.subarray(4)))
  return index
}

export class ValueFile {
  readonly name: string
  /** The open file. The handle is replaced when a deleted file is restored. */
  handle: DiskFile
  readonly from: number
  size: number
  /** Whether an append has found the file truncated, which its size no longer shows. */
  wasCut = false
  readonly #to: number | undefined
  /** The address and the offset of each run of a compacted file. A last offset marks the end. */
  #addresses = new Float64Array(0)
  #offsets = new Uint32Array(1)

  constructor(name: string, handle: DiskFile, size: number) {
    const [, from, to] = NAME.exec(name)!
    this.name = name
    this.handle = handle
    this.size = size
    this.from = Number(from)
    this.#to = to === undefined ? undefined : Number(to)
  }

  get isCompacted(): boolean {
    return this.#to !== undefined
  }

  /** The end of the file's range of addresses. */
  get to(): number {
    return this.#to ?? this.from + this.size
  }

  /**
   * Reads the index of a compacted file. One flipped bit is corrected, because it would cost all values of the file.
   * After more damage it returns false, and the file has no values.
   */
  async loadIndex(): Promise<boolean> {
    const head = new Uint8Array(HEAD_BYTES)
    await this.handle.read(head, 0, HEAD_BYTES, 0)
    const stated = readU32(head, 4)
    let index = await this.#readIndex(stated)
    for (let bit = 0; index === undefined && bit < 32; bit++) index = await this.#readIndex((stated ^ (1 << bit)) >>> 0)
    if (index === undefined) return false
    const count = readU32(index, 4)
    this.#addresses = new Float64Array(count)
    this.#offsets = new Uint32Array(count + 1).fill(index.length, 0, 1)
    for (let i = 0, at = HEAD_BYTES; i < count; i++, at += RUN_BYTES) {
      this.#addresses[i] = readU53(index, at)
      this.#offsets[i + 1] = this.#offsets[i]! + readU32(index, at + 8)
    }
    return true
  }

  /** Returns the index if it has `count` runs, and at most one flipped bit. */
  async #readIndex(count: number): Promise<Uint8Array | undefined> {
    if (HEAD_BYTES + RUN_BYTES * count > this.size) return undefined
    const index = new Uint8Array(HEAD_BYTES + RUN_BYTES * count)
    await this.handle.read(index, 0, index.length, 0)
    const isStated = readU32(index, 4) === count
    writeU32(index, 4, count)
    const difference = crc32(index.subarray(4)) ^ readU32(index, 0)
    return difference === 0 || (isStated && correctBit(index.subarray(HEAD_BYTES), difference)) ? index : undefined
  }

  /** Writes the index again if it has changed since it was loaded. Returns whether it did. */
  async restoreIndex(): Promise<boolean> {
    const offsets = this.#offsets
    if (offsets[0] === 0) return false
    const stored = new Uint8Array(offsets[0]!)
    await this.handle.read(stored, 0, stored.length, 0)
    if (crc32(stored.subarray(4)) === readU32(stored, 0)) return false
    const runs = Array.from(this.#addresses, (address, i) => ({ address, length: offsets[i + 1]! - offsets[i]! }))
    await writeAll(this.handle, [encodeIndex(runs)], 0)
    await this.handle.flush()
    return true
  }

  /** Returns the offset of a value, or -1 if the file does not have all of it. */
  offsetOf({ address, length }: Readonly<Run>): number {
    if (!this.isCompacted) return address >= this.from && address + length <= this.to ? address - this.from : -1
    const run = lastUpTo(this.#addresses, address)
    if (run < 0) return -1
    const offset = this.#offsets[run]! + address - this.#addresses[run]!
    return offset + length <= Math.min(this.#offsets[run + 1]!, this.size) ? offset : -1
  }

  /** The inverse of `offsetOf`. */
  addressAt(offset: number): number {
    if (!this.isCompacted) return this.from + offset
    const run = lastUpTo(this.#offsets, offset)
    return this.#addresses[run]! + offset - this.#offsets[run]!
  }

  /** Appends to the file. After a failure, `size` is unchanged, and the next call overwrites what was written. */
  async append(parts: readonly Uint8Array[]): Promise<void> {
    if (this.handle.stat().size < this.size) this.wasCut = true
    await writeAll(this.handle, parts, this.size)
    this.size += bytesIn(parts)
  }
}

/** Returns the position of the last of the ascending numbers that is at most `limit`, or -1. */
function lastUpTo(numbers: Float64Array | Uint32Array, limit: number): number {
  let low = 0
  for (let high = numbers.length; low < high;) {
    const middle = (low + high) >>> 1
    if (numbers[middle]! <= limit) low = middle + 1
    else high = middle
  }
  return low - 1
}
