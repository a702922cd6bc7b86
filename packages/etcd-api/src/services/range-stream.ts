// RangeStream of etcd 3.7: the result of a Range in several messages. Only the last one has the header, `more` and
// `count`, so the merged messages equal the response of Range.
import { comparatorOf, isFiltered, limitOf, ListForm, type RangeRequest, type StepResult } from '@coppice/vkv/etcd'
import { Code, CompactedRevision, EtcdError } from '../errors.js'
import { encodeFrameInParts } from '../grpc/frames.js'
import * as pb from '../schema/kv.js'
import { keysIn, protobufOf, readPages, type Read } from '../store/pages.js'
import { listOf } from '../store/read-range.js'
import { loneStep, runTxn } from '../store/run-txn.js'
import type { Store } from '../store/store.js'
import { method, type Call, type Write } from './method.js'

export const rangeStream = method({
  name: '/etcdserverpb.KV/RangeStream',
  paths: [],
  request: pb.RangeRequest,
  response: pb.RangeStreamResponse,
  isList: true,
  stream: async (call, requests, _send, write) => {
    for await (const range of requests) return call.withStore((store) => streamRange(call, store, range, write))
    throw new EtcdError(Code.INTERNAL, 'the stream ended without a complete request')
  },
})

async function streamRange(call: Call, store: Store, range: RangeRequest, write: Write): Promise<void> {
  if (comparatorOf(range) !== undefined)
    throw new EtcdError(Code.UNIMPLEMENTED, 'RangeStream does not support custom sort orders')
  if (isFiltered(range)) throw new EtcdError(Code.UNIMPLEMENTED, 'RangeStream does not support revision filters')
  const counted = await runTxn(store, loneStep({ requestRange: { ...range, countOnly: true } }), call)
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
  for await (const page of readPages(read, { ...range, revision }, ListForm.PROTOBUF, left)) {
    left -= keysIn(page)
    if (keysIn(page) > 0) await send(protobufOf(page))
    if (left === 0) return
    // As in etcd, a compaction ends a stream.
    const { compacted } = await store.status()
    if (revision < compacted) throw new CompactedRevision(compacted)
  }
  throw new EtcdError(Code.INTERNAL, `the range lacks ${left} of its ${count} keys`)
}
