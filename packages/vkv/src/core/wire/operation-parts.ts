// The building blocks of operations and queries (PROTOCOL 9): two-byte lengths, keys and guards.
//
//   guard:  u16 n · lock name · u53 fence
import { MAX_KEY_BYTES, readU32, type Index, type Writer } from '@coppice/protocol'

/** Maximum number of guards on one write. */
export const MAX_GUARDS = 16

/** A lock and the fencing token that it must still have for the write to succeed. */
export interface Guard {
  readonly lock: Uint8Array
  readonly fence: Index
}

export function writeKey(w: Writer, key: Uint8Array): void {
  writeU16(w, key.length)
  w.raw(key)
}

export function writeGuard(w: Writer, guard: Guard): void {
  writeKey(w, guard.lock)
  w.u53(guard.fence)
}

/** Writes two bytes, little-endian. */
export function writeU16(w: Writer, value: number): void {
  w.u8(value)
  w.u8(value >>> 8)
}

export function readU16(b: Uint8Array, at: number): number {
  return b[at]! | (b[at + 1]! << 8)
}

/** Returns the end of the length-prefixed key at `at`, or a message if it is invalid. */
export function keyEnd(b: Uint8Array, at: number, end: number, what: string, mayBeEmpty = false): number | string {
  if (at + 2 > end) return `${what} is truncated`
  const length = readU16(b, at)
  if (length === 0 && !mayBeEmpty) return `${what} is empty`
  if (length > MAX_KEY_BYTES) return `${what} of ${length} bytes is above the limit of ${MAX_KEY_BYTES}`
  if (at + 2 + length > end) return `${what} is truncated`
  return at + 2 + length
}

/** Returns the end of the `guards` guards that begin at `at`, or a message if they are invalid. */
export function guardsEnd(b: Uint8Array, at: number, end: number, guards: number, what: string): number | string {
  if (guards > MAX_GUARDS) return `${what} has ${guards} guards, above the limit of ${MAX_GUARDS}`
  for (let i = 0; i < guards; i++) {
    const nameEnd = keyEnd(b, at, end, `${what}: lock name`)
    if (typeof nameEnd === 'string') return nameEnd
    at = nameEnd + 8
    if (at > end) return `${what}: fence is truncated`
    if (readU32(b, at - 4) > 0x1f_ffff) return `${what}: fence is above 2^53`
  }
  return at
}
