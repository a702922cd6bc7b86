// Answers the requests about quotas, and finds the operations that a full quota refuses (PROTOCOL 5 R4).
import { readU53, type Index, type Writer } from '@coppice/protocol'
import type { Allowed, Asker } from '@coppice/replica'
import { shown } from './access/denials.js'
import type { KeyStore } from './store/key-store.js'
import type { Quotas } from './store/quotas.js'
import { beginsWith } from './table/compare-bytes.js'
import { compareKeys, someStep } from './wire/etcd/model.js'
import { OP_ETCD_TXN } from './wire/etcd/requests.js'
import type { ParsedOperation } from './wire/operations/operations.js'
import { eachWrittenKey } from './wire/operations/written-keys.js'
import { QUOTA_DENIED, QUOTA_PREFIX_AT, writeQuota, type ListedQuota } from './wire/quotas.js'

export function applySetQuota(op: ParsedOperation, index: Index, b: Uint8Array, store: KeyStore, out: Writer): void {
  // Admission does not examine the operations of a token that may read, write and lock all keys.
  if (store.sessions.owners.asker?.scopes.includes('admin') === false) return out.u8(QUOTA_DENIED)
  out.u8(store.quotas.set(index, b.subarray(op.keyStart + QUOTA_PREFIX_AT, op.keyEnd), readU53(b, op.keyStart + 1)))
}

/** Lists the quotas that share keys with the caller's prefixes or roles. */
export function listQuotas(quotas: Quotas, allowed: Allowed | undefined, out: Writer): void {
  // The primary logs ticks only for its own count, which may have ended before this replica's.
  quotas.countSome()
  for (const quota of quotas.all) if (allowed === undefined || concerns(quota.prefix, allowed)) writeQuota(out, quota)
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

/**
 * Returns the error message if the operation may put a key under a full quota. Both branches of a transaction count,
 * because the one that runs is not known until it is applied.
 */
export function quotaRefusal(
  { quotas, once }: KeyStore,
  op: ParsedOperation,
  b: Uint8Array,
  asker: Asker | undefined,
): string | undefined {
  let full: ListedQuota | undefined
  if (op.kind === OP_ETCD_TXN && op.etcd.kind === OP_ETCD_TXN)
    someStep(op.etcd.txn, ({ requestPut }) => {
      full = requestPut && quotas.fullOneOf(requestPut.key, 0, requestPut.key.length)
      return full !== undefined
    })
  else eachWrittenKey(op, b, (start, end) => (full ??= quotas.fullOneOf(b, start, end)), 'puts')
  if (full === undefined) return undefined
  // An operation with a used idempotency key writes nothing, and its caller must learn that the key's write was applied.
  // That includes another operation, because a client may have made the write in another form than its first request.
  if (op.onceEnd > op.onceStart && once.find(op, b, asker) !== 'new') return undefined
  const what = full.prefix.length === 0 ? 'the group' : `the prefix ${shown(full.prefix)}`
  return `${what} uses ${full.used} bytes, and its quota is ${full.limit}; delete keys, or raise the quota with "coppice quota set"`
}
