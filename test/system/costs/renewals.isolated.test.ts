// The log records that the renewals of many native clients cost, on replica cores in simulated time.
import { NEWEST_PROTOCOL, type ReplicaToClient } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { encodeRenew } from '../../../packages/vkv/src/core/wire/operations/lock-operations.ts'
import {
  encodeKeepAlive,
  encodeOpenSession,
} from '../../../packages/vkv/src/core/wire/operations/session-operations.ts'
import { packed } from '../../replica/support/clerk.ts'
import { change } from '../../replica/support/setup.ts'
import { StoreClient } from '../../replica/support/store-client.ts'

const CLIENTS = 300
const PERIOD_MS = 3_300
/** An upper bound for the commit of a record in the harness. */
const COMMIT_MS = 10
const OTHER_WRITE = encodeOpenSession(60_000, Uint8Array.of(1))

/** Clients that have each renewed once. The primary's decision does not depend on whether the resources exist. */
function startFleet(renewalOf = (i: number) => encodeKeepAlive([i + 1])) {
  const { setup } = new StoreClient()
  const { c } = setup
  const clients = Array.from({ length: CLIENTS }, () => ({ clerkId: 0, nextId: 1, answered: 1, sentAt: 0 }))
  const latencies: number[] = []
  const refusals: ReplicaToClient[] = []
  c.onClient = (_, connection, m) => {
    const client = clients[connection - 100]!
    if (m.kind === 'registered') client.clerkId = m.clerkId
    if (m.kind === 'refused') refusals.push(m)
    if (m.kind !== 'replies') return
    client.answered += m.count
    latencies.push(c.now - client.sentAt)
  }
  for (const i of clients.keys())
    c.client('a', 100 + i, { kind: 'register', nonce: new Uint8Array(Uint32Array.of(i, 7, 7, 7).buffer) })
  c.run(100)
  const send = (i: number, operation = renewalOf(i)) => {
    const client = clients[i]!
    client.sentAt = c.now
    const ids = { clerkId: client.clerkId, firstRequestId: client.nextId++, firstIncomplete: client.answered }
    const message = { kind: 'requests', ...ids, count: 1, ops: packed([operation]) } as const
    c.input('a', { kind: 'client', connection: 100 + i, version: NEWEST_PROTOCOL, message })
  }
  const round = () => {
    for (const i of clients.keys()) c.after((i * PERIOD_MS) / CLIENTS, () => send(i))
    c.run(PERIOD_MS)
  }
  round()
  const firstLatencies = latencies.splice(0)
  const records = () => c.sent.filter(({ to, message }) => to === 'b' && message.kind === 'append').length
  return { setup, c, send, round, records, latencies, firstLatencies, refusals }
}

test.each([
  ['sessions', undefined],
  ['locks', (i: number) => encodeRenew(Uint8Array.of(1), new Uint8Array(16), i + 1, 10_000)],
])('the periodic renewals of %s take about ten records a second', (_, renewalOf) => {
  const { c, round, records, latencies, firstLatencies } = startFleet(renewalOf)
  const before = records()
  round()
  c.run(200)
  expect(latencies).toHaveLength(CLIENTS)
  expect(records() - before).toBeLessThanOrEqual(36)
  expect(Math.max(...latencies)).toBeLessThan(100 + COMMIT_MS)
  // The first renewal of a lock confirms its grant, for which the application waits.
  expect(Math.max(...firstLatencies)).toBeLessThan(COMMIT_MS)
})

test('a renewal that is a whole period late does not wait', () => {
  const { c, send, round, latencies } = startFleet()
  round()
  c.run(PERIOD_MS)
  send(1)
  latencies.length = 0
  send(0)
  c.run(COMMIT_MS)
  expect(latencies).toHaveLength(2)
})

test('a write does not wait with the renewal of another connection', () => {
  const { c, send, latencies } = startFleet()
  send(0)
  send(1, OTHER_WRITE)
  c.run(COMMIT_MS)
  expect(latencies).toHaveLength(1)
})

test('a write takes the waiting renewal of its own connection along, in order', () => {
  const { c, send, latencies, refusals } = startFleet()
  send(0)
  send(0, OTHER_WRITE)
  c.run(COMMIT_MS)
  expect([latencies.length, refusals]).toEqual([2, []])
})

test('a waiting renewal is redirected when the primary changes', () => {
  const { setup, c, send, refusals } = startFleet()
  const sentAt = c.now
  send(0)
  change(setup, ['b', 'a', 'c'])
  expect(c.now - sentAt).toBeLessThan(80)
  expect(refusals).toMatchObject([{ reason: 'moved' }])
})
