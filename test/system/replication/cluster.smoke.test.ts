// One cluster of real processes loses its primary while writers, a bank and the users of a lock keep working.
import type { Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { pause, until } from '../../kit/index.mjs'
import { Load } from '../support/load.ts'

/** A holder keeps its lock through any failover and any stall of the host. */
const LONG_TTL = '2m'
const PACE_MS = 10
let cluster: Cluster
let clients: [Db, Db, Db]

beforeAll(async () => {
  cluster = await Cluster.start()
  clients = await Promise.all([cluster.connect(), cluster.connect(), cluster.connect()])
})
afterAll(() => cluster?.stop())

/** Kills the primary with SIGKILL, and starts it again once the others serve a new epoch without it. */
async function failOver(): Promise<void> {
  const { epoch, members } = await cluster.settled()
  const primary = cluster.byId(members[0]!)
  await primary.kill()
  expect(await cluster.whole()).toBeGreaterThan(epoch)
  await primary.start()
}

/** Every client repeats `step` before, during and after a failover. */
async function repeatThroughFailover(step: (db: Db, turn: number) => Promise<void>): Promise<void> {
  const turns = clients.map(() => 0)
  let isOver = false
  const progress = (from = [...turns]) => until('turns of every client', () => turns.every((n, i) => n > from[i]! + 3))
  const disturb = async () => {
    await progress()
    await failOver()
    await progress()
  }
  const repeat = async (db: Db, i: number) => {
    for (; !isOver; turns[i]!++) await Promise.all([step(db, turns[i]! + i), pause(PACE_MS)])
  }
  await Promise.all([disturb().finally(() => (isOver = true)), ...clients.map(repeat)])
}

test('no write is lost or applied twice in a failover, and no read fails', async () => {
  const load = new Load(clients[0], 'failover', 16, clients)
  await load.moreWrites()
  await failOver()
  await load.moreWrites()
  await load.finish()
  expect(load.unknown).toBe(0)
})

test("after a failover, the bank's balances are the sums of the acknowledged transfers", async () => {
  const expected = [100, 100, 100]
  const bank = clients[0].bank({ lockTtl: LONG_TTL })
  for (const [account, balance] of expected.entries()) await bank.open(`${account}`, balance)
  let transfers = 0
  await repeatThroughFailover(async (db, turn) => {
    const [from, to, amount] = [turn % 3, (turn + 1) % 3, 1 + (turn % 40)]
    if (!(await db.bank({ lockTtl: LONG_TTL }).transfer(`${from}`, `${to}`, amount)).ok) return
    expected[from]! -= amount
    expected[to]! += amount
    transfers++
  })
  expect(transfers).toBeGreaterThan(0)
  expect(await Promise.all(expected.map((_, account) => bank.balance(`${account}`)))).toEqual(expected)
  expect((await bank.audit()).total).toBe(300)
})

test('a lock has one holder at a time through a failover, and its fencing tokens rise', async () => {
  const tokens = [0]
  await repeatThroughFailover(async (db) => {
    const lock = await db.lock('counter', { ttl: LONG_TTL })
    expect(lock.token).toBeGreaterThan(tokens.at(-1)!)
    tokens.push(lock.token)
    // Only the lock keeps two of these increments from overwriting each other.
    await db.kv.put('count', String(Number((await db.kv.get('count')) ?? 0) + 1))
    await lock.release()
  })
  expect(await clients[0].kv.get('count')).toBe(String(tokens.length - 1))
})
