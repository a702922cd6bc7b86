// The operation that sets or removes the quota of a prefix, the query that lists the quotas, and what a key counts
// towards them (PROTOCOL 9).
//
//   set:   u8 82 · u53 limit (0 removes the quota) · u16 n · prefix    reply: u8 status
//   list:  u8 30 · [u8 1]       reply: (u53 limit · u53 used · u8 is still counting · u16 n · prefix) …
import { Reader, Writer } from '@coppice/protocol'
import { keyEnd, readU16, writeKey } from './operation-parts.ts'
import { wholeNumber } from './whole-number.ts'

export const OP_SET_QUOTA = 82
export const QUERY_QUOTAS = 30
/** The maximum number of quotas of a group. */
export const MAX_QUOTAS = 1_000
/** The offset of the prefix in the operation. */
export const QUOTA_PREFIX_AT = 11

/** The statuses of the reply to the operation. They differ from WRITE_BLOCKED, after which a client repeats a write. */
export const QUOTA_CHANGED = 0
export const QUOTA_NOT_FOUND = 100
export const QUOTA_TOO_MANY = 101
export const QUOTA_DENIED = 102

/** The bytes that a key counts besides its name and its value. They are roughly the memory that the store needs for a key. */
const KEY_OVERHEAD_BYTES = 100

/** The bytes that a key counts towards each quota whose prefix it has. */
export function countedBytes(keyBytes: number, valueBytes: number): number {
  return keyBytes + valueBytes + KEY_OVERHEAD_BYTES
}

export interface ListedQuota {
  readonly prefix: Uint8Array
  readonly limit: number
  readonly used: number
  /** True while the replica counts the existing keys of a new quota. `used` is too low until then. */
  readonly isCounting: boolean
}

export function encodeSetQuota(prefix: Uint8Array, limit: number): Uint8Array {
  const w = new Writer(QUOTA_PREFIX_AT + prefix.length)
  w.u8(OP_SET_QUOTA)
  w.u53(limit)
  writeKey(w, prefix)
  return w.view()
}

/** Returns why the operation in [start, end) is invalid, or undefined if it is valid. */
export function setQuotaProblem(b: Uint8Array, start: number, end: number): string | undefined {
  if (wholeNumber(b, start + 1, end) < 0) return 'setQuota: the limit is not valid'
  const at = keyEnd(b, start + QUOTA_PREFIX_AT - 2, end, 'setQuota: prefix', true)
  if (typeof at === 'string') return at
  return at === end ? undefined : `setQuota: ${end - at} unexpected trailing bytes`
}

/** Follows QUERY_QUOTAS in a query for only the first quota that is still being counted (wire 16). */
export const ONLY_COUNTING = 1

export function encodeCountingQuota(): Uint8Array {
  return Uint8Array.of(QUERY_QUOTAS, ONLY_COUNTING)
}

export function encodeListQuotas(): Uint8Array {
  return Uint8Array.of(QUERY_QUOTAS)
}

export function writeQuota(w: Writer, { prefix, limit, used, isCounting }: ListedQuota): void {
  w.u53(limit)
  w.u53(used)
  w.u8(isCounting ? 1 : 0)
  writeKey(w, prefix)
}

export function decodeQuotas(reply: Uint8Array): ListedQuota[] {
  const quotas: ListedQuota[] = []
  for (const r = new Reader(reply); r.at < r.end;) {
    const head = { limit: r.u53(), used: r.u53(), isCounting: r.u8() === 1 }
    const start = r.skip(readU16(reply, r.skip(2)))
    quotas.push({ prefix: reply.subarray(start, r.at), ...head })
  }
  return quotas
}
