// RangeStream of etcd 3.7: the result of a Range in several messages. Only the last one has the header, `more` and
// `count`, so the merged messages equal the response of Range. A stream holds one page while it waits for its client,
// and no slot.
import protobuf from 'protobufjs/minimal.js'
import { comparatorOf, isFiltered, limitOf, ListForm, QUERY_ETCD_STATUS, readStoreStatus } from '@coppice/vkv/etcd'
import type { RangeRequest, StepResult } from '@coppice/vkv/etcd'
import { Code, CompactedRevision, EtcdError } from '../errors.ts'
import { encodeFrameInParts } from '../grpc/frames.ts'
import * as pb from '../schema/kv.ts'
import { mayBeStale } from '../store/may-be-stale.ts'
import { keyAfter, keysIn, protobufOf, readPage, type Read } from '../store/pages.ts'
import { listOf } from '../store/read-range.ts'
import { loneStep, runTxn } from '../store/run-txn.ts'
import type { Store } from '../store/store.ts'
import { method, type Call, type Write } from './method.ts'

/** While the unread pages of all streams of this process take this much memory, further pages are short. */
const MAX_UNREAD_BYTES = 32 * 1024 * 1024
/** A short page ends with the key that reaches this size. */
const SHORT_PAGE_BYTES = 32 * 1024

let unreadBytes = 0

interface Chunk {
  /** The field `kvs` of a RangeResponse, and the number of its keys. */
  readonly bytes: Uint8Array
  readonly keys: number
  /** The key at which the next chunk begins, or undefined after the last one. */
  readonly next: Uint8Array | undefined
  readonly isShort: boolean
}

export const rangeStream = method({
  name: '/etcdserverpb.KV/RangeStream',
  paths: [],
  request: pb.RangeRequest,
  response: pb.RangeStreamResponse,
  isList: true,
  stream: async (call, requests, _send, write) => {
    for await (const range of requests) {
      const isStale = mayBeStale(call.gateway.access, loneStep({ requestRange: range }))
      return call.withStore((store) => streamRange(call, store, range, write), isStale)
    }
    throw new EtcdError(Code.INTERNAL, 'the stream ended without a complete request')
  },
})

async function streamRange(call: Call, store: Store, range: RangeRequest, write: Write): Promise<void> {
  if (comparatorOf(range) !== undefined)
    throw new EtcdError(Code.UNIMPLEMENTED, 'RangeStream does not support custom sort orders')
  if (isFiltered(range)) throw new EtcdError(Code.UNIMPLEMENTED, 'RangeStream does not support revision filters')
  const countStep = loneStep({ requestRange: { ...range, countOnly: true } })
  const counted = await call.slots.readPart(() => runTxn(store, countStep, call))
  const step = counted.result.results[0] as StepResult
  const { count } = counted.largeResults.get(step) ?? step
  const revision = range.revision > 0 ? range.revision : counted.revision
  let left = range.countOnly ? 0 : Math.min(count, limitOf(range))
  const summary = { header: call.gateway.header(store, counted.revision), more: left > 0 && left < count, count }
  const send = async (keys: Uint8Array): Promise<void> => {
    const rangeResponse = { kvs: listOf(keys.length, () => [keys]), ...(left === 0 ? summary : {}) }
    const parts: Uint8Array[] = []
    for await (const part of encodeFrameInParts(pb.RangeStreamResponse, { rangeResponse })) parts.push(part)
    for (const part of parts) await write(part, part === parts.at(-1))
  }
  if (left === 0) return send(new Uint8Array(0))
  const read: Read = (request) => store.readList(request, call)
  let page = { ...range, sortOrder: 0, sortTarget: 0, revision, limit: left, form: ListForm.PROTOBUF }
  for (;;) {
    const { bytes, keys, next, isShort } = await call.slots.readPart(() => readChunk(read, page))
    left -= keys
    try {
      if (keys > 0) await send(bytes)
    } finally {
      unreadBytes -= bytes.length
    }
    if (left === 0) return
    if (next === undefined) throw new EtcdError(Code.INTERNAL, `the range lacks ${left} of its ${count} keys`)
    // As in etcd, a compaction ends a stream.
    const { compacted } = readStoreStatus((await read({ kind: QUERY_ETCD_STATUS, asWriter: false })).body)
    if (revision < compacted) throw new CompactedRevision(compacted)
    // The limit avoids reading keys only to cut them off, and grows again when memory is free.
    page = { ...page, key: next, limit: Math.min(left, isShort ? keys + 1 : 2 * page.limit) }
  }
}

/** Counts the chunk as unread. */
async function readChunk(read: Read, range: RangeRequest): Promise<Chunk> {
  const page = await readPage(read, range)
  const whole = { bytes: protobufOf(page), keys: keysIn(page), next: page.next, isShort: false }
  const chunk = unreadBytes < MAX_UNREAD_BYTES ? whole : shortened(whole)
  unreadBytes += chunk.bytes.length
  return chunk
}

function shortened(chunk: Chunk): Chunk {
  const r = protobuf.Reader.create(chunk.bytes)
  for (let keys = 1; keys < chunk.keys; keys++) {
    const { key } = pb.KeyValue.read(r.skip(1), 0)!
    // A view would keep the whole page in memory.
    if (r.pos >= SHORT_PAGE_BYTES)
      return { bytes: Buffer.from(chunk.bytes.subarray(0, r.pos)), keys, next: keyAfter(key), isShort: true }
  }
  return chunk
}
