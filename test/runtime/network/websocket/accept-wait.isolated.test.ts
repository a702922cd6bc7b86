// A busy listener tells a reconnecting fleet from a few clients that connect again and again (rule G1).
import { once } from 'node:events'
import { connect, createServer, type AddressInfo } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { hasLeases, hasStorm, noteLease, noteWait } from '../../../../packages/runtime/src/process/time/backlog.ts'
import { AcceptWait } from '../../../../packages/runtime/src/network/websocket/accept-wait.ts'

const clock = vi.hoisted(() => ({ now: 0 }))
vi.mock('../../../../packages/runtime/src/process/time/timers.ts', () => ({ monotonicMs: () => clock.now }))

test.each([
  { queued: 10, expected: false },
  { queued: 100, expected: true },
])('a queue of $queued connections that take 20 ms each is a storm: $expected', async ({ queued, expected }) => {
  clock.now += 10_000
  const began = clock.now
  const wait = new AcceptWait()
  const server = createServer().listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  let [left, sawStorm] = [400, false]
  server.on('connection', (socket) => {
    clock.now += 20
    wait.onAccepted(socket, clock.now - began)
    sawStorm ||= hasStorm()
    socket.end()
  })
  const redial = async (): Promise<void> => {
    while (left-- > 0) await once(connect(port, '127.0.0.1').resume(), 'end')
  }
  await Promise.all(Array.from({ length: queued }, redial))
  expect(sawStorm).toBe(expected)
})

test('the waits that repeated pauses of the process cause are no storm', () => {
  for (let pause = 0; pause < 5; pause++) {
    clock.now += 5_000
    for (const waitedMs of [4_000, 3_000, 1_500]) noteWait(clock.now - waitedMs)
    expect(hasStorm()).toBe(false)
  }
})

test('a process has leases until their TTL has passed', () => {
  expect(hasLeases(0)).toBe(false)
  noteLease(10_000)
  noteLease(2_000)
  clock.now += 11_000
  expect([hasLeases(0), hasLeases(1_500)]).toEqual([false, true])
})
