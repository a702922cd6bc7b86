// How a busy server divides its time between its clients' input and new connections, with a clock that counts work.
import { PassThrough } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { onAccepted, PacedReads } from '../../../packages/runtime/src/time/paced-reads.js'

const clock = vi.hoisted(() => ({ now: 1 }))
vi.mock('../../../packages/runtime/src/time/timers.js', async (original) => ({
  ...(await original<object>()),
  monotonicMs: () => clock.now,
}))

test('new connections and the input of clients each get about half of a busy server', async () => {
  let frames = 0
  const socket = new PassThrough()
  const reads = new PacedReads(socket, (bytes) => {
    clock.now += 0.5
    frames++
    return bytes.length - 1
  })
  reads.push(new Uint8Array(100_000))
  for (let connections = 0; connections < 1_000; connections++) {
    onAccepted()
    clock.now += 0.5
    await nextTurn()
  }
  socket.destroy()
  expect(frames).toBeGreaterThan(800)
  expect(frames).toBeLessThan(1_200)
})
