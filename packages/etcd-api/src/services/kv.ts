// The KV and Watch services.
import { OP_ETCD_COMPACT, RESULT_PUT, RESULT_RANGE, RESULT_TXN } from '@coppice/vkv/etcd'
import type { RequestOp, StepResult, TxnRequest, TxnResult } from '@coppice/vkv/etcd'
import { CompactedRevision } from '../errors.ts'
import * as pb from '../schema/kv.ts'
import { mayBeStale } from '../store/may-be-stale.ts'
import { loneStep, runTxn, type TxnOutcome } from '../store/run-txn.ts'
import { WatchStream } from '../watch/watch-stream.ts'
import { method, withHeader, type Method, type Transaction, type UnaryMethod } from './method.ts'
import { rangeStream } from './range-stream.ts'

export const kvMethods: readonly Method[] = [
  method({
    name: '/etcdserverpb.KV/Range',
    paths: ['/kv/range'],
    request: pb.RangeRequest,
    response: pb.RangeResponse,
    ...asStep((requestRange: RequestOp['requestRange']) => ({ requestRange }), 'responseRange'),
  }),
  rangeStream,
  method({
    name: '/etcdserverpb.KV/Put',
    paths: ['/kv/put'],
    request: pb.PutRequest,
    response: pb.PutResponse,
    ...asStep((requestPut: RequestOp['requestPut']) => ({ requestPut }), 'responsePut'),
  }),
  method({
    name: '/etcdserverpb.KV/DeleteRange',
    paths: ['/kv/deleterange'],
    request: pb.DeleteRangeRequest,
    response: pb.DeleteRangeResponse,
    ...asStep((requestDeleteRange: RequestOp['requestDeleteRange']) => ({ requestDeleteRange }), 'responseDeleteRange'),
  }),
  method({
    name: '/etcdserverpb.KV/Txn',
    paths: ['/kv/txn'],
    request: pb.TxnRequest,
    response: pb.TxnResponse,
    ...handlersOf({
      isLoneStep: false,
      of: (txn: TxnRequest) => txn,
      respond: ({ gateway }, store, outcome) => ({
        ...responseOf(outcome.result, outcome),
        header: gateway.header(store, outcome.revision),
      }),
    }),
  }),
  method({
    name: '/etcdserverpb.KV/Compact',
    paths: ['/kv/compaction'],
    request: pb.CompactionRequest,
    response: pb.HeaderOnly,
    unary: withHeader(async (store, { revision }, { gateway }) => {
      if (revision < 0) throw new CompactedRevision(0)
      return store.write({ kind: OP_ETCD_COMPACT, revision }).finally(() => gateway.copy.onChanged())
    }),
  }),
  method({
    name: '/etcdserverpb.Watch/Watch',
    paths: ['/watch'],
    request: pb.WatchRequest,
    response: pb.WatchResponse,
    stream: (call, requests, _send, write) =>
      call.withStore((store) => new WatchStream(call, store, write).run(requests), call.gateway.access.isStandby()),
  }),
]

type Handlers<In, Out> = Pick<UnaryMethod<In, Out>, 'unary' | 'transaction'>

function handlersOf<In, Out>(transaction: Transaction<In, Out>): Handlers<In, Out> {
  return {
    transaction,
    unary: (call, request) => {
      const txn = transaction.of(request)
      return call.withStore(
        async (store) => transaction.respond(call, store, await runTxn(store, txn, call)),
        mayBeStale(call.gateway.access, txn),
      )
    },
  }
}

/** The handlers of a method that is a transaction with one step. */
function asStep<In, Kind extends keyof pb.StepResponse>(
  stepOf: (request: In) => RequestOp,
  kind: Kind,
): Handlers<In, NonNullable<pb.StepResponse[Kind]>> {
  return handlersOf({
    isLoneStep: true,
    of: (request: In) => loneStep(stepOf(request)),
    respond: ({ gateway }, store, outcome) => ({
      ...stepResponseOf(outcome.result.results[0] as StepResult, outcome)[kind]!,
      header: gateway.header(store, outcome.revision),
    }),
  })
}

function responseOf({ succeeded, results }: TxnResult, outcome: TxnOutcome): pb.TxnResponseFields {
  const responses = results.map((result) =>
    result.kind === RESULT_TXN ? { responseTxn: responseOf(result, outcome) } : stepResponseOf(result, outcome),
  )
  return { header: {}, succeeded, responses }
}

function stepResponseOf(result: StepResult, { largeResults }: TxnOutcome): pb.StepResponse {
  const { kvs, more, count } = largeResults.get(result) ?? result
  const header = { revision: result.revision }
  if (result.kind === RESULT_RANGE) return { responseRange: { header, kvs, more, count } }
  if (result.kind === RESULT_PUT) return { responsePut: { header, prevKv: result.kvs[0] } }
  return { responseDeleteRange: { header, deleted: result.count, prevKvs: kvs } }
}
