// The queue that implements locks and elections. It follows the recipe of etcd's client libraries: each candidate puts
// a key under a common prefix and binds the key to its lease, and the oldest key wins. Mutual exclusion therefore also
// holds between clients that run the recipe themselves and clients that call these services.
import { EMPTY_BYTES, type Index } from '@coppice/protocol'
import {
  CompareResult,
  CompareTarget,
  ListForm,
  plainRange,
  QUERY_ETCD_TXN,
  SORT_DESCEND,
  SortTarget,
} from '@coppice/vkv/etcd'
import type { Compare, KeyRange, KeyValue, PutRequest, RangeRequest, RequestOp, Revision } from '@coppice/vkv/etcd'
import { Code, EtcdError, hasCode } from '../errors.ts'
import { nextChange } from '../store/change-signal.ts'
import { putsOf } from '../store/key-puts.ts'
import { completeTxn, firstStepOf, runStep, runTxn } from '../store/run-txn.ts'
import type { Store } from '../store/store.ts'
import { grantLease } from './lease.ts'

/** The TTL, in seconds, of the lease that is created for a candidate whose request specifies no lease. */
const DEFAULT_TTL_S = 60

export interface Place {
  readonly key: Uint8Array
  readonly lease: bigint
  /** The create revision of the key. */
  readonly rev: Revision
  /** The revision at which this candidate was found to be first in the queue. */
  readonly revision: Revision
  /** The revision at which the request has written the key. */
  readonly written: Revision
}

interface Request {
  readonly name: Uint8Array
  readonly lease: bigint
  readonly value: Uint8Array
}

/** One request's claim to a key in the queue. */
interface Claim extends Omit<Place, 'revision'> {
  readonly name: Uint8Array
}

/**
 * Joins the queue and waits until this candidate is first. If the lease already has a key in the queue, that key keeps
 * its position. Every request rewrites the key, and the last one to do so deletes it if it is canceled. An earlier
 * request that still waits then joins again.
 */
export async function waitForTurn(store: Store, request: Request, signal: AbortSignal): Promise<Place> {
  signal.throwIfAborted()
  const lease = request.lease === 0n ? (await grantLease(store, 0n, DEFAULT_TTL_S)).id : request.lease
  for (;;) {
    const claim = await join(store, { ...request, lease })
    const { key, rev, written } = claim
    const revision = await untilFirst(store, claim, signal).catch(async (error: unknown) => {
      await leave(store, claim)
      throw error
    })
    if (revision !== undefined) return { key, lease, rev, revision, written }
    if (!(await isRewritten(store, key, written, signal)))
      throw new EtcdError(Code.UNKNOWN, 'mutex: session is expired')
  }
}

async function join(store: Store, { name, lease, value }: Request): Promise<Claim> {
  const key = Buffer.concat([name, Buffer.from(`/${lease.toString(16)}`)])
  const { result, revision: written } = await runTxn(store, {
    compare: [revisionIs(key, CompareTarget.CREATE, 0)],
    success: [{ requestPut: putOf(key, { value, lease }) }],
    failure: [{ requestPut: putOf(key, { value, lease, ignoreValue: value.length === 0, prevKv: true }) }],
  }).catch((error: unknown) => {
    // etcd's Lock and Election services report a missing lease with the code UNKNOWN instead of NOT_FOUND, so do the
    // same.
    throw hasCode(error, Code.NOT_FOUND) ? new EtcdError(Code.UNKNOWN, error.message) : error
  })
  const [put] = result.results
  const rev = 'kvs' in put! && put.kvs.length > 0 ? put.kvs[0]!.createRevision : written
  return { name, key, lease, rev, written }
}

/** Returns the revision at which the claim is first, or undefined if its key has been deleted. */
async function untilFirst(store: Store, claim: Claim, signal: AbortSignal): Promise<Revision | undefined> {
  for (;;) {
    const found = await predecessorOf(store, claim)
    signal.throwIfAborted()
    if (found?.kv === undefined) return found?.revision
    await nextChange(store, plainRange(found.kv.key), found.nextIndex, signal)
  }
}

/**
 * Deletes the key, unless a later request has written it. If an earlier request has written it too, that one may hold
 * the lock, which only a predecessor rules out.
 */
async function leave(store: Store, claim: Claim): Promise<void> {
  const isLast = revisionIs(claim.key, CompareTarget.MOD, claim.written)
  if (claim.rev === claim.written) return void (await runIf(store, isLast, deleteOf(claim.key)))
  for (;;) {
    const { kv } = (await predecessorOf(store, claim, isLast)) ?? {}
    if (kv === undefined) return
    const compare = [isLast, revisionIs(kv.key, CompareTarget.CREATE, kv.createRevision)]
    await runTxn(store, { compare, success: [deleteOf(claim.key)], failure: [] })
  }
}

/** Returns the candidate just before the claim, if there is one, or undefined if `condition` does not hold. */
async function predecessorOf(
  store: Store,
  { name, key, rev }: Claim,
  condition = revisionIs(key, CompareTarget.CREATE, rev),
): Promise<{ kv: KeyValue | undefined; revision: Revision; nextIndex: Index } | undefined> {
  const order = { sortTarget: SortTarget.CREATE, sortOrder: SORT_DESCEND }
  const requestRange = { ...candidates(name), ...order, maxCreateRevision: rev - 1, limit: 1, keysOnly: true }
  const txn = { compare: [condition], success: [{ requestRange }], failure: [] }
  const reply = await store.readList({ kind: QUERY_ETCD_TXN, txn, form: ListForm.PLAIN })
  const outcome = await completeTxn(store, txn, reply)
  const found = await firstStepOf(outcome)
  return found && { kv: found.kvs[0], revision: outcome.revision, nextIndex: reply.nextIndex }
}

/** Whether a key that has been deleted was written again after revision `written`. */
async function isRewritten(store: Store, key: Uint8Array, written: Revision, signal: AbortSignal): Promise<boolean> {
  for await (const _ of putsOf(store, key, written + 1, signal)) return true
  return false
}

/** Returns the oldest candidate, if there is one. */
export async function firstInQueue(store: Store, name: Uint8Array): Promise<{ kv?: KeyValue; revision: Revision }> {
  const requestRange = { ...candidates(name), sortTarget: SortTarget.CREATE, limit: 1 }
  const { kvs, revision } = await runStep(store, { requestRange })
  return kvs[0] === undefined ? { revision } : { kv: kvs[0], revision }
}

export function candidates(name: Uint8Array): RangeRequest {
  return plainRange(Buffer.concat([name, Buffer.from('/')]), Buffer.concat([name, Buffer.from('0')]))
}

export function runIf(store: Store, condition: Compare, step: RequestOp): ReturnType<typeof runTxn> {
  return runTxn(store, { compare: [condition], success: [step], failure: [] })
}

export function revisionIs(key: Uint8Array, target: number, revision: Revision): Compare {
  const range: KeyRange = { key, rangeEnd: EMPTY_BYTES }
  const operands = { createRevision: revision, modRevision: revision, version: 0, lease: 0n, value: EMPTY_BYTES }
  return { ...range, ...operands, target, result: CompareResult.EQUAL }
}

export function putOf(key: Uint8Array, fields: Partial<PutRequest>): PutRequest {
  return { key, value: EMPTY_BYTES, lease: 0n, prevKv: false, ignoreValue: false, ignoreLease: false, ...fields }
}

export function deleteOf(key: Uint8Array): RequestOp {
  return { requestDeleteRange: { key, rangeEnd: EMPTY_BYTES, prevKv: false } }
}
