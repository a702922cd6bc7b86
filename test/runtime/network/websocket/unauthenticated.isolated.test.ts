// Connections that have not said who they are, as they are kept.
import { EventEmitter } from 'node:events'
import type { Socket } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { noteWait } from '../../../../packages/runtime/src/process/time/backlog.ts'
import { UnauthenticatedConnections } from '../../../../packages/runtime/src/network/websocket/unauthenticated.ts'

vi.mock('../../../../packages/runtime/src/process/time/timers.ts', async (original) => ({
  ...(await original<object>()),
  monotonicMs: () => Date.now(),
  setInterval: (run: () => void, ms: number) => setInterval(run, ms),
}))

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

test.each([
  [0, 5],
  [12, 20],
  [100, 60],
])('with a backlog for %i s, a connection that has not identified itself is closed after %i s', (backlog, expected) => {
  vi.useFakeTimers({ now: backlog * 1e6 })
  onTestFinished(() => void vi.useRealTimers())
  const socket = socketTo('10.0.0.1')
  const destroy = vi.spyOn(socket, 'destroy')
  new UnauthenticatedConnections(() => 10).admit(socket)
  let seconds = 0
  for (; destroy.mock.calls.length === 0; seconds++) {
    if (seconds < backlog) noteWait(Date.now() - 1_000)
    vi.advanceTimersByTime(1_000)
  }
  expect(seconds).toBe(expected)
})
