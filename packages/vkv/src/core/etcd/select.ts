// Applies the filters, the sort order and the limit of a range request to a view.
import { comparatorOf, type KeyValue, type RangeRequest } from './model.js'
import { KEY_VALUE_OVERHEAD } from './replies.js'
import type { SpanView } from './views.js'

export interface Selection {
  readonly kvs: KeyValue[]
  /** The limit left out at least one key. */
  readonly more: boolean
  /**
   * Whether the selected keys exceed `maxBytes`. If so, and the range is sorted by key, `kvs` holds as many keys as
   * fit, but always at least one.
   */
  readonly overflows: boolean
}

export function select(view: SpanView, range: RangeRequest, maxBytes: number): Selection {
  const comparator = comparatorOf(range)
  const limit = range.limit > 0 ? range.limit : Infinity
  const sizeOf = ({ key, value }: KeyValue): number =>
    KEY_VALUE_OVERHEAD + key.length + (range.keysOnly ? 0 : value.length)
  const kvs: KeyValue[] = []
  let bytes = 0
  let more = false
  // A range with a custom sort order must scan all keys even if it has a limit, because any key may sort first.
  if (comparator !== undefined && limit !== Infinity) {
    view.scan((kv) => !passesFilters(kv, range) || kvs.push(kv) > 0)
    more = kvs.sort(comparator).splice(limit).length > 0
    return { kvs, more, overflows: kvs.reduce((sum, kv) => sum + sizeOf(kv), 0) > maxBytes }
  }
  view.scan((kv) => {
    if (!passesFilters(kv, range)) return true
    more = kvs.length === limit
    if (more) return false
    bytes += sizeOf(kv)
    if (bytes <= maxBytes || kvs.length === 0) kvs.push(kv)
    return bytes <= maxBytes
  })
  if (comparator !== undefined) kvs.sort(comparator)
  return { kvs, more, overflows: bytes > maxBytes }
}

function passesFilters({ modRevision, createRevision }: KeyValue, range: RangeRequest): boolean {
  return (
    modRevision >= range.minModRevision &&
    createRevision >= range.minCreateRevision &&
    (range.maxModRevision === 0 || modRevision <= range.maxModRevision) &&
    (range.maxCreateRevision === 0 || createRevision <= range.maxCreateRevision)
  )
}
