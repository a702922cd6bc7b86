// The keys in which the etcd gateway of vkv/6 and earlier kept its own data.
import { compareBytes } from '../../table/compare-bytes.ts'

export function ascii(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length)
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i)
  return bytes
}

/** The etcd API neither shows nor writes keys in [RESERVED_START, RESERVED_END). */
export const RESERVED_START = ascii('\0etcd/')
export const RESERVED_END = ascii('\0etcd0')

export function isReserved(b: Uint8Array, start: number, end: number): boolean {
  const { length } = RESERVED_START
  if (b[start] !== 0 || end - start < length) return false
  return compareBytes(b, start, start + length, RESERVED_START, 0, length) === 0
}
