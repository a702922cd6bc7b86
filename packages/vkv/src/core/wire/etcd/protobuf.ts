// Writes etcd's KeyValue message in protobuf, so that a gateway can pass lists and events to its clients as they are.
// As in proto3, a field with the value 0 is left out. Field numbers must be below 16.
import { copyRange, type Writer } from '@coppice/protocol'
import type { KeyMeta, KeyValue } from './model.ts'

export const VARINT = 0
export const LENGTH_DELIMITED = 2

/** The field `kvs` of a RangeResponse. */
export const KVS_FIELD = 2

/** The most that the tags, numbers and lengths before a value take. */
const MAX_HEADS_BYTES = 48

/** The last lease in protobuf. Neighboring keys often share their lease, and bigints are slow. */
let lastLease = { id: 0n, bytes: [] as number[] }

/** Returns the size of a KeyValue, with its own tag and length. */
export function protobufBytes(meta: KeyMeta, keyBytes: number, valueBytes: number): number {
  const size = bodyBytes(meta, keyBytes, valueBytes)
  return headBytes(size) + size
}

/** Appends a KeyValue with the key b[start, end), up to its value. The caller appends that, and calls `endProtobuf`. */
export function beginProtobuf(
  out: Writer,
  field: number,
  meta: KeyMeta,
  b: Uint8Array,
  start: number,
  end: number,
  valueBytes: number,
): void {
  const keyBytes = end - start
  let at = out.grow(MAX_HEADS_BYTES + keyBytes)
  const to = out.buffer
  at = setHead(to, at, field, LENGTH_DELIMITED, bodyBytes(meta, keyBytes, valueBytes))
  at = setHead(to, at, 1, LENGTH_DELIMITED, keyBytes)
  copyRange(b, start, end, to, at)
  at = setHead(to, at + keyBytes, 2, VARINT, meta.createRevision)
  at = setHead(to, at, 3, VARINT, meta.modRevision)
  at = setHead(to, at, 4, VARINT, meta.version)
  out.length = setHead(to, at, 5, LENGTH_DELIMITED, valueBytes)
}

export function endProtobuf(out: Writer, { lease }: KeyMeta): void {
  if (lease !== 0n) for (const byte of leaseField(lease)) out.u8(byte)
}

/** Appends a KeyValue whose value is in memory. */
export function writeProtobuf(out: Writer, field: number, kv: KeyValue): void {
  const { key, value } = kv
  beginProtobuf(out, field, kv, key, 0, key.length, value.length)
  out.rawRange(value, 0, value.length)
  endProtobuf(out, kv)
}

/** Appends a field's tag, and its value or length. */
export function writeHead(out: Writer, field: number, wireType: number, value: number): void {
  const at = out.grow(headBytes(value))
  setHead(out.buffer, at, field, wireType, value)
}

export function headBytes(value: number): number {
  let bytes = value > 0 ? 1 : 0
  for (let limit = 1; limit <= value; limit *= 128) bytes++
  return bytes
}

/** Returns the offset after the head. */
function setHead(to: Uint8Array, at: number, field: number, wireType: number, value: number): number {
  if (value === 0) return at
  to[at++] = (field << 3) | wireType
  let rest = value
  for (; rest > 0x7f; rest = Math.floor(rest / 128)) to[at++] = (rest & 0x7f) | 0x80
  to[at] = rest
  return at + 1
}

function bodyBytes(
  { createRevision, modRevision, version, lease }: KeyMeta,
  keyBytes: number,
  valueBytes: number,
): number {
  const numbers = headBytes(createRevision) + headBytes(modRevision) + headBytes(version)
  const leaseBytes = lease === 0n ? 0 : leaseField(lease).length
  return headBytes(keyBytes) + keyBytes + numbers + headBytes(valueBytes) + valueBytes + leaseBytes
}

function leaseField(id: bigint): readonly number[] {
  if (id === lastLease.id) return lastLease.bytes
  const bytes = [(6 << 3) | VARINT]
  for (let rest = BigInt.asUintN(64, id); rest > 0n; rest >>= 7n)
    bytes.push(Number(rest & 0x7fn) | (rest > 0x7fn ? 0x80 : 0))
  lastLease = { id, bytes }
  return bytes
}
