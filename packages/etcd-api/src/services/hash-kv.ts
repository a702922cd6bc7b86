// Hash and HashKV: a checksum of the keys that this replica holds at a revision. Replicas that agree return the
// same value. It is not comparable with the hash of an etcd server.
import { crc32 } from 'node:zlib'
import { monotonicMs, sleep } from '@coppice/runtime'
import { decodeEtcdReply, encodeEtcdRequest, EtcdStatus, plainRange } from '@coppice/vkv/etcd'
import type { EtcdReply, EtcdRequest, Revision } from '@coppice/vkv/etcd'
import { callerOf } from '../credentials.ts'
import { CANCELED, Code, CompactedRevision, EtcdError, permissionDenied } from '../errors.ts'
import { readPages } from '../store/pages.ts'
import { checked, type Store } from '../store/store.ts'
import type { Call } from './method.ts'

/**
 * How long to wait for this replica to reach the requested revision, in ms. The revision may have been reported by
 * another replica that is slightly ahead of this one.
 */
const CATCH_UP_TIMEOUT_MS = 1_000
const CATCH_UP_POLL_MS = 5

/** `wanted`: the revision to hash, or 0 for the current one. */
export async function hashKeys(call: Call, store: Store, wanted: Revision) {
  const { revision, compacted } = await store.status()
  if (wanted > 0 && wanted < compacted) throw new CompactedRevision(compacted)
  const all = { ...plainRange(Uint8Array.of(0), Uint8Array.of(0)), revision: wanted > 0 ? wanted : revision }
  let hash = 0
  for await (const page of readPages((request) => readLocally(call, request, wanted <= revision), all)) {
    for (const { key, value, createRevision, modRevision, version, lease } of page.kvs) {
      const fields = [key.length, value.length, createRevision, modRevision, version, lease].join(' ')
      hash = crc32(Buffer.concat([Buffer.from(fields), key, value]), hash)
    }
  }
  return { revision, hash, compactRevision: compacted === 0 ? -1 : compacted, hashRevision: all.revision }
}

async function readLocally(call: Call, request: EtcdRequest, mayLag: boolean): Promise<EtcdReply> {
  const { gateway, token } = call
  const caller = callerOf(gateway.access, token)
  const deadline = monotonicMs() + CATCH_UP_TIMEOUT_MS
  for (;;) {
    if (call.isCanceled) throw CANCELED
    const answer = await gateway.readLocal(caller, encodeEtcdRequest(request))
    if ('status' in answer)
      throw answer.status === 503 ? new EtcdError(Code.UNAVAILABLE, answer.words) : permissionDenied(answer.words)
    const reply = decodeEtcdReply(answer)
    const lags = mayLag && reply.status === EtcdStatus.FUTURE_REVISION && monotonicMs() < deadline
    if (!lags && reply.status !== EtcdStatus.INDEXING) return checked(reply)
    await sleep(CATCH_UP_POLL_MS)
  }
}
