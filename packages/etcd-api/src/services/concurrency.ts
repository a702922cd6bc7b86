// The Lock and Election services.
import { EMPTY_BYTES } from '@coppice/protocol'
import { CompareTarget, type KeyValue, type Revision } from '@coppice/vkv/etcd'
import { Code, EtcdError } from '../errors.ts'
import * as pb from '../schema/cluster.ts'
import { HeaderOnly } from '../schema/kv.ts'
import type { Decoded } from '../schema/message.ts'
import { nextChange } from '../store/change-signal.ts'
import { putsOf } from '../store/key-puts.ts'
import { runStep } from '../store/run-txn.ts'
import type { Store } from '../store/store.ts'
import { method, withHeader, type Method } from './method.ts'
import { candidates, deleteOf, firstInQueue, putOf, revisionIs, runIf, waitForTurn } from './queue.ts'

type Announce = (kv: KeyValue, revision: Revision) => Promise<void>

export const concurrencyMethods: readonly Method[] = [
  method({
    name: '/v3lockpb.Lock/Lock',
    paths: ['/lock/lock'],
    request: pb.LockRequest,
    response: pb.LockResponse,
    unary: withHeader((store, request, { signal }) => waitForTurn(store, { ...request, value: EMPTY_BYTES }, signal)),
  }),
  method({
    name: '/v3lockpb.Lock/Unlock',
    paths: ['/lock/unlock'],
    request: pb.UnlockRequest,
    response: HeaderOnly,
    unary: withHeader((store, { key }) => runStep(store, deleteOf(key))),
  }),
  method({
    name: '/v3electionpb.Election/Campaign',
    paths: ['/election/campaign'],
    request: pb.CampaignRequest,
    response: pb.CampaignResponse,
    unary: withHeader(async (store, request, { signal }) => {
      const { written, ...place } = await waitForTurn(store, request, signal)
      return { revision: written, leader: { name: request.name, ...place } }
    }),
  }),
  method({
    name: '/v3electionpb.Election/Proclaim',
    paths: ['/election/proclaim'],
    request: pb.ProclaimRequest,
    response: HeaderOnly,
    unary: withHeader(async (store, { leader, value }) => {
      const { key, rev } = required(leader)
      const requestPut = putOf(key, { value, ignoreLease: true })
      const done = rev > 0 ? await runIf(store, revisionIs(key, CompareTarget.CREATE, rev), { requestPut }) : undefined
      if (done?.result.succeeded !== true) throw new EtcdError(Code.UNKNOWN, 'election: not leader')
      return done
    }),
  }),
  method({
    name: '/v3electionpb.Election/Resign',
    paths: ['/election/resign'],
    request: pb.ResignRequest,
    response: HeaderOnly,
    unary: withHeader((store, { leader }) => {
      const { key, rev } = required(leader)
      return runIf(store, revisionIs(key, CompareTarget.CREATE, rev), deleteOf(key))
    }),
  }),
  method({
    name: '/v3electionpb.Election/Leader',
    paths: ['/election/leader'],
    request: pb.LeaderRequest,
    response: pb.LeaderResponse,
    unary: withHeader(async (store, { name }) => {
      const first = await firstInQueue(store, name)
      if (first.kv === undefined) throw new EtcdError(Code.UNKNOWN, 'election: no leader')
      return first
    }),
  }),
  method({
    name: '/v3electionpb.Election/Observe',
    paths: ['/election/observe'],
    request: pb.LeaderRequest,
    response: pb.LeaderResponse,
    stream: async (call, requests, send) => {
      for await (const { name } of requests) {
        await call.withStore((store) => {
          const announce: Announce = (kv, revision) => send({ header: call.gateway.header(store, revision), kv })
          return observe(store, name, announce, call.signal)
        })
      }
    },
  }),
]

function required(leader: Decoded<typeof pb.LeaderKey> | undefined): Decoded<typeof pb.LeaderKey> {
  if (leader === undefined) throw new EtcdError(Code.UNKNOWN, '"leader" field must be provided')
  return leader
}

/** Announces every leader, and every value that a leader proclaims, until `signal` aborts. */
async function observe(store: Store, name: Uint8Array, announce: Announce, signal: AbortSignal): Promise<never> {
  for (;;) {
    const { nextIndex } = await store.status()
    const { kv, revision } = await firstInQueue(store, name)
    if (kv === undefined) await nextChange(store, candidates(name), nextIndex, signal)
    else {
      await announce(kv, revision)
      for await (const put of putsOf(store, kv.key, revision + 1, signal)) await announce(put, put.modRevision)
    }
  }
}
