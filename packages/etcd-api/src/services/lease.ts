// The Lease service. Leases expire by the log's time, and only the cluster's own trouble extends them (PROTOCOL 6, rule G2).
import { randomBytes } from 'node:crypto'
import { MAX_ETCD_TTL_S } from '@coppice/protocol'
import { noteLease, turnToReply } from '@coppice/runtime/internal/helpers'
import { EtcdStatus, OP_ETCD_GRANT, OP_ETCD_REVOKE, QUERY_ETCD_LEASE } from '@coppice/vkv/etcd'
import { QUERY_ETCD_LEASES, readLeaseIds, readLeaseInfo, type Revision } from '@coppice/vkv/etcd'
import { Code, EtcdError } from '../errors.ts'
import * as pb from '../schema/kv.ts'
import { renewLease } from '../store/foreign-leases.ts'
import type { Renewal } from '../store/keep-alives.ts'
import { NotEnabled, type Store } from '../store/store.ts'
import { method, withHeader, type Call, type Method, type Send } from './method.ts'

/**
 * The minimum TTL of a lease, because a shorter lease could expire during a failover. etcd has the same minimum with
 * its default timeouts.
 */
const MIN_TTL_S = 2
/** One stream renews up to this many leases concurrently. */
const MAX_PIPELINED_KEEP_ALIVES = 256

interface Lease {
  readonly revision: Revision
  readonly id: bigint
  readonly ttl: number
}

/** Grants a lease with the given ID, or with a random one if `wantedId` is 0. */
export async function grantLease(store: Store, wantedId: bigint, wantedTtl: number): Promise<Lease> {
  if (wantedTtl > MAX_ETCD_TTL_S) throw new EtcdError(Code.OUT_OF_RANGE, 'etcdserver: too large lease TTL')
  const ttl = Math.max(MIN_TTL_S, wantedTtl)
  for (;;) {
    // Generate an ID below 2^53, so that clients that parse the ID as a floating-point number do not round it.
    const id = wantedId === 0n ? (randomBytes(8).readBigUInt64BE() >> 12n) | (1n << 52n) : wantedId
    const collision = wantedId === 0n ? EtcdStatus.LEASE_EXISTS : undefined
    const { status, revision } = await store.write({ kind: OP_ETCD_GRANT, id, ttlSeconds: ttl }, collision)
    if (status !== EtcdStatus.OK) continue
    noteLease(1_000 * ttl)
    return { revision, id, ttl }
  }
}

export const leaseMethods: readonly Method[] = [
  method({
    name: '/etcdserverpb.Lease/LeaseGrant',
    paths: ['/lease/grant'],
    request: pb.LeaseGrantRequest,
    response: pb.LeaseResponse,
    unary: withHeader((store, { id, ttl }) => grantLease(store, id, ttl)),
  }),
  method({
    name: '/etcdserverpb.Lease/LeaseRevoke',
    paths: ['/lease/revoke', '/kv/lease/revoke'],
    request: pb.LeaseId,
    response: pb.HeaderOnly,
    unary: withHeader((store, { id }) => store.write({ kind: OP_ETCD_REVOKE, id })),
  }),
  method({
    name: '/etcdserverpb.Lease/LeaseKeepAlive',
    paths: ['/lease/keepalive'],
    request: pb.LeaseId,
    response: pb.LeaseResponse,
    stream: (call, requests, send) => call.withStore((store) => keepAlive(call, store, requests, send)),
  }),
  method({
    name: '/etcdserverpb.Lease/LeaseTimeToLive',
    paths: ['/lease/timetolive', '/kv/lease/timetolive'],
    request: pb.LeaseTimeToLiveRequest,
    response: pb.LeaseTimeToLiveResponse,
    unary: withHeader(async (store, { id, keys: withKeys }) => {
      const query = { kind: QUERY_ETCD_LEASE, id, withKeys } as const
      const { status, revision, body } = await store.read(query, EtcdStatus.LEASE_NOT_FOUND)
      if (status !== EtcdStatus.OK) return { revision, id, ttl: -1 }
      const { remainingMs, grantedMs, keys } = readLeaseInfo(body)
      return { revision, id, ttl: Math.floor(remainingMs / 1_000), grantedTtl: grantedMs / 1_000, keys }
    }),
  }),
  method({
    name: '/etcdserverpb.Lease/LeaseLeases',
    paths: ['/lease/leases', '/kv/lease/leases'],
    request: pb.Empty,
    response: pb.LeaseLeasesResponse,
    unary: withHeader(async (store) => {
      const { revision, body } = await store.read({ kind: QUERY_ETCD_LEASES })
      return { revision, leases: readLeaseIds(body).map((id) => ({ id })) }
    }),
  }),
]

/**
 * Serves a keep-alive stream. A client renews all its leases over one stream, so the renewals run concurrently. The
 * responses are sent in the order of the requests.
 */
function keepAlive(
  call: Call,
  store: Store,
  requests: AsyncIterable<{ id: bigint }>,
  send: Send<{ header: pb.Header; id: bigint; ttl: number }>,
): Promise<void> {
  // Fail before a request is consumed, because the stream is served again once the etcd state is enabled.
  if (!store.enabled) throw new NotEnabled()
  const { keepAlives } = call.gateway
  const renewer = keepAlives.renewerOf(call)
  const running = new Map<bigint, { readonly done: Promise<Renewal>; next?: Promise<Renewal> }>()
  const run = async (id: bigint): Promise<Renewal> => {
    try {
      return await keepAlives.renew({ write: () => renewLease(call, store, id) }, renewer, id)
    } finally {
      await turnToReply()
      running.delete(id)
    }
  }
  // Clients repeat a keep-alive that is late. The repetitions share one renewal, or the load would grow with the delay.
  const renew = (id: bigint): Promise<Renewal> => {
    const earlier = running.get(id)
    if (earlier !== undefined) return (earlier.next ??= earlier.done.then(() => renew(id)))
    const done = run(id)
    running.set(id, { done })
    return done
  }
  return new Promise((resolve, reject) => {
    const renewAll = async (): Promise<void> => {
      let sent = Promise.resolve()
      let count = 0
      for await (const { id } of requests) {
        sent = Promise.all([renew(id), sent]).then(([{ revision, ttlMs }]) =>
          send({ header: call.gateway.header(store, revision), id, ttl: ttlMs / 1_000 }),
        )
        // A failure must end the stream at once, even while the client sends nothing.
        sent.catch(reject)
        if (++count % MAX_PIPELINED_KEEP_ALIVES !== 0) continue
        keepAlives.flush()
        await sent
      }
      await sent
    }
    renewAll().then(resolve, reject)
  })
}
