// The direct path of Range, Put, DeleteRange and Txn. The operation is encoded into the clerk's send buffer, and the
// state machine's reply is converted to protobuf in the receive buffer, without objects in between. Whatever is not
// an immediate and complete success continues on the general path.
import { Reader, Writer, type Index } from '@coppice/protocol'
import { decodeEtcdReply, EtcdStatus, ListForm, mayWrite, OP_ETCD_TXN, QUERY_ETCD_TXN } from '@coppice/vkv/etcd'
import { RESULT_DELETE, RESULT_PUT, RESULT_RANGE, RESULT_TXN, writeEtcdRequest } from '@coppice/vkv/etcd'
import type { StepResult, TxnRequest } from '@coppice/vkv/etcd'
import { hasPagedList } from '../schema/message.ts'
import type { Call, UnaryMethod } from '../services/method.ts'
import { checkTxn, needsPreparation } from '../store/check-txn.ts'
import { scansValues } from '../store/scans-values.ts'
import { asOps } from '../store/local-reads.ts'
import { mayBeStale } from '../store/may-be-stale.ts'
import { completeTxn, runTxn, type TxnOutcome } from '../store/run-txn.ts'
import { checked, needsNewSession, UNORDERED, type Store } from '../store/store.ts'
import { encodeFrame } from './frames.ts'
import { ProtoWriter } from './proto-writer.ts'

const BUFFER_BYTES = 64 * 1024
/** Both conversions are synchronous, so all calls share their buffers. */
const operation = new Writer(BUFFER_BYTES)
const proto = new ProtoWriter(BUFFER_BYTES)

interface Context {
  readonly call: Call
  readonly method: UnaryMethod
  readonly txn: TxnRequest
  readonly store: Store
}

/** A gRPC message with its prefix, an array of its parts, or a response whose paged lists are read while it is sent. */
export type Response = Uint8Array | object

/** Throws or rejects if the transaction fails. */
export function runDirectly(call: Call, method: UnaryMethod, txn: TxnRequest): Promise<Response> {
  const store = call.gateway.connections.ready(call.token)
  const isWrite = mayWrite(txn)
  if (store === undefined || needsPreparation(txn) || mayBeStale(call.gateway.access, txn))
    return runGenerally(call, method, txn)
  checkTxn(txn)
  const context = { call, method, txn, store }
  if (isWrite && scansValues(txn)) return call.withStore((current) => runScan({ ...context, store: current }))
  if (method.transaction!.isLoneStep && isList(txn)) return call.withStore(() => runList(context))
  const { direct } = store
  operation.reset()
  writeEtcdRequest(
    operation,
    isWrite ? { kind: OP_ETCD_TXN, txn, floor: 0 } : { kind: QUERY_ETCD_TXN, txn, form: ListForm.PLAIN },
  )
  const { length } = operation
  const answer = isGet(txn) ? store.local?.read(asOps(operation.buffer, length)) : undefined
  if (answer !== undefined) return Promise.resolve(onReply(answer.buffer, answer.start, answer.end, context))
  const space = isWrite ? direct.operations : direct.queries
  const start = space.begin(length)
  space.buffer.set(length > BUFFER_BYTES ? operation.giveAway(BUFFER_BYTES) : operation.view(), start)
  const replied = isWrite
    ? direct.submit(start + length, onReply, context, UNORDERED)
    : direct.read(start + length, onReply, context)
  return (replied as Promise<Response>).catch((error: unknown) =>
    needsNewSession(error)
      ? runGenerally(call, method, txn)
      : call.gateway.connections.rethrow(error, call.token, store),
  )
}

function isGet({ compare, success, failure }: TxnRequest): boolean {
  const range = compare.length + failure.length === 0 && success.length === 1 ? success[0]!.requestRange : undefined
  return range?.rangeEnd.length === 0
}

function isList({ success }: TxnRequest): boolean {
  const range = success[0]!.requestRange
  return range !== undefined && range.rangeEnd.length > 0 && !range.countOnly
}

/** The state machine writes the keys of a lone range in protobuf, and they go to the socket from its reply. */
async function runList(context: Context): Promise<Response> {
  const { call, txn, store } = context
  const reply = await store.readList({ kind: QUERY_ETCD_TXN, txn, form: ListForm.PROTOBUF }, call)
  const outcome = await completeTxn(store, txn, reply, call)
  const { protobuf, more, count } = outcome.result.results[0] as StepResult
  if (protobuf === undefined) return responseOf(context, outcome)
  proto.beginFrame()
  proto.header(call.gateway.header(store, outcome.revision))
  const keysAt = proto.length
  proto.integer(3, Number(more))
  proto.integer(4, count)
  const parts = proto.endFrameAround(keysAt, protobuf.bytes)
  return protobuf.length > BUFFER_BYTES ? parts : Buffer.concat(parts)
}

/** The store submits a write that may read many values in a session of its own. */
async function runScan(context: Context): Promise<Response> {
  const { call, txn, store } = context
  const reply = await store.write({ kind: OP_ETCD_TXN, txn, floor: 0 }, undefined, call)
  const { buffer, at, end } = reply.body
  const message = convert(reply.revision, new Reader(buffer, at, end), context)
  return message ?? responseOf(context, await completeTxn(store, txn, reply, call))
}

function runGenerally(call: Call, method: UnaryMethod, txn: TxnRequest): Promise<Response> {
  return call.withStore(
    async (store) => responseOf({ call, method, store }, await runTxn(store, txn, call)),
    mayBeStale(call.gateway.access, txn),
  )
}

function responseOf({ call, method, store }: Omit<Context, 'txn'>, outcome: TxnOutcome): Response {
  const response = method.transaction!.respond(call, store, outcome)
  return outcome.largeResults.size > 0 && hasPagedList(response) ? response : encodeFrame(method.response, response)
}

function onReply(b: Uint8Array, start: number, end: number, context: Context): Response | Promise<Response> {
  const { call, method, txn, store } = context
  const status = b[start]
  const r = new Reader(b, start + 1, end)
  const message = status === EtcdStatus.OK ? convert(r.u53(), r, context) : undefined
  if (message !== undefined) return message
  // Nothing was written, and the general path knows when to try again.
  if (status === EtcdStatus.BLOCKED || status === EtcdStatus.INDEXING) return runGenerally(call, method, txn)
  const reply = decodeEtcdReply(Uint8Array.prototype.slice.call(b, start, end))
  return call.withStore(async () => responseOf(context, await completeTxn(store, txn, checked(reply), call)))
}

// The layout of a reply is described in vkv's replies.ts, and the field numbers are those of schema/kv.ts. Each
// function returns false or undefined if the reply leaves keys for the gateway to read.

function convert(revision: number, r: Reader, { call, method, store }: Context): Uint8Array | undefined {
  proto.beginFrame(r.end - r.at)
  proto.header(call.gateway.header(store, revision))
  if (method.transaction!.isLoneStep) {
    r.skip(5)
    const kind = r.u8()
    r.skip(8)
    if (!convertStep(r, kind)) return undefined
  } else if (!convertTxn(r)) return undefined
  return proto.endFrame()
}

function convertTxn(r: Reader): boolean {
  proto.integer(2, r.u8())
  for (let steps = r.u32(); steps > 0; steps--) {
    const kind = r.u8()
    const operation = proto.begin(3)
    const response = proto.begin(kind + 1)
    const header = proto.begin(1)
    if (kind !== RESULT_TXN) proto.integer(3, r.u53())
    proto.end(header)
    if (!(kind === RESULT_TXN ? convertTxn(r) : convertStep(r, kind))) return false
    proto.end(response)
    proto.end(operation)
  }
  return true
}

function convertStep(r: Reader, kind: number): boolean {
  if (r.u8() === 1) return false
  for (let keys = r.u32(); keys > 0; keys--) convertKeyValue(r, kind === RESULT_DELETE ? 3 : 2)
  if (kind === RESULT_RANGE) proto.integer(3, r.u8())
  if (kind !== RESULT_PUT) proto.integer(kind === RESULT_RANGE ? 4 : 2, r.u53())
  return true
}

function convertKeyValue(r: Reader, field: number): void {
  const createRevision: Index = r.u53()
  const modRevision = r.u53()
  const version = r.u53()
  const leaseAt = r.skip(8)
  const keyAt = r.skip(r.u32())
  const keyEnd = r.at
  const valueAt = r.skip(r.u32())
  const keyValue = proto.begin(field, r.at - keyAt)
  proto.bytes(1, r.buffer, keyAt, keyEnd)
  proto.integer(2, createRevision)
  proto.integer(3, modRevision)
  proto.integer(4, version)
  proto.bytes(5, r.buffer, valueAt, r.at)
  proto.bigEndian64(6, r.buffer, leaseAt)
  proto.end(keyValue)
}
