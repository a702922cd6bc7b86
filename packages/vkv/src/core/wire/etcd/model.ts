// The requests and results of etcd's key-value API, as the state machine sees them. Field names and
// enum numbers are those of etcd's protobuf messages, so a gateway can pass decoded messages on.
import { EMPTY_BYTES, type Writer } from '@coppice/protocol'
import { compareBytes } from '../../table/compare-bytes.ts'

/** An etcd revision. It equals a log index plus an offset, which is 0 unless the keys were imported. */
export type Revision = number

/** The fields that etcd stores with a key, apart from its value. */
export interface KeyMeta {
  createRevision: Revision
  modRevision: Revision
  /** The number of puts since the key was created. */
  version: number
  /** 0n: the key has no lease. */
  lease: bigint
}

export interface KeyValue extends KeyMeta {
  key: Uint8Array
  value: Uint8Array
  /** @internal Set within a replica if reading `value` may wait for the disk. */
  readonly stored?: { readonly length: number; writeTo(out: Writer): void }
}

/** An empty `rangeEnd` selects `key` alone, and a single zero byte selects all keys from `key` on. */
export interface KeyRange {
  readonly key: Uint8Array
  readonly rangeEnd: Uint8Array
}

export const SORT_DESCEND = 2
/**
 * The fields by which a range can be sorted or a key can be compared. `KEY` is valid only for sorting, and `LEASE` only
 * for comparing.
 */
export const SortTarget = { KEY: 0, VERSION: 1, CREATE: 2, MOD: 3, VALUE: 4 } as const
export const CompareTarget = { VERSION: 0, CREATE: 1, MOD: 2, VALUE: 3, LEASE: 4 } as const
export const CompareResult = { EQUAL: 0, GREATER: 1, LESS: 2, NOT_EQUAL: 3 } as const

/** The forms in which a query returns keys (replies.ts). `SIZE` returns only the size that `PROTOBUF` would have. */
export const ListForm = { PLAIN: 1, PROTOBUF: 2, SIZE: 3 } as const

/** A request for a range of keys. In each numeric field, 0 means that the option is not set. */
export interface RangeRequest extends KeyRange {
  readonly limit: number
  readonly revision: Revision
  readonly sortOrder: number
  readonly sortTarget: number
  readonly keysOnly: boolean
  readonly countOnly: boolean
  readonly minModRevision: Revision
  readonly maxModRevision: Revision
  readonly minCreateRevision: Revision
  readonly maxCreateRevision: Revision
  /** Only the gateway reads it, so it is not encoded. */
  readonly serializable?: boolean | undefined
  /**
   * A `ListForm`. With one, a query visits a bounded number of keys, and its sender continues in pages. Operations
   * ignore it.
   */
  readonly form?: number | undefined
}

export interface PutRequest {
  readonly key: Uint8Array
  readonly value: Uint8Array
  readonly lease: bigint
  readonly prevKv: boolean
  readonly ignoreValue: boolean
  readonly ignoreLease: boolean
  /** Set by an import: the revisions and the version that the key had in the source cluster. */
  readonly imported?: Omit<KeyMeta, 'lease'> | undefined
}

export interface DeleteRangeRequest extends KeyRange {
  readonly prevKv: boolean
}

/**
 * One comparison of a transaction. `target` selects the field that is compared: version, create revision, mod revision,
 * value or lease.
 */
export interface Compare extends KeyRange, Readonly<KeyMeta> {
  readonly result: number
  readonly target: number
  readonly value: Uint8Array
}

/** One step of a transaction. Exactly one field is set. */
export interface RequestOp {
  readonly requestRange?: RangeRequest | undefined
  readonly requestPut?: PutRequest | undefined
  readonly requestDeleteRange?: DeleteRangeRequest | undefined
  readonly requestTxn?: TxnRequest | undefined
}

export interface TxnRequest {
  readonly compare: readonly Compare[]
  readonly success: readonly RequestOp[]
  readonly failure: readonly RequestOp[]
}

/** The keys from `start` up to, but excluding, `end`. An empty `end` is no bound. */
export interface Span {
  readonly start: Uint8Array
  readonly end: Uint8Array
  /** True if the span contains only the key `start`, so that a hash lookup can replace the scan. */
  readonly single: boolean
}

export function spanOf({ key, rangeEnd }: KeyRange): Span {
  if (rangeEnd.length === 0) return { start: key, end: key, single: true }
  return { start: key, end: rangeEnd.length === 1 && rangeEnd[0] === 0 ? EMPTY_BYTES : rangeEnd, single: false }
}

export function spanContains({ start, end, single }: Span, b: Uint8Array, from = 0, to = b.length): boolean {
  const order = compareBytes(b, from, to, start, 0, start.length)
  if (single) return order === 0
  return order >= 0 && (end.length === 0 || compareBytes(b, from, to, end, 0, end.length) < 0)
}

export function compareKeys(a: Uint8Array, b: Uint8Array): number {
  return compareBytes(a, 0, a.length, b, 0, b.length)
}

/** Tests every step of both branches, including those of nested transactions. */
export function someStep(txn: TxnRequest, test: (step: RequestOp) => boolean): boolean {
  const matches = (step: RequestOp): boolean =>
    test(step) || (step.requestTxn !== undefined && someStep(step.requestTxn, test))
  return txn.success.some(matches) || txn.failure.some(matches)
}

export function mayWrite(txn: TxnRequest): boolean {
  return someStep(txn, (step) => step.requestPut !== undefined || step.requestDeleteRange !== undefined)
}

export function isFiltered(range: RangeRequest): boolean {
  return (range.minModRevision || range.maxModRevision || range.minCreateRevision || range.maxCreateRevision) !== 0
}

/** The most keys that a range returns. A limit that is not positive means no limit. */
export function limitOf({ limit }: RangeRequest): number {
  return limit > 0 ? limit : Infinity
}

/** Returns the comparator for a request's sort order, or undefined if ascending key order is wanted. */
export function comparatorOf(
  range: RangeRequest,
  compareValues = compareKeys,
): ((a: KeyValue, b: KeyValue) => number) | undefined {
  const sign = range.sortOrder === SORT_DESCEND ? -1 : 1
  if (range.sortTarget === SortTarget.VALUE) return (a, b) => sign * compareValues(a.value, b.value)
  return metaComparatorOf(range) ?? (sign === 1 ? undefined : (a, b) => compareKeys(b.key, a.key))
}

/** Like `comparatorOf`, but undefined if the order depends on keys or values. */
export function metaComparatorOf(range: RangeRequest): ((a: KeyMeta, b: KeyMeta) => number) | undefined {
  const sign = range.sortOrder === SORT_DESCEND ? -1 : 1
  switch (range.sortTarget) {
    case SortTarget.VERSION:
      return (a, b) => sign * (a.version - b.version)
    case SortTarget.CREATE:
      return (a, b) => sign * (a.createRevision - b.createRevision)
    case SortTarget.MOD:
      return (a, b) => sign * (a.modRevision - b.modRevision)
    default:
      return undefined
  }
}

/** This many keys of any length fit into a reply. */
const MAX_SORTED_PAGE_KEYS = 2_048

/** Whether a page has the keys that sort first among those that it has visited, instead of all keys in their own order. */
export function isSortedInPages(range: RangeRequest): boolean {
  const isSmall = range.keysOnly && range.limit > 0 && range.limit <= MAX_SORTED_PAGE_KEYS
  return isSmall && range.sortTarget !== SortTarget.VALUE && comparatorOf(range) !== undefined
}

/** A range request for the given keys with every option at its default. */
export function plainRange(key: Uint8Array, rangeEnd: Uint8Array = EMPTY_BYTES): RangeRequest {
  return {
    key,
    rangeEnd,
    limit: 0,
    revision: 0,
    sortOrder: 0,
    sortTarget: 0,
    keysOnly: false,
    countOnly: false,
    minModRevision: 0,
    maxModRevision: 0,
    minCreateRevision: 0,
    maxCreateRevision: 0,
  }
}

/** Returns the longest prefix that all keys of the span share. */
export function commonPrefix({ start, end, single }: Span): Uint8Array {
  if (single) return start
  let length = 0
  if (end.length === 0) {
    while (start[length] === 0xff) length++
    return start.subarray(0, length)
  }
  while (length < start.length && start[length] === end[length]) length++
  // In some ranges the common prefix is longer than the bytes that both bounds share. For example, all keys in [a/, a0)
  // begin with a/, and all keys in [a\xff, b) begin with a\xff.
  if (end.length === length + 1 && start.length > length && end[length] === start[length]! + 1)
    for (length++; start[length] === 0xff;) length++
  return start.subarray(0, length)
}
