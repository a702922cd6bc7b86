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

test('strangers_fromOnePortToTwoAddresses_areTwo', () => {
  const strangers = new UnauthenticatedConnections(() => 10)
  const [first, second] = [socketTo('10.0.0.1'), socketTo('10.0.0.2')]
  strangers.admit(first)
  strangers.admit(second)
  strangers.knows(first)
  expect(strangers.count).toBe(1)
  strangers.knows(second)
  expect(strangers.count).toBe(0)
})
