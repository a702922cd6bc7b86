// Divides a span of keys into parts that are quick to visit. A long scan pauses between two parts (PROTOCOL 5 R10).
import type { KeyStore } from '../store/key-store.js'
import type { Table } from '../table/table.js'
import type { Span } from '../wire/etcd/model.js'
import { currentView, type SpanView } from './views.js'

const KEYS_PER_PART = 256

/** Yields a view of each part of the span, in order. By default it shows the current keys. */
export function* currentParts(
  store: KeyStore,
  span: Span,
  viewOf = (part: Span): SpanView => currentView(store, part),
): Generator<SpanView> {
  for (const part of partsOf(span, store.keys)) yield viewOf(part)
}

/** Yields consecutive spans that together cover `span`, each with at most KEYS_PER_PART keys of the table. */
export function* partsOf(span: Span, table: Table): Generator<Span> {
  for (let rest = span; ;) {
    const cut = rest.single ? undefined : firstKeyOfNextPart(rest, table)
    if (cut === undefined) return yield rest
    yield { ...rest, end: cut }
    rest = { ...rest, start: cut }
  }
}

function firstKeyOfNextPart({ start, end }: Span, table: Table): Uint8Array | undefined {
  let passed = 0
  let cut: Uint8Array | undefined
  table.scan(start, 0, start.length, false, (handle) => {
    // Comparing every eighth key is enough to end the scan of a small span early.
    if (passed % 8 === 0 && end.length > 0 && table.compareKey(handle, end) >= 0) return false
    if (passed++ === KEYS_PER_PART) cut = table.keyOf(handle)
    return cut === undefined
  })
  return cut
}
