// Divides a span of keys into parts that are quick to visit. A long scan pauses between two parts (PROTOCOL 5 R10).
import type { KeyStore } from '../store/key-store.ts'
import type { Table } from '../table/table.ts'
import type { Span } from '../wire/etcd/model.ts'
import { currentView, firstRecordAfter, type SpanScan } from './views.ts'

const KEYS_PER_PART = 256
/** Entries and other reads wait for a query, so it visits about as many keys as one slice can. */
export const MAX_QUERY_KEYS = 8_192

/** The keys of a span from `start` up to the start of the next part. */
export interface Part extends SpanScan {
  readonly start: Uint8Array
}

/** The parts that one query may visit. */
export class FirstParts implements Iterable<Part> {
  /** The start of the first part that was left out. */
  cutAt: Uint8Array | undefined
  readonly #all: Iterable<Part>

  constructor(all: Iterable<Part>) {
    this.#all = all
  }

  *[Symbol.iterator](): Generator<Part> {
    let keys = 0
    for (const part of this.#all) {
      keys += KEYS_PER_PART
      if (keys > MAX_QUERY_KEYS) {
        this.cutAt = part.start
        return
      }
      yield part
    }
  }
}

/** Yields a view of each part of the span, in order. By default it shows the current keys. */
export function* currentParts(
  store: KeyStore,
  span: Span,
  viewOf = (part: Span): SpanScan => currentView(store, part),
): Generator<Part> {
  for (const part of partsOf(span, store.keys)) yield { start: part.start, scan: viewOf(part).scan }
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

function firstKeyOfNextPart(span: Span, table: Table): Uint8Array | undefined {
  const { start } = span
  const stop = firstRecordAfter(table, span)
  let passed = 0
  let cut: Uint8Array | undefined
  table.scan(start, 0, start.length, false, (handle) => {
    if (handle === stop) return false
    if (passed++ === KEYS_PER_PART) cut = table.keyOf(handle)
    return cut === undefined
  })
  return cut
}
