// The binary encoding of data: a tag, then the content. Equal data in equal order has equal bytes on every host.
import { MAX_OPERATION_BYTES, writeU32, type BytesPort, type Writer } from '@coppice/protocol'
import {
  illFormed,
  isAtom,
  isPlain,
  isWellFormed,
  MAX_DEPTH,
  notAtom,
  notData,
  pathOf,
  stateError,
  tooDeep,
} from './data.ts'
import { isDate } from './dates.ts'
import { pooled } from './pooled.ts'

export const TAG = {
  undefined: 0,
  null: 1,
  false: 2,
  true: 3,
  /** An integer from 0 to 2^32 − 1. */
  u32: 4,
  double: 5,
  bigint: 6,
  text: 7,
  date: 8,
  bytes: 9,
  array: 10,
  object: 11,
  map: 12,
  set: 13,
  // The remaining tags appear only in snapshots, from log format 5 on.
  buffer: 14,
  /** An object without a prototype. */
  dictionary: 15,
  /** A missing element of a sparse array. */
  hole: 16,
} as const

const TWO_32 = 0x1_0000_0000
/** Up to this length, a loop encodes a string faster than the native functions. Most property names are this short. */
const SHORT_TEXT = 32

const double = new Float64Array(1)
const doubleBytes = new Uint8Array(double.buffer)

/**
 * Appends the encoding of `value` to `out`. Throws a NoDataError with the path of any invalid part, or a StateError if
 * the encoding would not fit into a message. `root` is the start of that path, and `depth` is the nesting level of
 * `value`.
 */
export function encodeData(value: unknown, out: Writer, port: BytesPort, root = '', depth = 0): void {
  new Encoder(out, port, root).value(value, depth)
}

/** Returns the length of the encoding of valid data, whatever its size and depth. */
export const encodedSize = (value: unknown, port: BytesPort): number =>
  pooled((out) => new Encoder(out, port, '', Infinity).value(value, -Infinity)).length

export class Encoder {
  readonly #out: Writer
  readonly #port: BytesPort
  readonly #root: string
  readonly #limit: number
  /** The path from the root to the current value. The string form is built only for an error. */
  readonly #keys: unknown[] = []

  constructor(out: Writer, port: BytesPort, root = '', maxBytes = MAX_OPERATION_BYTES) {
    this.#out = out
    this.#port = port
    this.#root = root
    this.#limit = out.length + maxBytes
  }

  value(value: unknown, depth = 0): void {
    const out = this.#out
    switch (typeof value) {
      case 'undefined':
        return out.u8(TAG.undefined)
      case 'boolean':
        return out.u8(value ? TAG.true : TAG.false)
      case 'number':
        return this.#number(value)
      case 'string':
        out.u8(TAG.text)
        return this.text(value)
      case 'bigint':
        out.u8(TAG.bigint)
        return this.text(value.toString())
      case 'object':
        if (value === null) return out.u8(TAG.null)
        if (depth > MAX_DEPTH) throw tooDeep(this.#path)
        return this.#object(value, depth + 1)
      default:
        throw notData(this.#path, value)
    }
  }

  /** Writes a string without a tag. */
  text(text: string): void {
    this.#reserve(text.length)
    if (text.length <= SHORT_TEXT && this.#ascii(text)) return
    if (!isWellFormed(text)) throw illFormed(this.#path, text)
    const out = this.#out
    const length = this.#port.utf8Length(text)
    this.#reserve(length)
    out.u32(length)
    const at = out.grow(length)
    this.#port.writeUtf8(out.buffer, text, at)
  }

  /** Returns false, and writes nothing, if the text is not ASCII. */
  #ascii(text: string): boolean {
    const out = this.#out
    const start = out.grow(4 + text.length)
    const { buffer } = out
    let bits = 0
    writeU32(buffer, start, text.length)
    for (let i = 0; i < text.length; i++) {
      const unit = text.charCodeAt(i)
      buffer[start + 4 + i] = unit
      bits |= unit
    }
    if (bits >= 0x80) out.length = start
    return bits < 0x80
  }

  get #path(): string {
    return pathOf(this.#root, this.#keys)
  }

  #reserve(bytes: number): void {
    if (this.#out.length + bytes <= this.#limit) return
    const subject = this.#root === '' ? 'the value' : this.#root
    throw stateError('TOO_LARGE', `${subject} exceeds the message size limit of ${MAX_OPERATION_BYTES} bytes`)
  }

  #number(value: number): void {
    const isU32 = value >= 0 && value < TWO_32 && Number.isInteger(value) && !Object.is(value, -0)
    this.#out.u8(isU32 ? TAG.u32 : TAG.double)
    if (isU32) this.#out.u32(value)
    else this.#double(value)
  }

  #double(value: number): void {
    // Write every NaN in one canonical form, because the bits of a computed NaN depend on the CPU.
    double[0] = Number.isNaN(value) ? NaN : value
    this.#out.raw(doubleBytes)
  }

  #atom(value: unknown): void {
    if (!isAtom(value)) throw notAtom(this.#path, value)
    this.value(value)
  }

  #child(key: unknown, value: unknown, depth: number): void {
    this.#keys.push(key)
    this.value(value, depth)
    this.#keys.pop()
    this.#reserve(0)
  }

  #header(tag: number, count: number): void {
    this.#reserve(count)
    this.#out.u8(tag)
    this.#out.u32(count)
  }

  #object(value: object, depth: number): void {
    if (Array.isArray(value)) {
      const { length } = value
      this.#header(TAG.array, length)
      for (let i = 0; i < length; i++) this.#child(i, value[i], depth)
    } else if (value instanceof Map) {
      this.#header(TAG.map, value.size)
      for (const [key, each] of value) {
        this.#atom(key)
        this.#child(key, each, depth)
      }
    } else if (value instanceof Set) {
      this.#header(TAG.set, value.size)
      for (const each of value) this.#atom(each)
      this.#reserve(0)
    } else if (value instanceof Uint8Array) {
      this.#header(TAG.bytes, value.length)
      this.#out.raw(value)
    } else if (isDate(value)) {
      this.#out.u8(TAG.date)
      this.#double(value.getTime())
    } else if (isPlain(value)) {
      const names = Object.keys(value)
      this.#header(TAG.object, names.length)
      for (const name of names) {
        this.text(name)
        this.#child(name, (value as Record<string, unknown>)[name], depth)
      }
    } else {
      throw notData(this.#path, value)
    }
  }
}
