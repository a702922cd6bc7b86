// The encoding of a change of a key's TTL (PROTOCOL 9). Its reply is that of a delete.
//
//   u8 kind · u8 n · n × guard · u16 n · key · u53 ttlMs (0: none)
import { MAX_TTL_MS, messageWriter, type Millis } from '@coppice/protocol'
import { guardsEnd, keyEnd, writeGuard, writeKey, type Guard } from '../operation-parts.ts'
import { wholeNumber } from '../whole-number.ts'
import type { IncrementFields } from './increment.ts'

export const OP_EXPIRE = 91

/** With a `ttlMs` of 0, the key loses its TTL. */
export function encodeExpire(key: Uint8Array, ttlMs: Millis, guards: readonly Guard[] = []): Uint8Array {
  const w = messageWriter(16 + key.length)
  w.u8(OP_EXPIRE)
  w.u8(guards.length)
  for (const guard of guards) writeGuard(w, guard)
  writeKey(w, key)
  w.u53(ttlMs)
  return w.view()
}

/** Parses [start, end). Returns a message if the operation is invalid. */
export function parseExpire(
  op: Omit<IncrementFields, 'by'>,
  b: Uint8Array,
  start: number,
  end: number,
): string | undefined {
  if (start + 2 > end) return 'expire is truncated'
  op.guards = b[start + 1]!
  op.guardsAt = start + 2
  const keyAt = guardsEnd(b, start + 2, end, op.guards, 'expire')
  if (typeof keyAt === 'string') return keyAt
  const at = keyEnd(b, keyAt, end, 'expire: key')
  if (typeof at === 'string') return at
  op.keyStart = keyAt + 2
  op.keyEnd = at
  op.ttlMs = wholeNumber(b, at, end)
  if (op.ttlMs < 0 || op.ttlMs > MAX_TTL_MS) return 'expire: its ttl is truncated or above ten years'
  return at + 8 === end ? undefined : `expire: ${end - at - 8} unexpected trailing bytes`
}
