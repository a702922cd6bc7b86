// The KV and Watch services.
import { OP_ETCD_COMPACT, RESULT_PUT, RESULT_RANGE, RESULT_TXN, type TxnResult } from '@coppice/vkv/etcd'
import { CompactedRevision } from '../errors.js'
import * as pb from '../schema/kv.js'
import { runStep, runTxn } from '../store/run-txn.js'
import { WatchStream } from '../watch/watch-stream.js'
import { method, withHeader, type Method } from './method.js'

export const kvMethods: readonly Method[] = [
  method({
    name: '/etcdserverpb.KV/Range',
    paths: ['/kv/range'],
    request: pb.RangeRequest,
    response: pb.RangeResponse,
    unary: withHeader((store, requestRange) => runStep(store, { requestRange })),
  }),
  method({
    name: '/etcdserverpb.KV/Put',
    paths: ['/kv/put'],
    request: pb.PutRequest,
    response: pb.PutResponse,
    unary: withHeader(async (store, requestPut) => {
      const { revision, kvs } = await runStep(store, { requestPut })
      return { revision, prevKv: kvs[0] }
    }),
  }),
  method({
    name: '/etcdserverpb.KV/DeleteRange',
    paths: ['/kv/deleterange'],
    request: pb.DeleteRangeRequest,
    response: pb.DeleteRangeResponse,
    unary: withHeader(async (store, requestDeleteRange) => {
      const { revision, kvs, count } = await runStep(store, { requestDeleteRange })
      return { revision, deleted: count, prevKvs: kvs }
    }),
  }),
  method({
    name: '/etcdserverpb.KV/Txn',
    paths: ['/kv/txn'],
    request: pb.TxnRequest,
    response: pb.TxnResponse,
    unary: withHeader(async (store, txn) => {
      const { revision, result } = await runTxn(store, txn)
      return { revision, succeeded: result.succeeded, responses: responsesOf(result) }
    }),
  }),
  method({
    name: '/etcdserverpb.KV/Compact',
    paths: ['/kv/compaction'],
    request: pb.CompactionRequest,
    response: pb.HeaderOnly,
    unary: withHeader(async (store, { revision }) => {
      if (revision < 0) throw new CompactedRevision(0)
      return store.write({ kind: OP_ETCD_COMPACT, revision })
    }),
  }),
  method({
    name: '/etcdserverpb.Watch/Watch',
    paths: ['/watch'],
    request: pb.WatchRequest,
    response: pb.WatchResponse,
    stream: (call, requests, send) => call.withStore((store) => new WatchStream(call, store, send).run(requests)),
  }),
]

function responsesOf({ results }: TxnResult): pb.StepResponse[] {
  return results.map((result): pb.StepResponse => {
    if (result.kind === RESULT_TXN)
      return { responseTxn: { header: {}, succeeded: result.succeeded, responses: responsesOf(result) } }
    const { kind, revision, kvs, more, count } = result
    const header = { revision }
    if (kind === RESULT_RANGE) return { responseRange: { header, kvs, more, count } }
    if (kind === RESULT_PUT) return { responsePut: { header, prevKv: kvs[0] } }
    return { responseDeleteRange: { header, deleted: count, prevKvs: kvs } }
  })
}
