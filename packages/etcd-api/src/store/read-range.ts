// Reads a range that does not fit into one reply of the state machine, page by page at one revision. A first pass
// measures the result. A second one produces it while the client reads, so memory does not grow with the range.
import { MAX_ETCD_READ_BYTES } from '@coppice/protocol'
import { nextTurn } from '@coppice/runtime'
import { comparatorOf, plainRange, QUERY_ETCD_PAGE, readStepResult, RESULT_RANGE, SortTarget } from '@coppice/vkv/etcd'
import type { EtcdReply, EtcdRequest, KeyValue, RangeRequest } from '@coppice/vkv/etcd'
import protobuf from 'protobufjs/minimal.js'
import { KeyValue as KeyValueMessage } from '../schema/kv.js'
import { PagedList } from '../schema/paged-list.js'
import { sortPages } from './sort-pages.js'

type Read = (request: EtcdRequest) => Promise<EtcdReply>

/** The number of sorted keys that are encoded in one turn of the event loop. */
const KEYS_PER_PAGE = 4_096
const NO_VALUE = new Uint8Array(0)

export interface RangeResult {
  readonly kvs: PagedList<KeyValue> | readonly KeyValue[]
  readonly more: boolean
  readonly count: number
}

/** Each function throws if the response has become too large. */
export interface ResponseBudget {
  readonly produce: (bytes: number) => void
  /** Counts bytes that stay in memory until the response has been sent. They are given back with a negative number. */
  readonly hold: (bytes: number) => void
}

/** `range.revision` must be set. */
export async function readRange(read: Read, range: RangeRequest, budget: ResponseBudget): Promise<RangeResult> {
  const counting = {
    ...plainRange(range.key, range.rangeEnd),
    revision: range.revision,
    countOnly: true,
    keysOnly: true,
    limit: 1,
  }
  const { count } = readStepResult((await read({ kind: QUERY_ETCD_PAGE, range: counting })).body, RESULT_RANGE)
  if (range.countOnly) return { kvs: [], more: false, count }
  const limit = range.limit > 0 ? range.limit : Infinity
  // One key beyond the limit shows whether there are more.
  const sorted = comparatorOf(range) === undefined ? undefined : await readSorted(read, range, limit + 1, budget)
  const pagesUpTo = (keys: number): AsyncIterable<readonly KeyValue[]> =>
    sorted === undefined ? readPages(read, range, keys) : inPages(sorted, keys, range.keysOnly)
  let keys = 0
  let bytes = 0
  for await (const page of pagesUpTo(limit + 1)) {
    const size = encodedSize(page.slice(0, limit - keys))
    budget.produce(size)
    bytes += size
    keys += page.length
  }
  return { kvs: keys === 0 ? [] : new PagedList(bytes, () => pagesUpTo(limit)), more: keys > limit, count }
}

/** Yields up to `maxKeys` keys of a range in key order, one reply at a time. `range.revision` must be set. */
export async function* readPages(read: Read, range: RangeRequest, maxKeys = Infinity): AsyncGenerator<KeyValue[]> {
  for (let { key } = range, left = maxKeys; ;) {
    const page = { ...range, key, limit: left > Number.MAX_SAFE_INTEGER ? 0 : left }
    const { body } = await read({ kind: QUERY_ETCD_PAGE, range: page })
    const { kvs, more } = readStepResult(body, RESULT_RANGE)
    left -= kvs.length
    const isLast = !more || left === 0 || range.rangeEnd.length === 0
    if (!isLast) key = body.at < body.end ? body.bytes() : Buffer.concat([kvs.at(-1)!.key, Uint8Array.of(0)])
    yield kvs
    if (isLast) return
  }
}

/** Any key may sort first, so all are read. */
function readSorted(read: Read, range: RangeRequest, maxKeys: number, budget: ResponseBudget): Promise<KeyValue[]> {
  const keysOnly = range.keysOnly && range.sortTarget !== SortTarget.VALUE
  return sortPages(readPages(read, { ...range, keysOnly }), comparatorOf(range)!, maxKeys, budget.hold)
}

async function* inPages(kvs: readonly KeyValue[], maxKeys: number, keysOnly: boolean): AsyncGenerator<KeyValue[]> {
  const end = Math.min(kvs.length, maxKeys)
  for (let first = 0, next = 0, bytes = 0; next < end;) {
    bytes += kvs[next++]!.value.length
    if (bytes < MAX_ETCD_READ_BYTES && next - first < KEYS_PER_PAGE && next < end) continue
    yield kvs.slice(first, next).map((kv) => (keysOnly ? { ...kv, value: NO_VALUE } : kv))
    ;[first, bytes] = [next, 0]
    await nextTurn()
  }
}

function encodedSize(kvs: readonly KeyValue[]): number {
  const w = protobuf.Writer.create()
  for (const kv of kvs) KeyValueMessage.write(w, kv)
  return w.len + kvs.length
}
