// The field types of protobuf, each with its binary encoding and its JSON mapping. One description of a
// message therefore serves both gRPC and the JSON gateway.
import { EMPTY_BYTES } from '@coppice/protocol'
import type { Reader, Writer } from 'protobufjs/minimal.js'
import type { Part } from './paged-list.ts'

export const VARINT = 0
export const LENGTH_DELIMITED = 2

/**
 * A scratch buffer for splitting a 64-bit integer into 32-bit halves without bigint arithmetic, which allocates. Speed
 * matters because every response header has two 64-bit integers.
 */
const HALVES = new DataView(new ArrayBuffer(8))

/**
 * Thrown when a value in a request is not valid for its field. Each enclosing message adds its field name to `path` as
 * the error propagates.
 */
export class FieldError extends Error {
  readonly path: (string | number)[] = []
}

/** `In` is the type of decoded values, and `Out` the type of values that can be encoded. */
export interface FieldType<In, Out = In> {
  readonly wireType: number
  /** The default value, which an absent field has. A field with this value is omitted when encoding. */
  readonly zero: In
  write(w: Writer, value: Out): void
  /** `depth` counts the enclosing messages. */
  read(r: Reader, depth: number): In
  /** Only for messages: encodes the fields of a value that may contain paged lists, without a length prefix. */
  split?(value: Out): Part[]
  toJson(value: Out): unknown
  fromJson(json: unknown, depth: number): In
}

/** A 64-bit integer of which all bits matter, such as a lease ID. */
export const int64 = bigInteger(true)
export const uint64 = bigInteger(false)

/** A 64-bit integer that is a revision or a count. Values beyond 2^53 are clamped. */
export const integer: FieldType<number> = {
  wireType: VARINT,
  zero: 0,
  write: (w, value) => w.int64(value),
  read: (r) => {
    const { low, high } = readHalves(r)
    return clamp(high * 2 ** 32 + (low >>> 0))
  },
  toJson: String,
  fromJson: (json) => clamp(Number(int64.fromJson(json, 0))),
}

export const uint32: FieldType<number> = {
  wireType: VARINT,
  zero: 0,
  write: (w, value) => w.uint32(value),
  read: (r) => r.uint32(),
  toJson: (value) => value,
  fromJson: (json) => integer.fromJson(json, 0),
}

export const bool: FieldType<boolean> = {
  wireType: VARINT,
  zero: false,
  write: (w, value) => w.bool(value),
  read: (r) => r.bool(),
  toJson: (value) => value,
  fromJson: (json) => (typeof json === 'boolean' ? json : fail('must be true or false')),
}

export const string: FieldType<string> = {
  wireType: LENGTH_DELIMITED,
  zero: '',
  write: (w, value) => w.string(value),
  read: (r) => asBuffer(r.bytes()).toString(),
  toJson: (value) => value,
  fromJson: (json) => (typeof json === 'string' ? json : fail('must be a string')),
}

export const bytes: FieldType<Uint8Array> = {
  wireType: LENGTH_DELIMITED,
  zero: EMPTY_BYTES,
  write: (w, value) => w.bytes(value),
  read: (r) => r.bytes(),
  toJson: (value) => asBuffer(value).toString('base64'),
  fromJson: (json) => {
    if (typeof json !== 'string' || json.length % 4 !== 0) return fail('must be base64')
    const padding = json.endsWith('==') ? 2 : json.endsWith('=') ? 1 : 0
    // Search for an invalid character, because a pattern that matches the whole string would overflow the stack on
    // large values.
    if (/[^A-Za-z0-9+/]/.test(json.slice(0, json.length - padding))) return fail('must be base64')
    return Buffer.from(json, 'base64')
  },
}

/** An enum whose values are numbered from 0 in the given order. */
export function enumOf(...names: readonly string[]): FieldType<number> {
  const checked = (value: unknown): number =>
    typeof value === 'number' && names[value] !== undefined ? value : fail(`must be one of ${names.join(', ')}`)
  return {
    wireType: VARINT,
    zero: 0,
    write: (w, value) => w.uint32(value),
    read: (r) => checked(r.int32()),
    toJson: (value) => names[value],
    fromJson: (json) => checked(typeof json === 'string' ? names.indexOf(json) : json),
  }
}

export function asBuffer(view: Uint8Array): Buffer {
  return Buffer.from(view.buffer, view.byteOffset, view.length)
}

export function fail(reason: string): never {
  throw new FieldError(reason)
}

function bigInteger(signed: boolean): FieldType<bigint> {
  const wrap = (value: bigint): bigint => (signed ? BigInt.asIntN(64, value) : BigInt.asUintN(64, value))
  return {
    wireType: VARINT,
    zero: 0n,
    write: (w, value) => {
      HALVES.setBigUint64(0, value)
      w.uint64({ high: HALVES.getInt32(0), low: HALVES.getInt32(4), unsigned: true })
    },
    read: (r) => {
      const { low, high } = readHalves(r)
      return wrap((BigInt(high) << 32n) | BigInt(low >>> 0))
    },
    toJson: String,
    fromJson: (json) => {
      const isInteger = typeof json === 'string' ? /^-?\d{1,20}$/.test(json) : Number.isInteger(json)
      if (!isInteger) return fail('must be an integer, as a number or as a string')
      const value = BigInt(json as string | number)
      return wrap(value) === value ? value : fail('must be a 64-bit integer')
    },
  }
}

/**
 * Reads a 64-bit varint as two 32-bit halves. `Reader.int64` is not used, because it rounds to a double whenever
 * protobufjs fails to load its optional `long` library.
 */
function readHalves(r: Reader): { low: number; high: number } {
  let low = 0
  let high = 0
  for (let shift = 0; shift < 70 && r.pos < r.len; shift += 7) {
    const byte = r.buf[r.pos++]!
    const bits = byte & 0x7f
    if (shift < 32) low |= bits << shift
    if (shift >= 28) high |= shift === 28 ? bits >> 4 : bits << (shift - 32)
    if (byte < 0x80) return { low, high }
  }
  return fail('an integer is cut off or too long')
}

function clamp(value: number): number {
  return Math.max(-Number.MAX_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, value))
}
