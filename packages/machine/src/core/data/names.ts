// A cache of decoded command and property names. The same few names recur, and V8 looks up a property faster with a
// string that it has seen before than with a newly decoded one.
import type { BytesPort } from '@coppice/protocol'

/** Longer names are not cached. */
const MAX_CACHED_BYTES = 32
const SLOTS = 1_024

interface Known {
  readonly bytes: Uint8Array
  readonly text: string
}
/** Indexed by a hash of the bytes. A collision replaces the older name. */
const known: (Known | undefined)[] = Array.from({ length: SLOTS }, () => undefined)

export function nameFrom(bytes: Uint8Array, start: number, end: number, port: BytesPort): string {
  if (end - start > MAX_CACHED_BYTES) return port.utf8(bytes, start, end)
  let hash = 0
  for (let i = start; i < end; i++) hash = (Math.imul(hash, 31) + bytes[i]!) | 0
  const slot = hash & (SLOTS - 1)
  const found = known[slot]
  if (found !== undefined && isSame(found.bytes, bytes, start, end)) return found.text
  const text = port.utf8(bytes, start, end)
  known[slot] = { bytes: new Uint8Array(bytes.subarray(start, end)), text }
  return text
}

function isSame(one: Uint8Array, bytes: Uint8Array, start: number, end: number): boolean {
  if (one.length !== end - start) return false
  for (let i = 0; i < one.length; i++) if (one[i] !== bytes[start + i]) return false
  return true
}
