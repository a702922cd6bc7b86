// Ends of different versions of the protocol meet on one link: it speaks the lower one, unless that is too old.
import { NEWEST_PROTOCOL, OLDEST_PROTOCOL, PROTOCOL_VERSION } from '@coppice/protocol'
import { afterEach, expect, test } from 'vitest'
import { jsonOf, RawClient, startConfigWire, startReplicaWire, stopAllWires } from '../../support/wire-kit.ts'

afterEach(stopAllWires)

test.each([OLDEST_PROTOCOL, NEWEST_PROTOCOL + 5])('a client of wire version %i is served', async (speaks) => {
  const server = await startReplicaWire('r1')
  const raw = new RawClient(server.address)
  await raw.hello({ speaks })
  expect(jsonOf(await raw.frames.next())).toMatchObject({ version: PROTOCOL_VERSION, speaks: NEWEST_PROTOCOL })
  raw.ws.send(Buffer.concat([Buffer.of(0), Buffer.from(JSON.stringify({ kind: 'status', requestId: 1 }))]))
  expect((await server.clients.next()).message).toEqual({ kind: 'status', requestId: 1 })
  raw.ws.terminate()
})

test.each([
  [{ speaks: undefined }, 'upgrade its package to 0.11.0 or later'],
  [{ speaks: OLDEST_PROTOCOL - 1 }, 'upgrade its package to 0.11.0 or later'],
  [{ speaks: OLDEST_PROTOCOL - 1, role: 'replica', id: 'r2' }, 'upgrade all servers to 0.11.0 first, or stop them all'],
])('the handshake %j is refused with the remedy', async (hello, remedy) => {
  const raw = new RawClient((await startReplicaWire('r1')).address)
  await raw.hello(hello)
  expect(jsonOf(await raw.frames.next())).toEqual({ code: 'PROTOCOL_VERSION', reason: expect.stringContaining(remedy) })
})

test('the probe of an older client is answered, so that it learns of a recovery', async () => {
  const succession = { forClients: '["notice"]', fromClient: () => Promise.resolve() }
  const raw = new RawClient((await startReplicaWire('r1', { succession })).address)
  await raw.hello({ speaks: OLDEST_PROTOCOL - 1, probe: true })
  expect(jsonOf(await raw.frames.next())).toMatchObject({ id: 'r1', notices: '["notice"]' })
})

test('servers know the version that they have negotiated', async () => {
  const newest = await startReplicaWire('r1')
  const released = await startReplicaWire('r2', { speaks: OLDEST_PROTOCOL })
  const config = await startConfigWire('c1')
  newest.wire.setAddress('r2', released.address)
  newest.wire.setAddress('c1', config.address)
  newest.wire.send('r2', { kind: 'ping', epoch: 1, round: 1 })
  expect((await released.messages.next()).from).toEqual({ id: 'r1', storeId: 'store-r1', version: OLDEST_PROTOCOL })
  released.wire.send('r1', { kind: 'ping', epoch: 1, round: 1 })
  expect((await newest.messages.next()).from).toEqual({ id: 'r2', storeId: 'store-r2', version: OLDEST_PROTOCOL })
  newest.wire.send('c1', { kind: 'relinquished', group: 'main', epoch: 1 })
  expect((await config.messages.next()).from).toEqual({ id: 'r1', storeId: 'store-r1', version: NEWEST_PROTOCOL })
})

test('a handshake with a malformed version is refused', async () => {
  const server = await startReplicaWire('r1')
  const raw = new RawClient(server.address)
  await raw.hello({ speaks: 'four' })
  expect((await raw.closed).reason).toBe(
    'bad frame: invalid handshake: "speaks" must be a protocol version of at least 3',
  )
})
