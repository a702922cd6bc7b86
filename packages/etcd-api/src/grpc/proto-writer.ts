// Writes a protobuf message field by field into a reused buffer, for the direct path. As in proto3, a field that has
// its default value is left out. Field numbers must be below 16.
import { Writer } from '@coppice/protocol'
import { readU32, writeU32 } from '@coppice/runtime/server'
import { asBuffer, LENGTH_DELIMITED, VARINT } from '../schema/fields.ts'
import type { Header } from '../schema/kv.ts'
import { PREFIX_BYTES } from './frames.ts'

/** Room for the prefix and the header of a response. */
const HEADER_BYTES = 64

export class ProtoWriter {
  readonly #capacity: number
  readonly #out: Writer
  /** The encoded IDs of the last response header. They are the same in every response of a replica. */
  #ids = { clusterId: 0n, memberId: 0n, bytes: new Uint8Array(0) as Uint8Array }

  constructor(capacity: number) {
    this.#capacity = capacity
    this.#out = new Writer(capacity)
  }

  /** With `expectedBytes`, the buffer of a large message is allocated only once. */
  beginFrame(expectedBytes = 0): void {
    if (expectedBytes > this.#out.buffer.length) this.#out.buffer = new Uint8Array(expectedBytes + HEADER_BYTES)
    this.#out.reset()
    this.#out.u8(0)
    this.#out.grow(4)
  }

  /** Returns the message with its gRPC prefix. */
  endFrame(): Uint8Array {
    const out = this.#out
    const { length } = out
    out.length = 1
    writeU32(out, length - PREFIX_BYTES)
    out.length = length
    return out.buffer.length > this.#capacity ? out.giveAway(this.#capacity) : Buffer.from(out.view())
  }

  /** Like `endFrame`, with `fields` inserted at the offset `at`. They are not copied. */
  endFrameAround(at: number, fields: Uint8Array): Uint8Array[] {
    const frame = asBuffer(this.endFrame())
    frame.writeUInt32BE(frame.length - PREFIX_BYTES + fields.length, 1)
    return [frame.subarray(0, at), fields, frame.subarray(at)]
  }

  get length(): number {
    return this.#out.length
  }

  header({ clusterId = 0n, memberId = 0n, revision = 0, raftTerm = 0 }: Header): void {
    const out = this.#out
    const header = this.begin(1)
    if (clusterId === this.#ids.clusterId && memberId === this.#ids.memberId)
      out.rawRange(this.#ids.bytes, 0, this.#ids.bytes.length)
    else {
      const start = out.length
      this.#uint64(1, Number(clusterId >> 32n), Number(BigInt.asUintN(32, clusterId)))
      this.#uint64(2, Number(memberId >> 32n), Number(BigInt.asUintN(32, memberId)))
      this.#ids = { clusterId, memberId, bytes: out.buffer.slice(start, out.length) }
    }
    this.integer(3, revision)
    this.integer(4, raftTerm)
    this.end(header)
  }

  /** `value` must not be negative. */
  integer(field: number, value: number): void {
    this.#uint64(field, Math.floor(value / 2 ** 32), value >>> 0)
  }

  /** Writes the integer in the eight bytes at `b[at]`. */
  bigEndian64(field: number, b: Uint8Array, at: number): void {
    this.#uint64(field, readU32(b, at), readU32(b, at + 4))
  }

  bytes(field: number, b: Uint8Array, start: number, end: number): void {
    if (end === start) return
    this.#out.u8((field << 3) | LENGTH_DELIMITED)
    this.#varint(0, end - start)
    this.#out.rawRange(b, start, end)
  }

  /**
   * Begins a nested message, and returns the handle for `end`. If `expectedBytes` is close to its length, the message
   * need not be moved to fit its length prefix.
   */
  begin(field: number, expectedBytes = 0): number {
    this.#out.u8((field << 3) | LENGTH_DELIMITED)
    const reserved = varintBytes(expectedBytes)
    const at = this.#out.grow(reserved)
    this.#out.buffer[at] = reserved
    return at
  }

  end(at: number): void {
    const out = this.#out
    const start = at + out.buffer[at]!
    const length = out.length - start
    const shift = at + varintBytes(length) - start
    if (shift > 0) out.grow(shift)
    if (shift !== 0) out.buffer.copyWithin(start + shift, start, start + length)
    out.length = at
    this.#varint(0, length)
    out.length += length
  }

  #uint64(field: number, high: number, low: number): void {
    if (high === 0 && low === 0) return
    this.#out.u8((field << 3) | VARINT)
    this.#varint(high, low)
  }

  #varint(high: number, low: number): void {
    while (high > 0 || low > 0x7f) {
      this.#out.u8(low | 0x80)
      low = ((low >>> 7) | (high << 25)) >>> 0
      high >>>= 7
    }
    this.#out.u8(low)
  }
}

function varintBytes(value: number): number {
  return Math.ceil((32 - Math.clz32(value | 1)) / 7)
}
