// How a busy server divides its time between its clients' input and new connections, with a clock that counts work.
import { PassThrough } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { hasBacklog } from '../../../../packages/runtime/src/process/time/backlog.ts'
import {
  afterInput,
  onAccepted,
  PacedReads,
  turnToReply,
} from '../../../../packages/runtime/src/process/time/paced-reads.ts'

const clock = vi.hoisted(() => ({ now: 1 }))
vi.mock('../../../../packages/runtime/src/process/time/timers.ts', async (original) => ({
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

test.each([
  [true, 1],
  [false, 3],
])('connections are a backlog only if they arrive in every turn for a second: %s', async (expected, turns) => {
  clock.now += 10_000
  await nextTurn()
  await nextTurn()
  for (let connections = 0; connections < 300; connections++) {
    onAccepted()
    clock.now += 5
    for (let i = 0; i < turns; i++) await nextTurn()
  }
  expect(hasBacklog()).toBe(expected)
  clock.now += 1_000
  expect(hasBacklog()).toBe(false)
})

test('a renewal is handled while the events for thousands of streams are still being sent', async () => {
  const order: unknown[] = []
  const reads = new PacedReads(new PassThrough(), () => (order.push('renewal'), 0))
  for (let stream = 0; stream < 2_000; stream++) afterInput(() => order.push(stream))
  await nextTurn()
  reads.push(Uint8Array.of(0))
  while (order.length <= 2_000) await nextTurn()
  expect(order.indexOf('renewal')).toBeLessThan(200)
  expect(order.filter((each) => each !== 'renewal')).toEqual([...Array(2_000).keys()])
})

test('new connections keep their half if the input causes work later in its turn', async () => {
  let workMs = 0
  const socket = new PassThrough()
  const reads = new PacedReads(socket, (bytes) => {
    clock.now += 0.5
    queueMicrotask(() => (clock.now += 2))
    workMs += 2.5
    return bytes.length - 1
  })
  reads.push(new Uint8Array(100_000))
  for (let connections = 0; connections < 1_000; connections++) {
    onAccepted()
    clock.now += 1
    await nextTurn()
  }
  socket.destroy()
  expect(workMs).toBeLessThan(1_300)
})

test.each([
  ['thousands of connections that wait for their turn are a backlog', 3_000, 1, true],
  ['a flood on one connection is no backlog', 1, 3_000, false],
])('%s', async (_, connections, frames, expected) => {
  for (let i = 0; i < 3; i++) await nextTurn()
  clock.now += 10_000
  const all = Array.from(
    { length: connections },
    () => new PacedReads(new PassThrough(), (bytes) => ((clock.now += 0.5), bytes.length - 1)),
  )
  for (const reads of all) reads.push(new Uint8Array(frames))
  while (all.some(({ isBehind }) => isBehind)) await nextTurn()
  expect(hasBacklog()).toBe(expected)
})

test('the replies to thousands of renewals take many turns, and overtake events', async () => {
  const sent = { events: 0, replies: 0 }
  for (let i = 0; i < 2_000; i++) afterInput(() => sent.events++)
  const replies = Array.from({ length: 2_000 }, async () => (await turnToReply(), sent.replies++))
  await nextTurn()
  expect(sent.replies).toBeLessThan(300)
  await Promise.all(replies)
  expect(sent.events).toBeLessThan(400)
})
