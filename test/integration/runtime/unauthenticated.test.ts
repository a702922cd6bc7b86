// Connections that have not said who they are, as they are kept.
import { EventEmitter } from 'node:events'
import type { Socket } from 'node:net'
import { expect, test } from 'vitest'
import { UnauthenticatedConnections } from '../../../packages/runtime/src/websocket/unauthenticated.js'

/** From one port to the same port of one of the server's addresses. */
function socketTo(localAddress: string): Socket {
  const ends = { remoteAddress: '10.0.0.9', remotePort: 40_000, localAddress, localPort: 7101 }
  return Object.assign(new EventEmitter(), ends, { destroy: () => undefined }) as unknown as Socket
}

test('connections from one port to two addresses count as two', () => {
  const connections = new UnauthenticatedConnections(() => 10)
  const [first, second] = [socketTo('10.0.0.1'), socketTo('10.0.0.2')]
  connections.admit(first)
  connections.admit(second)
  connections.knows(first)
  expect(connections.count).toBe(1)
  connections.knows(second)
  expect(connections.count).toBe(0)
})
