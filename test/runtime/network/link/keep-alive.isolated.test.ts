// The pings and timeouts of a link between a client and a server. The test delivers the frames and the beats.
import { NEWEST_PROTOCOL, PROTOCOL_VERSION, type Message } from '@coppice/protocol'
import { expect, test, vi } from 'vitest'
import type { Channel } from '../../../../packages/runtime/src/network/link/channel.ts'
import type { Hello } from '../../../../packages/runtime/src/network/link/hello.ts'
import { Link } from '../../../../packages/runtime/src/network/link/link.ts'

vi.mock('../../../../packages/runtime/src/network/link/heartbeat.ts')

const REQUEST: Message = { kind: 'zone', zone: 'a' }
const WATCH: Message = {
  kind: 'watch',
  watchId: 1,
  from: 1,
  stream: 0,
  exact: false,
  topic: Uint8Array.of(1),
  credit: 9,
}
const nothing = () => undefined

function endOf(role: 'client' | 'replica') {
  const frames: Uint8Array[] = []
  const send = (frame: Uint8Array) => void frames.push(frame)
  const channel = { bufferedBytes: 0, send, cork: nothing, uncork: nothing, close: nothing, cut: nothing }
  const id = role === 'client' ? '' : 'r1'
  const names = { id, storeId: id, incarnation: 'i', clusterId: 'c', group: 'main', token: '' }
  const hello = (): Hello => ({ version: PROTOCOL_VERSION, speaks: NEWEST_PROTOCOL, role, ...names })
  const owner = { hello, refuse: nothing, onOpen: nothing, onMessage: nothing, onClose: nothing }
  const link = new Link(channel as unknown as Channel, role === 'client', owner)
  return { link, frames, events: (channel as unknown as Channel).owner, sent: 0 }
}

function connect() {
  const [client, server] = [endOf('client'), endOf('replica')]
  const deliver = () => {
    for (const from of [client, server]) {
      from.sent += from.frames.length
      for (const frame of from.frames.splice(0)) (from === client ? server : client).events.onFrame(frame, true)
    }
  }
  client.events.onOpen()
  deliver()
  client.sent = server.sent = 0
  const run = (seconds: number, network?: 'cut') => {
    for (let beat = 0; beat < 2 * seconds; beat++) {
      for (const { link } of [client, server]) link.onBeat(500)
      if (network === undefined) deliver()
    }
    return [client.link.open, server.link.open]
  }
  return { client, server, run }
}

test('an idle client link carries one ping in ten seconds each way, and is closed after 30 s of silence', () => {
  const { client, server, run } = connect()
  expect(run(100)).toEqual([true, true])
  expect([client.sent, server.sent]).toEqual([10, 10])
  expect(run(29, 'cut')).toEqual([true, true])
  expect(run(2, 'cut')).toEqual([false, false])
})

test.each([
  ['watches', WATCH, 60],
  ['has just sent a request', REQUEST, 0],
])('a client that %s gives a silent server up after 3 s', (_, message, healthySeconds) => {
  const { client, run } = connect()
  run(8)
  client.link.send(message)
  expect(run(healthySeconds)).toEqual([true, true])
  expect(run(2, 'cut')).toEqual([true, true])
  expect(run(1.5, 'cut')).toEqual([false, true])
})

test('a request without a reply keeps the link open, whenever it is sent', () => {
  const { client, run } = connect()
  for (let seconds = 0.5; seconds < 12; seconds += 0.5) {
    client.link.send(REQUEST)
    expect(run(seconds)).toEqual([true, true])
  }
})

test('a server with hundreds of watchers pings each every 10 s, and is given up after 15 s', () => {
  const links = Array.from({ length: 300 }, () => connect())
  for (const { client, run } of links) {
    client.link.send(WATCH)
    run(2)
  }
  const [{ server, run }, other, waiter] = [links[0]!, links[1]!, links[2]!]
  run(2)
  server.sent = 0
  expect(run(100)).toEqual([true, true])
  expect(server.sent).toBe(10)
  expect(run(10, 'cut')).toEqual([true, true])
  expect(run(6, 'cut')).toEqual([false, true])
  waiter.run(10)
  waiter.client.link.send({ ...WATCH, stream: 1 } as Message)
  waiter.run(0.5)
  expect(waiter.run(3.5, 'cut')).toEqual([false, true])
  other.run(10)
  for (const each of links) if (each !== other) each.server.link.close('done')
  other.run(10)
  expect(other.run(3.5, 'cut')).toEqual([false, true])
})
