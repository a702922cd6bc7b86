// Appends values to the value files in batches (PROTOCOL 7 V2). A value stays in memory until it has been written. It
// need not be durable before the next snapshot, because the log has it too.
import { assert, copyRange, firstWhere } from '@coppice/protocol'
import { VALUES } from '../../tuning.ts'
import type { ValueRef } from './packing.ts'
import type { SendRequest } from './ports.ts'

/** Consecutive whole values. */
interface Batch {
  readonly address: number
  readonly bytes: Uint8Array
  length: number
}

export class ValueWriter {
  /** The address of the next value. Invariant: #durableTo <= #writtenTo <= end. */
  end = 0
  /** The reason why the last write has failed, if it has. */
  failure: string | undefined
  #writtenTo = 0
  #durableTo = 0
  readonly #send: SendRequest
  readonly #bufferBytes: number
  /** The batches that are not completely written, and the newest. They have no gaps between them. */
  readonly #batches: Batch[] = []
  readonly #spare: Uint8Array[] = []
  readonly #waiting: { readonly end: number; readonly done: () => void }[] = []
  #isWriting = false
  #isSyncing = false

  constructor(send: SendRequest, bufferBytes: number) {
    this.#send = send
    this.#bufferBytes = bufferBytes
  }

  /** The size of the values that are only in memory. */
  get pendingBytes(): number {
    return this.end - this.#writtenTo
  }

  beginAt(address: number): void {
    assert(this.#batches.length === 0, 'no value is added before the end of the value files is known')
    this.end = this.#writtenTo = this.#durableTo = address
  }

  /** Copies a value, and returns its address. */
  append(b: Uint8Array, start: number, end: number): number {
    const length = end - start
    const address = this.end
    let batch = this.#batches.at(-1)
    if (batch === undefined || batch.length + length > batch.bytes.length) {
      const reused = length <= this.#bufferBytes ? this.#spare.pop() : undefined
      batch = { address, bytes: reused ?? new Uint8Array(Math.max(length, this.#bufferBytes)), length: 0 }
      this.#batches.push(batch)
      if (this.failure === undefined) this.flush()
    }
    copyRange(b, start, end, batch.bytes, batch.length)
    batch.length += length
    this.end += length
    return address
  }

  /** Whether the value is still in memory. */
  #holds({ address }: ValueRef): boolean {
    return this.#batches.length > 0 && address >= this.#batches[0]!.address
  }

  isWritten({ address }: ValueRef): boolean {
    return address < this.#writtenTo
  }

  /** Copies a value that is still in memory. Returns false if it is only on the disk. */
  copy(value: ValueRef, into: Uint8Array, at: number): boolean {
    const batches = this.#batches
    const { address, length } = value
    if (!this.#holds(value)) return false
    const batch = batches[firstWhere(batches, (each) => each.address > address) - 1]!
    const from = address - batch.address
    // The reference may come from a damaged block.
    if (from + length > batch.length) return false
    copyRange(batch.bytes, from, from + length, into, at)
    return true
  }

  /** Calls `done` when all values so far are durable, which may be at once. */
  sync(done: () => void): void {
    if (this.#durableTo === this.end) return done()
    this.#waiting.push({ end: this.end, done })
    this.flush()
  }

  /** Starts the write and the sync that are due. */
  flush(): void {
    const to = Math.max(this.#batches.at(-1)?.address ?? 0, this.#waiting.at(-1)?.end ?? 0)
    if (!this.#isWriting && this.#writtenTo < to) this.#write(to)
    if (!this.#isSyncing && this.#writtenTo >= (this.#waiting[0]?.end ?? Infinity)) this.#sync()
  }

  #write(to: number): void {
    const address = this.#writtenTo
    const parts: Uint8Array[] = []
    let end = address
    for (const batch of this.#batches) {
      if (end >= to || end - address >= VALUES.maxWriteBytes) break
      if (batch.address + batch.length <= end) continue
      assert(batch.address <= end, 'the values are written without a gap')
      parts.push(batch.bytes.subarray(end - batch.address, batch.length))
      end = batch.address + batch.length
    }
    this.#isWriting = true
    this.#send({ op: 'appendValues', address, parts }, (error) => {
      this.#isWriting = false
      this.failure = error
      if (error !== undefined) return
      this.#writtenTo = end
      while (this.#batches.length > 1 && this.#batches[1]!.address <= end) {
        const { bytes } = this.#batches.shift()!
        if (bytes.length === this.#bufferBytes && this.#spare.length < VALUES.maxSpareBuffers) this.#spare.push(bytes)
      }
      this.flush()
    })
  }

  #sync(): void {
    const end = this.#writtenTo
    this.#isSyncing = true
    this.#send({ op: 'syncValues' }, (error) => {
      // The host stops the replica. A later sync could succeed although these values are lost.
      if (error !== undefined) return
      this.#isSyncing = false
      this.#durableTo = end
      while ((this.#waiting[0]?.end ?? Infinity) <= end) this.#waiting.shift()!.done()
      this.flush()
    })
  }
}
