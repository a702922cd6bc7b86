// What is under way to all watchers of a replica together is bounded, and nobody waits for ever
// because of that.
import { expect, test } from 'vitest'
import { MAX_WATCH_BYTES_UNDER_WAY, WATCH_CREDIT_BYTES } from '@coppice/protocol'
import type { ReplicaToClient } from '@coppice/protocol'
import { Journal } from '../../../packages/replica/dist/core/journal/journal.js'
import type { Lease } from '../../../packages/replica/dist/core/parts/lease.js'
import type { Ping } from '../../../packages/replica/dist/core/parts/reads/ping.js'
import type { Reporter } from '../../../packages/replica/dist/core/parts/health/report.js'
import { Watches } from '../../../packages/replica/dist/core/parts/watches/watches.js'
import { FREE } from '../../../packages/replica/src/core/state/tokens/permit.js'
import { testBytes } from './harness/bytes.js'
import { fakeServices } from './harness/fake-services.js'

const WATCHERS = 3_000
const TOPIC = Uint8Array.of(1)

function replica() {
  const changes = new Journal()
  const reported: number[] = Array.from({ length: WATCHERS }, () => 0)
  const answered = new Set<number>()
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
    access: { callers: { anyAsked: false }, asks: () => false, permitOf: () => FREE },
    reply: (connection: number, message: ReplicaToClient) => {
      answered.add(connection)
      if (message.kind === 'changes') reported[connection]! += message.changes.end - message.changes.start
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
    changes.change(0, 0, TOPIC, 0, 1, new Uint8Array(bytes), 0, bytes)
    run(afterMs)
  }
  for (let connection = 0; connection < WATCHERS; connection++) {
    const filter = { kind: 'watch' as const, watchId: 1, stream: 0, exact: true, topic: TOPIC, from: 0 }
    watches.onWatch(connection, { ...filter, credit: 1_000_000 })
  }
  run()
  return { watches, reported, answered, shared, run, publish }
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
  ['a reconnecting fleet', 'arrival', 10, 5_000],
  ['a backlog', 'backlog', 100, 5_000],
  ['a few moving clients', 'arrival', 100, 600],
] as const)('changes give way to %s for a bounded time', (_, cause, everyMs, expectedMs) => {
  const { watches, reported, shared, publish, run } = replica()
  publish(10)
  const [one, began] = [reported[0], shared.now]
  publish(10, 0)
  while (reported[0] === one && shared.now < 60_000) {
    watches.pause.prolong(shared.now, cause)
    run(everyMs)
  }
  expect(shared.now - began).toBe(expectedMs)
})

test('during a prolonged pause, a resumed watch is answered at once, and a new one ends the pause', () => {
  const { watches, reported, answered, shared, publish, run } = replica()
  publish(10)
  const [one] = reported
  watches.pause.prolong(shared.now, 'backlog')
  const watch = { kind: 'watch', watchId: 1, stream: 0, exact: true, topic: TOPIC, credit: 1_000 } as const
  watches.onWatch(WATCHERS, { ...watch, from: shared.commitIndex })
  publish(10, 700)
  expect([answered.has(WATCHERS), reported[0]]).toEqual([true, one])
  watches.onWatch(WATCHERS + 1, { ...watch, from: 0 })
  run(0)
  expect([answered.has(WATCHERS + 1), reported[0]]).toEqual([true, 2 * one!])
})
