// Writes one page of a range. A page continues a read that was accepted earlier, so it is served even if a client has
// compacted its revision in the meantime.
import { MAX_ETCD_READ_BYTES, MAX_PAGE_BYTES, type Millis, type Writer } from '@coppice/protocol'
import type { Job } from '@coppice/replica'
import type { KeyStore } from '../store/key-store.ts'
import {
  isSortedInPages,
  ListForm,
  spanOf,
  type Compare,
  type RangeRequest,
  type Revision,
} from '../wire/etcd/model.ts'
import { EtcdStatus } from '../wire/etcd/replies.ts'
import { Comparisons } from './comparisons.ts'
import { currentParts, FirstParts } from './parts.ts'
import { pastView, type PastView } from './past-view.ts'
import { select } from './select.ts'
import { currentView } from './views.ts'

/** The gateway may decode a page in one step, which takes a few milliseconds for this many keys. */
const MAX_PAGE_KEYS = 4_096

/** `oldest` is the oldest revision that can be read. */
export function* writePage(
  { range, compare }: { readonly range: RangeRequest; readonly compare?: Compare },
  store: KeyStore,
  oldest: Revision,
  now: Millis,
  out: Writer,
): Job<number> {
  const { etcd } = store
  const revision = range.revision || etcd.revision
  if (revision > etcd.revision) return EtcdStatus.FUTURE_REVISION
  if (revision < oldest) return EtcdStatus.COMPACTED
  const isPast = revision < etcd.revision
  const span = spanOf(range)
  const past = isPast
    ? pastView(store, store.searches.beginQuery(now), span, revision - etcd.offset, range.countOnly ? 'count' : 'keys')
    : undefined
  if (isPast && past === undefined) return EtcdStatus.INDEXING
  const all = past?.parts ?? currentParts(store, span)
  if (compare !== undefined)
    return yield* writeComparison(new Comparisons(store, now), compare, new FirstParts(all), past, out)
  const first = range.form === undefined ? undefined : new FirstParts(all)
  const isSorted = range.form !== undefined && isSortedInPages(range)
  const limit = range.form === ListForm.SIZE ? range.limit : Math.min(range.limit || Infinity, MAX_PAGE_KEYS)
  const page = isSorted ? range : { ...range, sortOrder: 0, sortTarget: 0, limit }
  const maxBytes = range.form === undefined || isSorted ? MAX_ETCD_READ_BYTES : MAX_PAGE_BYTES
  out.u53(revision)
  const selection = yield* select(store, first ?? all, page, maxBytes, out)
  const next = (isSorted ? undefined : selection.next) ?? first?.cutAt ?? past?.cutAt
  if (next === undefined && !range.countOnly && range.form !== ListForm.SIZE) past?.end?.()
  out.u8(next === undefined ? 0 : 1)
  out.u53(range.countOnly ? (past ?? currentView(store, span)).count() : 0)
  if (next !== undefined) out.bytes(next)
  return EtcdStatus.OK
}

function* writeComparison(
  comparisons: Comparisons,
  compare: Compare,
  parts: FirstParts,
  past: PastView | undefined,
  out: Writer,
): Job<number> {
  const result = yield* comparisons.holdIn(parts, compare)
  if (result === undefined) return EtcdStatus.INDEXING
  const next = result === false ? undefined : (parts.cutAt ?? past?.cutAt)
  out.u8(result === false ? 0 : 1)
  out.u8(result === 'empty' ? 0 : 1)
  if (next === undefined) past?.end?.()
  else out.bytes(next)
  return EtcdStatus.OK
}
