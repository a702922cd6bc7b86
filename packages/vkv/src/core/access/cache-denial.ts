// Authorizes the operations of client caches (PROTOCOL 10). A cache lease counts as a long-lived read, and its key is
// restricted by the token's prefixes as usual. A lease holder (the store's record of one cache) has a numeric ID, which
// prefixes cannot restrict. Each holder therefore belongs to the token that opened it (lifetimes/owners.ts).
import type { Allowed, NotAllowed } from '@coppice/replica'
import {
  OP_CACHE_CLOSE,
  OP_CACHE_DROP,
  OP_CACHE_FORGET,
  OP_CACHE_KEEP,
  OP_CACHE_LEASE,
  OP_CACHE_OPEN,
} from '../wire/operations/cache-operations.ts'
import { readU16 } from '../wire/operation-parts.ts'
import { nameDenial, scopeDenial, unknown } from './denials.ts'

/** Returns why the token may not run the valid cache operation at `start`, or undefined if it may. */
export function cacheDenial(b: Uint8Array, start: number, allowed: Allowed): NotAllowed | undefined {
  const denial = scopeDenial(allowed, 'a cache', 'read')
  if (denial !== undefined) return denial
  const at = start + 9
  switch (b[start]) {
    case OP_CACHE_OPEN:
    case OP_CACHE_KEEP:
    case OP_CACHE_DROP:
    case OP_CACHE_CLOSE:
      return undefined
    case OP_CACHE_LEASE:
      return nameDenial(allowed, 'caching', b, at + 2, at + 2 + readU16(b, at))
    case OP_CACHE_FORGET:
      return forgottenDenial(allowed, b, at)
    default:
      return unknown(`operation ${b[start]}`)
  }
}

function forgottenDenial(allowed: Allowed, b: Uint8Array, start: number): NotAllowed | undefined {
  let at = start + 2
  for (let left = readU16(b, start); left > 0; left--) {
    const end = at + 10 + readU16(b, at + 8)
    const denial = nameDenial(allowed, 'caching', b, at + 10, end)
    if (denial !== undefined) return denial
    at = end
  }
  return undefined
}
