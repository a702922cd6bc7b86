// `transact` and `getMany` read the store at one index, and a transaction commits only if its reads still hold.
import { expect, test, vi } from 'vitest'
import * as z from 'zod'
import { Db, DELETE, type Transaction } from '@coppice/vkv/core'
import { World } from '../../../support/memory-clerk.ts'

function setUp(seed = 1, historyBytes?: number) {
  const world = new World(seed, [], historyBytes)
  const [db, other] = [1, 2].map(() => new Db(world.client(), world.ports)) as [Db, Db]
  return { world, db, kv: db.kv, other: other.kv }
}

const HISTORIES = [
  ['with', undefined],
  ['without', 0],
] as const

test.each(HISTORIES)('%s a key history, no run of transact sees a state that did not exist', async (_name, history) => {
  const accounts = ['a', 'b', 'c', 'd']
  for (let seed = 0; seed < 5; seed++) {
    const { world, kv } = setUp(seed, history)
    await world.run(kv.put('a', '100'))
    const sums: number[] = []
    const work = async (): Promise<void> => {
      const bank = new Db(world.client(), world.ports).kv.json<number>()
      for (let i = 0; i < 8; i++) {
        await bank.transact(async (t) => {
          const balances: number[] = []
          for (const account of accounts) balances.push((await t.get(account)) ?? 0)
          sums.push(balances.reduce((sum, balance) => sum + balance))
          // An empty account is a missing key.
          const from = balances.findIndex((balance) => balance > 0)
          const to = (from + 1 + Math.floor(world.random() * 3)) % 4
          const amount = world.random() < 0.5 ? balances[from]! : 1
          await t.update(accounts[from]!, (balance) => balance! - amount || DELETE)
          t.put(accounts[to]!, balances[to]! + amount)
          t.increment('transfers')
        })
      }
    }
    await world.run(Promise.all([work(), work(), work()]))
    expect(new Set(sums)).toEqual(new Set([100]))
    expect(sums.length).toBeGreaterThan(24)
    expect(await world.run(kv.get('transfers'))).toBe('24')
  }
})

test('transact works across views, reads its own writes, and returns the result of the committed run', async () => {
  const { world, kv, other } = setUp()
  const users = kv.typed(z.object({ email: z.string(), visits: z.number().default(0) }), { prefix: 'user/' })
  const byEmail = kv.prefix('email/')
  let runs = 0
  const result = users.transact(async (t) => {
    const taken = await t.in(byEmail).get('ada@example.com')
    if (++runs === 1) await other.put('email/ada@example.com', 'ida')
    t.put('ada', { email: 'ada@example.com' }, { ttl: '1h' })
    await Promise.all([1, 2].map(() => t.update('ada', (user) => ({ ...user!, visits: user!.visits + 1 }))))
    t.in(byEmail).delete('ada@example.com')
    return [taken, await t.get('ada'), await t.in(kv).getMany(['email/ada@example.com'])]
  })
  const ada = { email: 'ada@example.com', visits: 2 }
  expect(await world.run(result)).toEqual(['ida', ada, [undefined]])
  expect(await world.run(kv.json().range().toArray())).toMatchObject([
    { key: 'user/ada', value: ada, ttlMs: expect.any(Number) },
  ])
})

test('a function that throws or only reads sends no write', async () => {
  const { world, db, kv } = setUp()
  const submit = vi.spyOn(db.clerk, 'submit')
  const failing = kv.transact((t) => {
    t.put('a', '1')
    throw new Error('no seat is left')
  })
  await expect(world.run(failing)).rejects.toThrow('no seat is left')
  expect(await world.run(kv.transact((t) => t.get('a')))).toBeUndefined()
  expect(submit).not.toHaveBeenCalled()
})

test('transact takes as many keys as a transaction, and refuses more', async () => {
  const { world, kv } = setUp()
  const touch = (count: number) =>
    kv.transact(async (t) => {
      const keys = Array.from({ length: count }, (_, i) => `k${i}`)
      for (const [i, value] of (await t.getMany(keys)).entries()) t.put(keys[i]!, `${value}`)
    })
  await world.run(touch(8_192))
  await expect(world.run(touch(8_193))).rejects.toMatchObject({ code: 'TOO_LARGE', outcome: 'not-applied' })
  expect(await world.run(kv.count())).toBe(8_192)
})

test('a transaction that has timed out, been aborted or lost its lock writes nothing', async () => {
  const { world, db, kv } = setUp()
  let late: Transaction | undefined
  const slow = kv.transact((t) => new Promise(() => (late = t).put('a', '1')), { timeout: '1s' })
  await expect(world.run(slow)).rejects.toMatchObject({ code: 'TIMEOUT', outcome: 'not-applied' })
  expect(() => late!.put('a', '2')).toThrow('the function has ended')
  const f = vi.fn()
  await expect(kv.transact(f, { signal: AbortSignal.abort() })).rejects.toMatchObject({ code: 'ABORTED' })
  expect(f).not.toHaveBeenCalled()
  const lock = await world.run(db.lock('l'))
  await world.run(lock.release())
  await expect(world.run(kv.transact((t) => t.in(lock.kv).put('a', '3')))).rejects.toMatchObject({ code: 'FENCED' })
  const unknown = kv.transact((t) => (t.increment('a'), t.get('a')))
  await expect(world.run(unknown)).rejects.toThrow('cannot be read after its increment')
  expect(await world.run(kv.has('a'))).toBe(false)
})

test.each(HISTORIES)(
  '%s a key history, getMany and getEntries read large values at one index',
  async (_name, history) => {
    const { world, kv, other } = setUp(1, history)
    const keys = ['a', 'b', 'sometimes', 'c']
    const write = (n: number) => {
      const txn = other.txn().dynamic()
      for (const key of keys) txn.put(key, String(n).padEnd(600_000))
      return (n % 2 === 0 ? txn : txn.delete('sometimes')).commit()
    }
    await world.run(write(0))
    const writes = (async () => {
      for (let n = 1; n <= 20; n++) await write(n)
    })()
    for (let i = 0; i < 3; i++) {
      const [values, entries] = await world.run(Promise.all([kv.getMany(keys), kv.getEntries(keys)]))
      for (const read of [values, entries.map((entry) => entry?.value)]) {
        const n = Number(read[0])
        expect(read.map((value) => value && Number(value))).toEqual([n, n, n % 2 === 0 ? n : undefined, n])
      }
    }
    await world.run(writes)
  },
)

test('getMany reads more keys than one request holds at one index', async () => {
  const { world, db, kv, other } = setUp()
  const keys = Array.from({ length: 16_390 }, (_, i) => `k${i}`)
  const read = db.clerk.readAnswer.bind(db.clerk)
  let writes = 0
  vi.spyOn(db.clerk, 'readAnswer').mockImplementation(async (query, options) => {
    const value = String(++writes)
    if (writes < 6) await other.putMany([keys[0]!, keys.at(-1)!].map((key) => ({ key, value })))
    return read(query, options)
  })
  const values = await world.run(kv.getMany(keys))
  expect([values.length, values[0], values.at(-1)]).toEqual([keys.length, '2', '2'])
})

test('only the committed run of transact adds and cancels jobs', async () => {
  const { world, db, kv, other } = setUp()
  const queue = db.queue<number>('mail')
  await world.run(queue.enqueue(0, { id: 'old' }))
  let runs = 0
  const done = kv.transact(async (t) => {
    await t.get('a')
    t.enqueue(queue, ++runs, { id: `run ${runs}` })
    if (runs === 1) await other.put('a', '1')
    else t.cancel(queue, 'old')
  })
  await world.run(done)
  const jobs = await world.run(Promise.all(['old', 'run 1', 'run 2'].map((id) => queue.get(id))))
  expect(jobs.map((job) => job?.data)).toEqual([undefined, undefined, 2])
})

test('without a key history, writes of other keys do not make transact run again', async () => {
  const { world, db, kv, other } = setUp(1, 0)
  const read = db.clerk.readAnswer.bind(db.clerk)
  vi.spyOn(db.clerk, 'readAnswer').mockImplementation(async (query, options) => {
    await other.increment('unrelated')
    return read(query, options)
  })
  const f = vi.fn(async (t: Transaction) => t.put('c', (await Promise.all([t.get('a'), t.get('b')])).join()))
  await world.run(kv.transact(f))
  expect([f.mock.calls.length, await world.run(kv.get('c'))]).toEqual([1, ','])
})
