// What is under way to all watchers of a replica together is bounded, and nobody waits for ever
// because of that.
import { expect, test } from 'vitest'
import { MAX_WATCH_BYTES_UNDER_WAY, readChanges, WATCH_CREDIT_BYTES } from '@coppice/protocol'
import type { ReplicaToClient } from '@coppice/protocol'
import { Journal } from '../../../../../packages/replica/src/core/journal/journal.ts'
import type { Lease } from '../../../../../packages/replica/src/core/parts/lease.ts'
import type { Ping } from '../../../../../packages/replica/src/core/parts/reads/ping.ts'
import type { Reporter } from '../../../../../packages/replica/src/core/parts/health/report.ts'
import { Watches } from '../../../../../packages/replica/src/core/parts/watches/watches.ts'
import { FREE } from '../../../../../packages/replica/src/core/state/tokens/permit.ts'
import { testBytes } from '../../../support/bytes.ts'
import { fakeServices } from '../../../support/fake-services.ts'

const WATCHERS = 3_000
const TOPIC = Uint8Array.of(1)

function replica(stream = 0) {
  const changes = new Journal()
  const reported: number[] = Array.from({ length: WATCHERS }, () => 0)
  /** The indexes of the changes in each message to the first watcher. */
  const messages: number[][] = []
  const shared = {
    now: 0,
    commitIndex: 1,
    activated: true,
    running: true,
    meta: { epoch: 1 },
    log: { nextIndex: 1 },
    bytes: testBytes,
    scheduler: { activate: () => undefined },
    recovered: { changes },
    rules: {},
    access: { callers: { anyAsked: false }, asks: () => false, tokenOf: () => 0, permitOf: () => FREE },
    reply: (connection: number, message: ReplicaToClient) => {
      if (message.kind !== 'changes') return
      const { buffer, start, end } = message.changes
      reported[connection]! += end - start
      if (connection === 0) messages.push(readChanges(buffer, start, end).map(({ index }) => index))
    },
  }
  const watches = new Watches(
    fakeServices(shared) as never,
    { valid: () => true, holds: () => true } as unknown as Lease,
    { unanswered: 0 } as unknown as Reporter,
    {} as unknown as Ping,
  )
  const run = (afterMs = 600): void => {
    shared.now += afterMs
    watches.tick()
    for (let i = 0; i < 10_000 && watches.hasChangesToSend; i++) watches.sendChanges()
  }
  const publish = (bytes: number, afterMs?: number): void => {
    changes.index = shared.commitIndex++
    changes.change(stream, 0, TOPIC, 0, 1, new Uint8Array(bytes), 0, bytes)
    run(afterMs)
  }
  for (let connection = 0; connection < WATCHERS; connection++) {
    const filter = { kind: 'watch' as const, watchId: 1, stream, exact: true, topic: TOPIC, from: 0 }
    watches.onWatch(connection, { ...filter, credit: 1_000_000 })
  }
  run()
  return { watches, reported, messages, shared, run, publish }
}

test('watchers that owe less than one portion of credit all receive more', () => {
  const { reported, publish } = replica()
  // Nothing of this is given back: less than a portion.
  publish(WATCH_CREDIT_BYTES - 1_000)
  expect(WATCHERS * reported[0]!).toBeGreaterThan(MAX_WATCH_BYTES_UNDER_WAY)
  const before = reported[0]!
  publish(10)
  expect(reported.every((bytes) => bytes > before)).toBe(true)
})

test('above the limit, a watcher that owes more waits until it has consumed its changes', () => {
  const { watches, reported, run, publish } = replica()
  publish(WATCH_CREDIT_BYTES - 1_000)
  publish(WATCH_CREDIT_BYTES)
  const before = [...reported]
  publish(10)
  expect(reported).toEqual(before)
  for (let connection = 0; connection < WATCHERS; connection++)
    watches.onCredit(connection, { kind: 'credit', watchId: 1, bytes: before[connection]! })
  run()
  expect(reported.every((bytes, i) => bytes > before[i]!)).toBe(true)
})

test('after a delivery to a fleet, the next changes wait and are then delivered together', () => {
  const { watches, reported, publish, run } = replica()
  publish(10)
  const [one] = reported
  publish(10, 100)
  publish(10, 100)
  expect([new Set(reported), watches.wakeAt]).toEqual([new Set([one]), 1_800])
  run(400)
  expect(new Set(reported)).toEqual(new Set([3 * one!]))
})

test.each([
  ['changes wait 5 s for a reconnecting fleet', 0, 'arrival', 10, 5_000],
  ['changes wait 5 s for a backlog', 0, 'backlog', 100, 5_000],
  ['changes hardly wait for a few moving clients', 0, 'arrival', 25, 25],
  ['the grants of locks do not wait for a backlog', 1, 'backlog', 100, 0],
] as const)('%s', (_, stream, cause, everyMs, expectedMs) => {
  const { watches, reported, shared, publish, run } = replica(stream)
  const began = shared.now
  watches.deferred.noteBusy(began, cause)
  publish(10, 0)
  while (reported.includes(0) && shared.now < 60_000) {
    run(everyMs)
    watches.deferred.noteBusy(shared.now, cause)
  }
  expect(shared.now - began).toBe(expectedMs)
})

test('deferred changes precede a progress notification in one message, and a lone watcher gets them at once', () => {
  const { watches, reported, messages, shared, publish, run } = replica()
  watches.onWatch(1, { kind: 'watch', watchId: 1, stream: 0, exact: false, topic: TOPIC, from: 0, credit: 1_000 })
  run()
  messages.length = 0
  for (let i = 0; i < 3; i++) {
    watches.deferred.noteBusy(shared.now, 'backlog')
    publish(10)
  }
  expect([messages, reported.filter((bytes) => bytes > 0).length]).toEqual([[], 1])
  watches.deferred.noteBusy(shared.now, 'backlog')
  watches.onCredit(0, { kind: 'credit', watchId: 1, bytes: 0 })
  run()
  expect([messages, reported[2]]).toEqual([[[1, 2, 3], []], 0])
  run()
  expect(new Set(reported).size).toBe(1)
})

test('a healthy replica accepts a watch although its last tick was seconds ago', () => {
  const { watches, shared } = replica()
  shared.now += 5_000
  watches.onWatch(0, { kind: 'watch', watchId: 2, stream: 0, exact: true, topic: TOPIC, from: 0, credit: 1_000 })
  expect(watches.size).toBe(WATCHERS + 1)
})
