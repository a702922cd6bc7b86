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

test('100 reads that start together take one round trip, and the commit takes the second', async () => {
  const { world, db, kv } = setUp()
  const events: string[] = []
  const readAnswer = db.clerk.readAnswer.bind(db.clerk)
  vi.spyOn(db.clerk, 'readAnswer').mockImplementation((...args) => {
    events.push('query')
    return readAnswer(...args).finally(() => events.push('answer'))
  })
  const submit = vi.spyOn(db.clerk, 'submit')
  const keys = Array.from({ length: 100 }, (_, i) => `k${i}`)
  await world.run(kv.transact(async (t) => t.put('n', `${(await Promise.all(keys.map((key) => t.get(key)))).length}`)))
  // The second query asks for the index of the snapshot.
  expect(events).toEqual(['query', 'query', 'answer', 'answer'])
  expect(submit).toHaveBeenCalledTimes(1)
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

test('transact waits for an update that nothing awaits, and later calls see it', async () => {
  const { world, kv } = setUp()
  const bank = kv.json<number>()
  await world.run(bank.put('from', 100))
  const seen = bank.transact(async (t) => {
    void t.update('from', (balance) => balance! - 30)
    t.put('copy', (await t.get('from'))!)
    void t.update('to', (balance = 0) => balance + 30)
    void t.get('not needed')
    expect(() => t.put('to', 0)).toThrow('an update of key "to" is still running')
  })
  await world.run(seen)
  expect(await world.run(bank.getMany(['from', 'copy', 'to']))).toEqual([70, 70, 30])
})

const refuse = (): never => {
  throw new Error('refused')
}

test('the error of a call fails the transaction, unless the function has caught it', async () => {
  const { world, kv } = setUp()
  const early = kv.transact(async (t) => {
    void t.update('a', refuse)
    t.put('b', (await t.get('b')) ?? (await t.get('c')) ?? '')
  })
  await expect(world.run(early)).rejects.toThrow('refused')
  await expect(world.run(kv.transact((t) => (t.put('b', ''), void t.update('a', refuse))))).rejects.toThrow('refused')
  expect(await world.run(kv.count())).toBe(0)
  await world.run(kv.transact((t) => t.update('a', refuse).catch(() => t.put('b', 'caught'))))
  expect(await world.run(kv.get('b'))).toBe('caught')
})

test.each<[string, (t: Transaction) => unknown]>([
  ['a get', (t) => t.get('b')],
  ['a get of a key that was read before', (t) => t.get('a')],
  ['an update', (t) => t.update('b', () => '')],
  ['a count', (t) => t.count()],
  ['a range', (t) => t.range().toArray()],
  ['another promise', () => Promise.resolve().then().then().then().then()],
])('nothing is written if a callback that waits for %s outlives the function', async (_name, wait) => {
  const { world, kv } = setUp()
  let callback: Promise<void> | undefined
  const half = kv.transact(async (t) => {
    t.put('first half', (await t.get('a')) ?? '')
    callback = (async () => {
      await wait(t)
      t.put('second half', '')
    })()
  })
  await expect(world.run(half)).rejects.toThrow('the function has returned before a callback')
  await world.run(callback!)
  expect(await world.run(kv.count())).toBe(0)
})

test.each(HISTORIES)('%s a key history, ten clients book three of three seats', async (_name, history) => {
  const { world, kv } = setUp(1, history)
  const book = (i: number) =>
    new Db(world.client(), world.ports).kv.transact(async (t) => {
      if ((await t.count({ prefix: 'seat/' })) < 3) t.put(`seat/${i}`, '')
    })
  await world.run(Promise.all(Array.from({ length: 10 }, (_, i) => book(i))))
  expect(await world.run(kv.count())).toBe(3)
})

test('a range with a limit depends only on the keys up to its last one', async () => {
  const { world, kv, other } = setUp()
  await world.run(kv.putMany(['a', 'c'].map((key) => ({ key, value: '' }))))
  const f = vi.fn(async (t: Transaction) => {
    for await (const { key } of t.range({ limit: 1 })) t.delete(key)
    await other.put('b', '')
  })
  await world.run(kv.transact(f))
  expect([f.mock.calls.length, await world.run(kv.keys().toArray())]).toEqual([1, ['b', 'c']])
})

test.each(HISTORIES)('%s a key history, calls of one connection take turns at a key', async (_name, history) => {
  const { world, kv } = setUp(1, history)
  const add = vi.fn(async (t: Transaction<string, number>) => t.put('n', ((await t.get('n')) ?? 0) + 1))
  const thrice = async (): Promise<void> => {
    for (let i = 0; i < 3; i++) await kv.json<number>().transact(add)
  }
  await world.run(Promise.all(Array.from({ length: 40 }, thrice)))
  expect(await world.run(kv.get('n'))).toBe('120')
  expect(add.mock.calls.length).toBeLessThan(2.1 * 120)
})

test('a run that hangs during its turn does not hold up the others', async () => {
  const { world, kv, other } = setUp()
  const [hung, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  let runs = 0
  const first = kv.transact(async (t) => {
    t.put('n', `${await t.get('n')} first`)
    if (++runs === 1) await other.put('n', 'other')
    else if (runs === 2) await (hung.resolve(), released.promise)
  })
  await world.run(hung.promise)
  await world.run(kv.transact((t) => t.update('n', (value) => `${value} second`)))
  released.resolve()
  await world.run(first)
  expect(await world.run(kv.get('n'))).toBe('other second first')
})

test('a timeout names the key or the range that kept changing', async () => {
  const { world, db, kv, other } = setUp()
  const fails = (read: (t: Transaction) => Promise<unknown>) =>
    world.run(
      kv.transact(async (t) => (await read(t), await other.increment('hot/1'), t.put('a', '')), { timeout: 900 }),
    )
  await expect(fails((t) => t.getMany(['cold', 'hot/1']))).rejects.toThrow('; key "hot/1" kept changing')
  await expect(fails((t) => t.count({ prefix: 'hot/' }))).rejects.toMatchObject({
    code: 'TIMEOUT',
    message: expect.stringContaining('; the range from "hot/" kept changing'),
  })
  const submit = db.clerk.submit.bind(db.clerk)
  vi.spyOn(db.clerk, 'submit').mockImplementation(async (...args) => (await other.increment('hot/1'), submit(...args)))
  await expect(world.run(kv.update('hot/1', () => '0', { timeout: 900 }))).rejects.toThrow(
    '; key "hot/1" kept changing',
  )
})

test('the step that passes a limit fails', async () => {
  const { world, kv } = setUp()
  const stepsUntilTooLarge = async (step: (t: Transaction, i: number) => unknown): Promise<number> => {
    let i = 0
    const endless = kv.transact(async (t) => {
      for (; i < 20_000; i++) await step(t, i)
    })
    await expect(world.run(endless)).rejects.toMatchObject({ code: 'TOO_LARGE', outcome: 'not-applied' })
    return i
  }
  expect(await stepsUntilTooLarge((t, i) => t.put(`${i}`, ''))).toBe(16_384)
  expect(await stepsUntilTooLarge((t, i) => t.put(`${i}`, new Uint8Array(12 << 20)))).toBe(1)
  const keys = (i: number) => Array.from({ length: 6_000 }, (_, n) => `${i}/${n}`)
  expect(await stepsUntilTooLarge((t, i) => (t.put('a', ''), t.getMany(keys(i))))).toBe(2)
  await world.run(kv.putMany(keys(0).map((key) => ({ key, value: '' }))))
  expect(await stepsUntilTooLarge((t, i) => (t.put('a', ''), t.count({ end: `1${i}` })))).toBe(2)
})

test('the gets of one turn are one query, which does not wait for the snapshot', async () => {
  const { world, db, kv } = setUp()
  const read = db.clerk.readAnswer.bind(db.clerk)
  const spy = vi
    .spyOn(db.clerk, 'readAnswer')
    .mockImplementationOnce(() => new Promise(() => undefined))
    .mockImplementation(read)
  await world.run(kv.transact((t) => Promise.all(Array.from({ length: 100 }, (_, i) => t.update(`${i}`, () => '')))))
  expect([spy.mock.calls.length, await world.run(kv.count())]).toEqual([2, 100])
})

test('without a key history, the reads of a transaction stay linear after an unrelated write', async () => {
  const { world, db, kv, other } = setUp(1, 0)
  const keys = Array.from({ length: 200 }, (_, i) => `key/${1_000 + i}`)
  const spy = vi.spyOn(db.clerk, 'readAnswer')
  const reading = kv.transact(async (t) => {
    await t.get('first')
    await other.putMany(keys.map((key) => ({ key, value: '' })))
    for (const key of keys) await t.getMany([key, `no/${key}`])
  })
  await world.run(reading)
  expect(spy.mock.calls.reduce((bytes, [query]) => bytes + query.length, 0)).toBeLessThan(40 * keys.length)
})
