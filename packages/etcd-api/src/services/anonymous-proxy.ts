// Keeps leases alive behind an `etcd grpc-proxy` that has no identity of its own (PROTOCOL 10). The proxy passes on its
// client's token with a grant, but sends the renewals without any, and often to another replica. A lease that is granted
// through such a proxy therefore gets a bearer ID: as in etcd, whoever knows that ID can renew the lease.
import { createHash, randomBytes } from 'node:crypto'
import { EMPTY_BYTES, Reader } from '@coppice/protocol'
import { monotonicMs } from '@coppice/runtime'
import { EtcdStatus, OP_ETCD_KEEP_ALIVE, QUERY_ETCD_LEASE, type EtcdReply } from '@coppice/vkv/etcd'
import { noToken } from '../errors.js'
import { asBuffer } from '../schema/fields.js'
import { pause } from '../store/store.js'
import type { Call } from './method.js'

/** The proxy watches this key to notice the loss of the leader. If refused, it retries at all of its endpoints in turn. */
const LEADER_KEY = '__lostleader'
/** A proxy repeats that watch ten times a second, so it has sent one on a new connection within this time, in ms. */
const RECOGNITION_MS = 1_000
/** The host of a proxy is forgotten this long after its last watch, in ms. */
const FORGET_MS = 60_000
const MAX_HOSTS = 1_024
/** A bearer ID is a one, 42 random bits and a checksum. Other generated IDs are smaller. */
const RANDOM_BITS = 42n
const CHECKSUM_BITS = 20n

const NOT_FOUND: EtcdReply = { status: EtcdStatus.LEASE_NOT_FOUND, revision: 0, body: new Reader(EMPTY_BYTES, 0, 0) }

/** Recognizes the connections of such proxies at one gateway. */
export class AnonymousProxies {
  readonly #connections = new WeakSet<object>()
  readonly #seenAtByHost = new Map<string, number>()
  /** The one wait for recognition of each connection from the host of a proxy. */
  readonly #waits = new WeakMap<object, Promise<void>>()

  /** Refuses a watch without credentials, after a look at its key. */
  async refuseWatch(
    call: Call,
    requests: AsyncIterable<{ createRequest?: { key: Uint8Array } | undefined }>,
  ): Promise<never> {
    const first = await requests[Symbol.asyncIterator]().next()
    const key = first.done === true ? undefined : first.value.createRequest?.key
    // With --namespace, the key has a prefix.
    if (key !== undefined && asBuffer(key).toString().endsWith(LEADER_KEY)) {
      this.#connections.add(call.connection)
      if (this.#seenAtByHost.size >= MAX_HOSTS) this.#seenAtByHost.clear()
      this.#seenAtByHost.set(hostOf(call), monotonicMs())
    }
    throw noToken()
  }

  /** Whether the call has come through such a proxy. */
  async carries(call: Call): Promise<boolean> {
    const { connection } = call
    if (this.#connections.has(connection)) return true
    const seenAt = this.#seenAtByHost.get(hostOf(call)) ?? -Infinity
    if (call.protocol !== 'grpc' || monotonicMs() - seenAt > FORGET_MS) return false
    // The proxy may just have reconnected.
    if (!this.#waits.has(connection)) this.#waits.set(connection, pause(RECOGNITION_MS))
    await this.#waits.get(connection)
    return this.#connections.has(connection)
  }

  /** Renews a lease for a caller without credentials. */
  async renew(call: Call, id: bigint): Promise<EtcdReply> {
    if (!isBearerId(id)) {
      // The leases of a proxy share one stream, which an error would end for all of them.
      if (this.#connections.has(call.connection)) return NOT_FOUND
      throw noToken()
    }
    return call.gateway.connections.useAsServer(async (server) => {
      // A guessed ID must not cause a log entry.
      const found = await server.read({ kind: QUERY_ETCD_LEASE, id, withKeys: false }, EtcdStatus.LEASE_NOT_FOUND)
      if (found.status !== EtcdStatus.OK) return NOT_FOUND
      call.onAuthenticated()
      return server.write({ kind: OP_ETCD_KEEP_ALIVE, id }, EtcdStatus.LEASE_NOT_FOUND)
    })
  }
}

/** Whether the call has the form of a stream that such a proxy opens for itself. */
export function isProxyStream(call: Call): boolean {
  const { token, requiresLeader, protocol, gateway } = call
  return token === '' && requiresLeader && protocol === 'grpc' && gateway.access.authMode() === 'closed'
}

export function newBearerId(): bigint {
  return withChecksum((1n << RANDOM_BITS) | (randomBytes(8).readBigUInt64BE() >> (64n - RANDOM_BITS)))
}

function isBearerId(id: bigint): boolean {
  return id >> (RANDOM_BITS + CHECKSUM_BITS) === 1n && id === withChecksum(id >> CHECKSUM_BITS)
}

/** The checksum tells a bearer ID from one that a client or an import has chosen. */
function withChecksum(head: bigint): bigint {
  const digest = createHash('sha256').update(head.toString()).digest()
  return (head << CHECKSUM_BITS) | (digest.readBigUInt64BE() >> (64n - CHECKSUM_BITS))
}

function hostOf({ from }: Call): string {
  return from.slice(0, from.lastIndexOf(':'))
}
