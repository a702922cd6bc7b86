// Reads a range that is too large for one query. A response begins with its size, so a first pass adds up the sizes, which
// reads no values. A second one produces the keys while the client reads, so memory does not grow with the range.
import { MAX_ETCD_READ_BYTES, MAX_PAGE_BYTES } from '@coppice/protocol'
import { nextTurn } from '@coppice/runtime'
import {
  comparatorOf,
  isFiltered,
  limitOf,
  ListForm,
  MAX_QUERY_KEYS,
  plainRange,
  protobufBytes,
} from '@coppice/vkv/etcd'
import { QUERY_ETCD_PAGE, readStepResult, RESULT_RANGE, type KeyValue, type RangeRequest } from '@coppice/vkv/etcd'
import { KeyValue as KeyValueMessage } from '../schema/kv.ts'
import { PagedList } from '../schema/paged-list.ts'
import { encodeKeyValues, keysIn, protobufOf, readPage, readPages, type Page, type Read } from './pages.ts'
import { readSorted } from './read-sorted.ts'

/** The number of sorted keys that are encoded in one turn of the event loop. */
const KEYS_PER_PAGE = 4_096
const SAMPLED_KEYS = 64
const NO_VALUE = new Uint8Array(0)

export interface RangeResult {
  readonly kvs: PagedList<KeyValue> | readonly KeyValue[]
  readonly more: boolean
  readonly count: number
}

/** Each function throws if the response has become too large. */
export interface ResponseBudget {
  /** Returns the size of the response so far. */
  readonly produce: (bytes: number) => number
  /** Counts bytes that stay in memory until the response has been sent. They are given back with a negative number. */
  readonly hold: (bytes: number) => void
}

/** `range.revision` must be set. */
export async function readRange(read: Read, range: RangeRequest, budget: ResponseBudget): Promise<RangeResult> {
  const count = await countKeys(read, range)
  if (range.countOnly) return { kvs: [], more: false, count }
  if (comparatorOf(range) !== undefined) {
    const { kvs, more } = await readSorted(read, range, count, budget.hold)
    if (range.keysOnly) for (const kv of kvs) kv.value = NO_VALUE
    const bytes = sizeOf(kvs)
    budget.produce(bytes)
    return { kvs: listOf(bytes, () => encodeInPages(kvs)), more, count }
  }
  const { keys, bytes, next, held } = await measure(read, range, count, budget)
  const more = next !== undefined && (isFiltered(range) ? await hasKeys(read, { ...range, key: next }) : keys < count)
  if (held !== undefined) return { kvs: listOf(bytes, () => held), more, count }
  async function* pages(): AsyncGenerator<Uint8Array> {
    for await (const page of readPages(read, range, ListForm.PROTOBUF, keys)) yield protobufOf(page)
  }
  if (budget.produce(0) > MAX_ETCD_READ_BYTES) return { kvs: listOf(bytes, pages), more, count }
  // A response that one reply could hold is read now, so it does not depend on how long the history lasts.
  const all: Uint8Array[] = []
  for await (const page of pages()) all.push(page)
  return { kvs: listOf(bytes, () => all), more, count }
}

async function countKeys(read: Read, { key, rangeEnd, revision }: RangeRequest): Promise<number> {
  const range = {
    ...plainRange(key, rangeEnd),
    revision,
    countOnly: true,
    keysOnly: true,
    limit: 1,
    form: ListForm.PLAIN,
  }
  const { body } = await read({ kind: QUERY_ETCD_PAGE, range })
  return readStepResult(body, RESULT_RANGE).count
}

interface Measured {
  readonly keys: number
  readonly bytes: number
  /** Where the range continues after the result. */
  readonly next: Uint8Array | undefined
  /** The result itself, if it is small. */
  readonly held: Uint8Array[] | undefined
}

/** Measuring small values takes as long as reading them, so a result whose first keys suggest that it is small is read at once. */
async function measure(read: Read, range: RangeRequest, count: number, budget: ResponseBudget): Promise<Measured> {
  const limit = limitOf(range)
  let [keys, bytes] = [0, 0]
  let next: Uint8Array | undefined = range.key
  let held: Uint8Array[] | undefined = (await seemsSmall(read, range, Math.min(count, limit))) ? [] : undefined
  while (next !== undefined && keys < limit) {
    const form = held === undefined ? ListForm.SIZE : ListForm.PROTOBUF
    for await (const page of readPages(read, { ...range, key: next }, form, limit - keys)) {
      const pageBytes = bytesIn(page)
      keys += keysIn(page)
      bytes += pageBytes
      next = page.next
      held?.push(protobufOf(page))
      if (budget.produce(pageBytes) <= MAX_ETCD_READ_BYTES || held === undefined) continue
      held = undefined
      break
    }
  }
  return { keys, bytes, next, held }
}

async function seemsSmall(read: Read, range: RangeRequest, keys: number): Promise<boolean> {
  if (keys <= MAX_QUERY_KEYS || isFiltered(range)) return false
  const page = await readPage(read, { ...range, limit: SAMPLED_KEYS, form: ListForm.SIZE })
  return keys * bytesIn(page) <= keysIn(page) * MAX_ETCD_READ_BYTES
}

const bytesIn = (page: Page): number => page.protobuf?.length ?? sizeOf(page.kvs)

async function hasKeys(read: Read, range: RangeRequest): Promise<boolean> {
  for await (const page of readPages(read, { ...range, keysOnly: true }, ListForm.SIZE, 1))
    if (keysIn(page) > 0) return true
  return false
}

export function listOf(bytes: number, pages: PagedList<KeyValue>['encodedPages']): RangeResult['kvs'] {
  return bytes === 0 ? [] : new PagedList(bytes, pages, (r) => KeyValueMessage.read(r, 0)!)
}

async function* encodeInPages(kvs: readonly KeyValue[]): AsyncGenerator<Uint8Array> {
  for (let first = 0; first < kvs.length;) {
    const end = Math.min(kvs.length, first + KEYS_PER_PAGE)
    let next = first
    for (let bytes = 0; next < end && bytes < MAX_PAGE_BYTES; next++) bytes += kvs[next]!.value.length
    yield encodeKeyValues(kvs.slice(first, next))
    first = next
    if (first < kvs.length) await nextTurn()
  }
}

function sizeOf(kvs: readonly KeyValue[]): number {
  return kvs.reduce((sum, kv) => sum + protobufBytes(kv, kv.key.length, kv.value.length), 0)
}
