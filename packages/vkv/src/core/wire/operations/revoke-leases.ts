// The operation that revokes the cache leases on some keys and writes nothing (PROTOCOL 9). A client sends it for the
// keys of ordered writes that are queued after a blocked write. The leases on all those keys are then released
// together, instead of one key per round trip.
//
//   u8 46 · u16 n · n × (u16 n · key)        reply: u8 0
import { Writer } from '@coppice/protocol'
import { keyEnd, readU16, writeKey, writeU16 } from '../operation-parts.ts'

export const OP_REVOKE_LEASES = 46
/** Maximum number of keys in one operation. */
export const MAX_REVOKED_KEYS = 1_000

/** Receives a key as the range [start, end) of an operation's buffer. */
export type KeyVisitor = (start: number, end: number) => void

export function encodeRevokeLeases(keys: readonly Uint8Array[]): Uint8Array {
  const w = new Writer(3 + 64 * keys.length)
  w.u8(OP_REVOKE_LEASES)
  writeU16(w, keys.length)
  for (const key of keys) writeKey(w, key)
  return w.view()
}

/** Why the operation in [start, end) is invalid, or undefined. */
export function revokeLeasesProblem(b: Uint8Array, start: number, end: number): string | undefined {
  if (start + 3 > end) return 'revoke leases is truncated'
  const count = readU16(b, start + 1)
  if (count > MAX_REVOKED_KEYS) return `revoke leases has ${count} keys, above the limit of ${MAX_REVOKED_KEYS}`
  let at = start + 3
  for (let i = 0; i < count; i++) {
    const afterKey = keyEnd(b, at, end, 'revoke leases: key')
    if (typeof afterKey === 'string') return afterKey
    at = afterKey
  }
  return at === end ? undefined : `revoke leases: ${end - at} unexpected trailing bytes`
}

/** Visits the keys of the valid operation that begins at `start`. */
export function eachRevokedKey(b: Uint8Array, start: number, visit: KeyVisitor): void {
  let at = start + 3
  for (let left = readU16(b, start + 1); left > 0; left--) {
    const end = at + 2 + readU16(b, at)
    visit(at + 2, end)
    at = end
  }
}
