// Renews a lease for a token that does not own it, but may write all of its keys (PROTOCOL 10). A proxy renews the leases
// of its clients in that way. The state machine lets a token renew only its own leases, so the gateway checks the token
// and renews the lease as a server, which works with every version of the state machine.
import { askingFor } from '@coppice/monitoring/internal/helpers'
import { CoppiceError } from '@coppice/protocol'
import type { Rights } from '@coppice/protocol/internal/helpers'
import { rightsReply } from '@coppice/protocol/internal/routes'
import { askHttp } from '@coppice/runtime'
import { identityOf } from '@coppice/runtime/internal/helpers'
import { replyIn } from '@coppice/runtime/internal/routes'
import { EtcdStatus, OP_ETCD_KEEP_ALIVE, QUERY_ETCD_LEASE, readLeaseInfo, type EtcdReply } from '@coppice/vkv/etcd'
import { callerOf } from '../credentials.ts'
import { timedOut } from '../errors.ts'
import { asBuffer } from '../schema/fields.ts'
import type { Call } from '../services/method.ts'
import type { Store } from './store.ts'

const ASK_TIMEOUT_MS = 10_000

/** The rights of the token of each connection. Those of a token never change. */
const knownRights = new WeakMap<Store, Promise<Rights>>()

/** Renews a lease as the caller of `store`, or else as a server if the caller may write all of its keys. */
export async function renewLease(call: Call, store: Store, id: bigint): Promise<EtcdReply> {
  let reply: EtcdReply
  try {
    reply = await store.write({ kind: OP_ETCD_KEEP_ALIVE, id }, EtcdStatus.LEASE_NOT_FOUND)
  } catch (error) {
    if (!(error instanceof CoppiceError) || error.code !== 'UNAUTHORIZED' || identityOf(call).kind !== 'token')
      throw error
    // The token lacks the scope lock, or is no longer valid.
    await call.gateway.tokens.verify(call.token)
    const renewed = await renewForeign(call, store, id)
    if (renewed?.status !== EtcdStatus.OK) throw error
    return renewed
  }
  return reply.status === EtcdStatus.OK ? reply : ((await renewForeign(call, store, id)) ?? reply)
}

/** Returns undefined if the caller may not renew the lease. The group must just have accepted the caller's token. */
async function renewForeign(call: Call, store: Store, id: bigint): Promise<EtcdReply | undefined> {
  const { access, connections } = call.gateway
  if (access.authMode() !== 'closed' || identityOf(call).kind !== 'token') return undefined
  const asking = knownRights.getOrInsertComputed(store, () => rightsOf(call))
  const rights = await asking.catch((error: unknown) => {
    knownRights.delete(store)
    throw error
  })
  if (!rights.scopes.includes('write')) return undefined
  return connections.useAsServer(async (server) => {
    const isLimited = rights.prefixes.length > 0 || !rights.scopes.includes('lock')
    if (isLimited && !(await hasOnlyKeysBelow(rights.prefixes, server, id))) return undefined
    return server.write({ kind: OP_ETCD_KEEP_ALIVE, id }, EtcdStatus.LEASE_NOT_FOUND)
  })
}

/** No prefixes cover all keys. A lease without keys does not count, because it may belong to anybody. */
async function hasOnlyKeysBelow(prefixes: readonly string[], server: Store, id: bigint): Promise<boolean> {
  const { status, body } = await server.read({ kind: QUERY_ETCD_LEASE, id, withKeys: true }, EtcdStatus.LEASE_NOT_FOUND)
  if (status !== EtcdStatus.OK) return false
  const { keys } = readLeaseInfo(body)
  const starts = prefixes.map((prefix) => Buffer.from(prefix))
  const isCovered = (key: Uint8Array): boolean =>
    starts.length === 0 || starts.some((start) => asBuffer(key).subarray(0, start.length).equals(start))
  return keys.length > 0 && keys.every(isCovered)
}

/** A spare stores no tokens, so it asks a member. */
async function rightsOf({ gateway: { access }, token }: Call): Promise<Rights> {
  const who = callerOf(access, token)
  const local = access.rightsOf(who)
  if (local !== undefined) return local
  const { members = [], servers = [] } = (await access.configuration()) ?? {}
  const call = {
    group: access.group,
    query: { query: 'rights', key: '' },
    headers: askingFor(who),
    withinMs: ASK_TIMEOUT_MS,
  }
  const ask = async ({ address }: { address: string }): Promise<Rights> =>
    replyIn(await askHttp(address, '/keys', access.connect, call), '/keys', rightsReply)
  return Promise.any(servers.filter(({ id }) => members.includes(id)).map(ask)).catch(() => {
    throw timedOut('no member has reported the rights of the token')
  })
}
