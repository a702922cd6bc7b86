// A new or restored server accepts connections before it knows its cluster id. It must serve no
// request of a client that belongs to another cluster, either then or after it has learned the id.
import type { ClientToReplica, ReplicaToClient } from '@coppice/protocol'
import { wsDialer, type WsDialerOptions } from '@coppice/runtime'
import { afterEach, expect, test } from 'vitest'
import { Inbox, startReplicaWire, stopAllWires } from '../../support/wire-kit.ts'

afterEach(stopAllWires)

const REGISTER: ClientToReplica = { kind: 'register', nonce: new Uint8Array(16) }
const STATUS: ClientToReplica = { kind: 'status', requestId: 1 }

async function connected(ids: { server: string; client: string }, options: Partial<WsDialerOptions> = {}) {
  const server = await startReplicaWire('r1', { clusterId: () => ids.server })
  const dialer = wsDialer<ClientToReplica, ReplicaToClient>({
    linkKind: 'client-replica',
    clusterId: () => ids.client,
    ...options,
  })
  const link = dialer.dial(server.address)
  const events = new Inbox<string>()
  link.onOpen = () => events.push('open')
  link.onMessage = ({ kind }) => events.push(kind)
  link.onClose = (reason) => events.push(reason)
  /** Resolves with the reason for which the link is closed, or with 'served'. */
  const outcomeOf = (message: ClientToReplica): Promise<string> => {
    link.send(message)
    return Promise.race([events.next(), server.clients.next().then(() => 'served')])
  }
  return { server, link, events, outcomeOf, first: await events.next() }
}

test('a request is not served if the server has learned another cluster id since the handshake', async () => {
  const ids = { server: '', client: 'old' }
  const { outcomeOf } = await connected(ids)
  ids.server = 'restored'
  expect(await outcomeOf(REGISTER)).toBe(
    'cluster mismatch: one end belongs to cluster old, the other to cluster restored',
  )
})

test('a request is served if the server has learned the same cluster id since the handshake', async () => {
  const ids = { server: '', client: 'same' }
  const { outcomeOf } = await connected(ids)
  ids.server = 'same'
  expect(await outcomeOf(REGISTER)).toBe('served')
})

test('a request is not served while the server knows no cluster id', async () => {
  const { outcomeOf } = await connected({ server: '', client: 'old' })
  expect(await outcomeOf(REGISTER)).toMatch(/not joined/)
})

test('a request is not served if both ends learn different cluster ids after the handshake', async () => {
  const ids = { server: '', client: '' }
  const { outcomeOf } = await connected(ids)
  Object.assign(ids, { server: 'restored', client: 'old' })
  expect(await outcomeOf(REGISTER)).toBe(
    'cluster mismatch: one end belongs to cluster old, the other to cluster restored',
  )
})

test('a status request is served without a cluster id, but not once the ids differ', async () => {
  const ids = { server: '', client: 'old' }
  const { server, link, events } = await connected(ids)
  link.send(STATUS)
  const { connection } = await server.clients.next()
  ids.server = 'restored'
  server.wire.reply(connection, { kind: 'config', requestId: 1, leader: '', configuration: null })
  expect(await events.next()).toBe('cluster mismatch: one end belongs to cluster restored, the other to cluster old')
})

test('a dialer with joinedOnly does not connect to a server without a cluster id', async () => {
  const { first } = await connected({ server: '', client: 'old' }, { joinedOnly: true })
  expect(first).toMatch(/not joined/)
})
