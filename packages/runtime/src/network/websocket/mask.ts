// The masking of WebSocket frames (RFC 6455, 5.3), which keeps a user's bytes from looking like HTTP to a proxy.
import { randomFillSync } from 'node:crypto'

/** Below this length, masking byte by byte is faster than creating a view of words. */
const MIN_WORDS_BYTES = 48

const keys = new Int32Array(1024)
let keysUsed = keys.length

/** Returns an unpredictable masking key. Its first byte is the lowest one. */
export function randomMask(): number {
  if (keysUsed === keys.length) {
    randomFillSync(keys)
    keysUsed = 0
  }
  return keys[keysUsed++]!
}

/** Masks or unmasks the payload bytes[start, end) in place. A key of 0 changes nothing. */
export function applyMask(bytes: Uint8Array, start: number, end: number, key: number): void {
  if (key === 0) return
  let at = start
  if (end - start >= MIN_WORDS_BYTES) {
    const words = new DataView(bytes.buffer, bytes.byteOffset, end)
    for (; at + 4 <= end; at += 4) words.setInt32(at, words.getInt32(at, true) ^ key, true)
  }
  for (; at < end; at++) bytes[at]! ^= key >>> (8 * ((at - start) & 3))
}
