// Views of the keys as the etcd API shows them: now, at an earlier revision, or in the middle of a transaction. The
// last two views are built by overlaying the current keys with a sorted list of differences.
import type { KeyStore } from '../store/key-store.ts'
import { StoredKeyValue, StoredValue } from '../store/stored-value.ts'
import { compareBytes } from '../table/compare-bytes.ts'
import type { Table } from '../table/table.ts'
import { compareKeys, type KeyMeta, type KeyValue, type Span } from '../wire/etcd/model.ts'
import { isReserved, RESERVED_END, RESERVED_START } from '../wire/etcd/reserved-keys.ts'

/**
 * A callback that receives each key of a scan, and returns false to end the scan. The bytes of `kv` are valid until the
 * store changes.
 */
export type VisitKey = (kv: KeyValue) => boolean

/** Like `VisitKey`, for a record of a table, whose key is b[start, end). */
export type VisitRecord = (handle: number, b: Uint8Array, start: number, end: number) => boolean

/** The keys of one span. */
export interface SpanView {
  /** Visits the keys in ascending order. A current key may go to `visitRecord` instead, which saves its objects. */
  scan(visit: VisitKey, visitRecord?: VisitRecord): void
  count(): number
}

/** The keys of one span, for a reader that does not count them. */
export type SpanScan = Pick<SpanView, 'scan'>

/** A key whose state differs from the current one. `read` returns undefined if it does not exist. */
export interface Override {
  readonly key: Uint8Array
  read(): KeyValue | undefined
}

export function currentKey(store: KeyStore, key: Uint8Array): KeyValue | undefined {
  const handle = isReserved(key, 0, key.length) ? 0 : store.keys.find(key, 0, key.length)
  return handle === 0 ? undefined : keyValueOf(store, handle, key)
}

export function currentView(store: KeyStore, span: Span): SpanView {
  const { keys } = store
  return {
    scan: (visit, visitRecord = asKeyValues(store, visit)) => scanTable(keys, span, visitRecord),
    count: () => {
      const { start, end, single } = span
      if (single) return isReserved(start, 0, start.length) || keys.find(start, 0, start.length) === 0 ? 0 : 1
      if (compareKeys(start, RESERVED_END) >= 0) return countKeys(keys, start, end)
      const hiddenStart = compareKeys(start, RESERVED_START) > 0 ? start : RESERVED_START
      const hiddenEnd = end.length > 0 && compareKeys(end, RESERVED_END) < 0 ? end : RESERVED_END
      return countKeys(keys, start, end) - countKeys(keys, hiddenStart, hiddenEnd)
    },
  }
}

/**
 * Visits the keys of `base` in order, with `overrides` applied. An override replaces, adds or hides one key.
 * `overrides` must be sorted by key.
 */
export function scanOverlaid(
  base: SpanScan,
  overrides: readonly Override[],
  visit: VisitKey,
  visitRecord?: VisitRecord,
): void {
  let next = 0
  let going = true
  const visitOverride = (): void => {
    const kv = overrides[next++]!.read()
    going = kv === undefined || visit(kv)
  }
  /** Visits the overrides up to a key of `base`, and returns whether that key is still to be visited. */
  const advanceTo = (b: Uint8Array, start: number, end: number): boolean => {
    while (going && next < overrides.length) {
      const { key } = overrides[next]!
      const order = compareBytes(key, 0, key.length, b, start, end)
      if (order > 0) break
      visitOverride()
      if (order === 0) return false
    }
    return going
  }
  const onKey: VisitKey = (kv) => {
    if (advanceTo(kv.key, 0, kv.key.length)) going = visit(kv)
    return going
  }
  const onRecord: VisitRecord = (handle, b, start, end) => {
    if (advanceTo(b, start, end)) going = visitRecord!(handle, b, start, end)
    return going
  }
  base.scan(onKey, visitRecord && onRecord)
  while (going && next < overrides.length) visitOverride()
}

/** Visits the records of a table whose keys lie in the span and are not reserved. */
export function scanTable(table: Table, span: Span, visit: VisitRecord): void {
  const { start, single } = span
  if (single) {
    const handle = isReserved(start, 0, start.length) ? 0 : table.find(start, 0, start.length)
    if (handle !== 0) visit(handle, start, 0, start.length)
    return
  }
  const stop = firstRecordAfter(table, span)
  table.scan(start, 0, start.length, false, (handle) => {
    if (handle === stop) return false
    const page = table.pageOf(handle)
    const keyStart = table.keyOffset(handle)
    const keyEnd = table.valueOffset(handle)
    return isReserved(page, keyStart, keyEnd) || visit(handle, page, keyStart, keyEnd)
  })
}

/** Returns the handle at which a scan of a range ends, or 0. The scan then need not compare any key. */
export function firstRecordAfter(table: Table, { start, end }: Span): number {
  if (end.length === 0) return 0
  const bound = compareKeys(start, end) < 0 ? end : start
  let first = 0
  table.scan(bound, 0, bound.length, false, (handle) => {
    first = handle
    return false
  })
  return first
}

export function asKeyValues(store: KeyStore, visit: VisitKey): VisitRecord {
  return (handle, b, start, end) =>
    visit(keyValueOf(store, handle, end - start === b.length ? b : b.subarray(start, end)))
}

const sharedMeta: KeyMeta = { createRevision: 0, modRevision: 0, version: 0, lease: 0n }

/** The result is valid until the next call. */
export function metaOf({ etcd }: KeyStore, handle: number, b: Uint8Array, start: number, end: number): KeyMeta {
  etcd.describe(handle, b, start, end, sharedMeta)
  return sharedMeta
}

export function keyValueOf({ keys, etcd }: KeyStore, handle: number, key: Uint8Array): KeyValue {
  const stored = StoredValue.of(keys, handle)
  const kv =
    stored !== undefined
      ? new StoredKeyValue(key, stored)
      : { key, value: keys.valueOf(handle), createRevision: 0, modRevision: 0, version: 0, lease: 0n }
  etcd.describe(handle, key, 0, key.length, kv)
  return kv
}

export function countKeys(keys: Table, start: Uint8Array, end: Uint8Array): number {
  const bounds = new Uint8Array(start.length + end.length)
  bounds.set(start)
  bounds.set(end, start.length)
  return keys.countKeys(bounds, 0, start.length, false, start.length, bounds.length)
}
