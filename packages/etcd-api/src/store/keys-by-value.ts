// Sorts keys by values that the response leaves out, and that may not fit into memory. It holds only the start of each value,
// and reads the range again if the order depends on later bytes.
import { createHash } from 'node:crypto'
import { MAX_ETCD_READ_BYTES } from '@coppice/protocol'
import {
  comparatorOf,
  compareKeys,
  limitOf,
  ListForm,
  SortTarget,
  type KeyValue,
  type RangeRequest,
} from '@coppice/vkv/etcd'
import { readPage, readPages, type Read } from './pages.ts'
import { sizeOf, sortPages } from './sort-pages.ts'

/** The least length of a start, and its growth with each pass. */
const MIN_START_BYTES = 256
const GROWTH = 4

export function isKeysByValue(range: RangeRequest | undefined): boolean {
  return range?.sortTarget === SortTarget.VALUE && range.keysOnly
}

/** The result has one key beyond the limit, if there is one, and values that the caller must discard. */
export async function sortKeysByValue(
  read: Read,
  range: RangeRequest,
  count: number,
  hold: (bytes: number) => void,
): Promise<KeyValue[]> {
  const limit = limitOf(range)
  const comparator = comparatorOf(range, compareValues)!
  const firstLength = Math.max(
    MIN_START_BYTES + (await commonBytes(read, range)),
    Math.ceil(MAX_ETCD_READ_BYTES / Math.min(count, limit)),
  )
  for (let length = firstLength; ; length *= GROWTH) {
    // Hashing costs more than reading, and most values differ in their start.
    const isHashed = length > firstLength
    const kvs = await sortPages(readStarts(read, range, length, isHashed), comparator, limit + 1, hold)
    const isDoubtful = ({ value }: KeyValue, i: number): boolean => {
      const before = kvs[i - 1]?.value
      if (before === undefined || Math.min(before.length, value.length) <= length) return false
      if (Buffer.compare(before.subarray(0, length), value.subarray(0, length)) !== 0) return false
      // A key that the limit has left out may have the same start too.
      return i === limit || !isHashed || Buffer.compare(before, value) !== 0
    }
    if (!kvs.some(isDoubtful)) return kvs
    hold(-sizeOf(kvs))
  }
}

/** A native call costs more than comparing a few bytes. */
const compareValues: typeof compareKeys = (a, b) =>
  a.length < MIN_START_BYTES ? compareKeys(a, b) : Buffer.compare(a, b)

/** Returns the length of the start that the first two values share, or 0 if they are equal. Others often share it too. */
async function commonBytes(read: Read, range: RangeRequest): Promise<number> {
  const { kvs } = await readPage(read, {
    ...range,
    keysOnly: false,
    sortOrder: 0,
    sortTarget: 0,
    limit: 2,
    form: ListForm.PLAIN,
  })
  return Math.max(0, kvs[1]?.value.findIndex((byte, i) => byte !== kvs[0]!.value[i]) ?? 0)
}

/** One byte stands for the rest of a longer value, or else a hash, with which equal values need no further pass. */
async function* readStarts(
  read: Read,
  range: RangeRequest,
  length: number,
  isHashed: boolean,
): AsyncGenerator<{ kvs: KeyValue[] }> {
  for await (const page of readPages(read, { ...range, keysOnly: false })) {
    for (const kv of page.kvs.filter(({ value }) => value.length > length))
      kv.value = isHashed
        ? Buffer.concat([kv.value.subarray(0, length), createHash('sha256').update(kv.value).digest()])
        : kv.value.subarray(0, length + 1)
    yield page
  }
}
