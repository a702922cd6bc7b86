// Several groups share one port and one link for each pair of processes, and each receives only its own messages.
import { FRAGMENT_BYTES, NEWEST_PROTOCOL, type ReplicaToReplica, type Sender } from '@coppice/protocol'
import { wsDialer } from '@coppice/runtime'
import { createLogger, type HostWire, type WireMessages } from '@coppice/runtime/server'
import { afterEach, expect, test } from 'vitest'
import { Inbox, startConfigWire, startReplicaWire, stopAllWires, type TestServer } from '../../support/wire-kit.ts'

afterEach(stopAllWires)

interface Joined {
  readonly wire: HostWire<'replica'>
  readonly messages: Inbox<{ from: Sender; message: WireMessages['replica']['hears'] }>
  readonly clients: Inbox<{ connection: number; message: WireMessages['replica']['client'] }>
}

function join(server: TestServer, group: string): Joined {
  const messages: Joined['messages'] = new Inbox()
  const clients: Joined['clients'] = new Inbox()
  const wire = server.wire.join({
    group,
    storeId: `${group}-store`,
    logger: createLogger({ id: group, role: 'replica', level: 'silent' }),
    handlers: {
      onMessage: (from, message) => messages.push({ from, message }),
      onClient: (connection, message) => clients.push({ connection, message }),
      onCaller: () => undefined,
      onClientGone: () => undefined,
    },
  })
  return { wire, messages, clients }
}

const ping = (round: number): ReplicaToReplica => ({ kind: 'ping', epoch: 1, round })
const append = (bytes: number): ReplicaToReplica => ({
  kind: 'append',
  epoch: 1,
  prevIndex: 1,
  prevEntryEpoch: 0,
  commitIndex: 0,
  record: new Uint8Array(bytes).fill(7),
})

test('the groups of two processes share one link, and receive only their own messages', async () => {
  const a = await startReplicaWire('a')
  const b = await startReplicaWire('b')
  const ordersA = join(a, 'orders')
  const ordersB = join(b, 'orders')
  ordersA.wire.setAddress('b', b.address)
  // Both wait for the dial.
  ordersA.wire.send('b', ping(1))
  a.wire.send('b', ping(2))
  expect(await ordersB.messages.next()).toEqual({
    from: { id: 'a', storeId: 'orders-store', version: NEWEST_PROTOCOL },
    message: ping(1),
  })
  expect(await b.messages.next()).toMatchObject({ from: { storeId: 'store-a' }, message: ping(2) })
  for (const bytes of [100, FRAGMENT_BYTES, 3 * FRAGMENT_BYTES]) {
    ordersB.wire.send('a', append(bytes))
    const { from, message } = await ordersA.messages.next()
    expect(from.id).toBe('b')
    expect(message.kind === 'append' && message.record.length).toBe(bytes)
    expect(message.kind === 'append' && message.record.every((byte) => byte === 7)).toBe(true)
  }
  expect([a.wire.links, b.wire.links].map((links) => links.length)).toEqual([1, 1])
  expect([a.messages.all, b.messages.all].map((all) => all.length)).toEqual([0, 1])
})

test('a group that has left receives nothing, and its name is free again', async () => {
  const a = await startReplicaWire('a')
  const b = await startReplicaWire('b')
  const ordersA = join(a, 'orders')
  const ordersB = join(b, 'orders')
  expect(() => join(b, 'orders')).toThrow('this server already hosts group orders')
  expect(() => join(b, 'main')).toThrow('this server already hosts group main')
  a.wire.setAddress('b', b.address)
  await ordersB.wire.close()
  ordersA.wire.send('b', ping(1))
  a.wire.send('b', ping(2))
  await b.messages.next()
  expect(ordersB.messages.all).toEqual([])
  const again = join(b, 'orders')
  ordersA.wire.send('b', ping(3))
  expect((await again.messages.next()).message).toEqual(ping(3))
})

test('a config server tells groups apart by their stores, and addresses each by name', async () => {
  const config = await startConfigWire('c1')
  const a = await startReplicaWire('a')
  const orders = join(a, 'orders')
  a.wire.setAddress('c1', config.address)
  orders.wire.send('c1', { kind: 'relinquished', group: 'orders', epoch: 1 })
  expect((await config.messages.next()).from).toMatchObject({ id: 'a', storeId: 'orders-store' })
  a.wire.send('c1', { kind: 'relinquished', group: 'main', epoch: 1 })
  expect((await config.messages.next()).from).toMatchObject({ id: 'a', storeId: 'store-a' })
  config.wire.send('a', { kind: 'mayLeave', group: 'orders' })
  config.wire.send('a', { kind: 'mayLeave', group: 'main' })
  expect((await orders.messages.next()).message).toEqual({ kind: 'mayLeave', group: 'orders' })
  expect((await a.messages.next()).message).toEqual({ kind: 'mayLeave', group: 'main' })
})

test('a client is served by the group that it names, or refused', async () => {
  const server = await startReplicaWire('a')
  const orders = join(server, 'orders')
  const dial = (group: string) =>
    wsDialer({ linkKind: 'client-replica', clusterId: () => '', group }).dial(server.address)
  const link = dial('orders')
  const received = new Promise((resolve) => (link.onMessage = resolve))
  link.send({ kind: 'status', requestId: 7 })
  const { connection, message } = await orders.clients.next()
  expect(message).toEqual({ kind: 'status', requestId: 7 })
  orders.wire.reply(connection, { kind: 'timeAnswer', requestId: 7, range: null })
  expect(await received).toEqual({ kind: 'timeAnswer', requestId: 7, range: null })
  const stranger = dial('bills')
  const refusal = await new Promise((resolve) => (stranger.onClose = (reason, code) => resolve([reason, code])))
  expect(refusal).toEqual(['group mismatch: one end belongs to group bills, the other to group main', 'WRONG_CLUSTER'])
  const ended = new Promise((resolve) => (link.onClose = resolve))
  await orders.wire.close()
  expect(await ended).toBe('group orders has stopped on this server')
  expect(server.clients.all).toEqual([])
})

test('servers with different first groups communicate for the group that both host', async () => {
  const a = await startReplicaWire('a', { group: 'bills' })
  const b = await startReplicaWire('b')
  const ofA = join(a, 'orders')
  const ofB = join(b, 'orders')
  a.wire.setAddress('b', b.address)
  a.wire.send('b', ping(1))
  ofA.wire.send('b', ping(2))
  expect((await ofB.messages.next()).message).toEqual(ping(2))
  expect(b.messages.all).toEqual([])
})
