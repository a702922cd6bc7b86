// Two pieces of bytes as one.
import { uninitialized } from './node-bytes.js'

/** Both, one behind the other, in bytes of their own. */
export function joined(a: Uint8Array, b: Uint8Array): Uint8Array {
  const bytes = uninitialized(a.length + b.length)
  bytes.set(a)
  bytes.set(b, a.length)
  return bytes
}
