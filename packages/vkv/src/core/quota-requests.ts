// Answers the requests about quotas (PROTOCOL 5 R4).
import { readU53, type Index, type Writer } from '@coppice/protocol'
import type { Allowed } from '@coppice/replica'
import type { KeyStore } from './store/key-store.ts'
import type { Quotas } from './store/quotas.ts'
import { beginsWith } from './table/compare-bytes.ts'
import { compareKeys } from './wire/etcd/model.ts'
import type { ParsedOperation } from './wire/operations/operations.ts'
import { QUOTA_DENIED, QUOTA_PREFIX_AT, writeQuota } from './wire/quotas.ts'

export function applySetQuota(op: ParsedOperation, index: Index, b: Uint8Array, store: KeyStore, out: Writer): void {
  // Admission does not examine the operations of a token that may read, write and lock all keys.
  if (store.sessions.owners.asker?.scopes.includes('admin') === false) return out.u8(QUOTA_DENIED)
  out.u8(store.quotas.set(index, b.subarray(op.keyStart + QUOTA_PREFIX_AT, op.keyEnd), readU53(b, op.keyStart + 1)))
}

/** Lists the quotas that share keys with the caller's prefixes or roles. */
export function listQuotas(quotas: Quotas, allowed: Allowed | undefined, onlyCounting: boolean, out: Writer): void {
  // The primary logs ticks only for its own count, which may have ended before this replica's.
  quotas.countSome()
  for (const quota of onlyCounting ? quotas.counting : quotas.all) {
    if (allowed !== undefined && !concerns(quota.prefix, allowed)) continue
    writeQuota(out, quota)
    if (onlyCounting) return
  }
}

function concerns(prefix: Uint8Array, { prefixes, ranges }: Allowed): boolean {
  const isWithin = (name: Uint8Array, outer: Uint8Array): boolean => beginsWith(name, 0, name.length, outer)
  if (ranges === undefined)
    return prefixes.length === 0 || prefixes.some((own) => isWithin(own, prefix) || isWithin(prefix, own))
  return [...ranges.read, ...ranges.write].some(
    ({ start, end }) =>
      isWithin(start, prefix) || (compareKeys(start, prefix) < 0 && (end.length === 0 || compareKeys(prefix, end) < 0)),
  )
}
