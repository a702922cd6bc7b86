// Many updates of one key at once: each counts once, at the price of a put, and none is answered
// for another.
import { expect, test } from 'vitest'
import { Db, DELETE, textKv, type Kv } from '@coppice/vkv/core'
import { World } from '../../../support/memory-clerk.ts'

const more = (n: string | undefined): string => String(Number(n ?? '0') + 1)
const many = <T>(count: number, call: (i: number) => Promise<T>): Promise<T>[] =>
  Array.from({ length: count }, (_, i) => call(i))

test('a thousand concurrent updates take one write each', async () => {
  const world = new World(1, [])
  const clerk = world.client()
  clerk.delayMs = 0
  const kv = textKv(clerk, world.ports)
  const done = await world.run(Promise.all(many(1_000, () => kv.update('n', more))))
  expect(clerk.submitted).toBe(1_000)
  expect(done.map((entry) => entry?.value)).toEqual(done.map((_, i) => String(i + 1)))
  // No two values share a version.
  expect(new Set(done.map((entry) => entry?.version)).size).toBe(1_000)
  expect(await world.run(kv.getEntry('n'))).toEqual(done.at(-1))
})

test('every update counts across several clients and other writers', async () => {
  for (let seed = 0; seed < 20; seed++) {
    const world = new World(seed, [])
    const clients = many(4, () => Promise.resolve(textKv(world.client(), world.ports)))
    const kvs = await Promise.all(clients)
    const updates = kvs.flatMap((kv) => many(10, () => kv.update('n', more)))
    // Adds a hundred by comparing what it has read.
    const other = async (): Promise<void> => {
      for (;;) {
        const found = await kvs[0]!.get('n')
        if ((await kvs[0]!.condPut('n', found, String(Number(found ?? '0') + 100))).ok) return
      }
    }
    await world.run(Promise.all([...updates, other()]))
    expect(await world.run(kvs[0]!.get('n'))).toBe('140')
  }
})

test('an update that aborts, throws or is late does not affect the others', async () => {
  const world = new World(3, [])
  const kv = textKv(world.client(), world.ports)
  const gone = new AbortController()
  const calls = many(50, (i) => {
    if (i === 5) return kv.update('n', more, { signal: gone.signal })
    if (i === 9) return kv.update('n', more, { timeout: 1 })
    if (i !== 7) return kv.update('n', more)
    return kv.update('n', () => {
      throw new Error('no seat is left')
    })
  })
  gone.abort(new Error('enough'))
  const done = await world.run(Promise.allSettled(calls))
  const failures = done.flatMap((one, i) => (one.status === 'rejected' ? [[i, (one.reason as Error).name]] : []))
  expect(failures).toEqual([
    [5, 'AbortError'],
    [7, 'Error'],
    [9, 'CoppiceError'],
  ])
  expect(done[9]).toMatchObject({ reason: { code: 'TIMEOUT' } })
  expect(await world.run(kv.get('n'))).toBe('47')
})

test('an update that writes nothing returns a value from the time of its call', async () => {
  const world = new World(4, [])
  const kv = textKv(world.client(), world.ports)
  const seen: (string | undefined)[] = []
  const calls = [
    kv.update('n', () => 'first'),
    kv.update('n', () => DELETE),
    kv.update('n', (value) => {
      seen.push(value)
      return undefined
    }),
  ]
  expect(await world.run(Promise.all(calls))).toMatchObject([{ value: 'first' }, undefined, undefined])
  expect(seen.at(-1)).toBeUndefined()
  expect(await world.run(kv.get('n'))).toBeUndefined()
})

test('updates under idempotency keys are each applied once', async () => {
  const world = new World(5, [])
  const kv = textKv(world.client(), world.ports)
  const twice = many(20, (i) => kv.update('n', more, { idempotencyKey: `k${i % 10}` }))
  const done = await world.run(Promise.all([...twice, kv.update('n', more)]))
  expect(await world.run(kv.get('n'))).toBe('11')
  for (let i = 0; i < 10; i++) expect(done[i]).toEqual(done[i + 10])
})

test('updates of large values are sent a few at a time', async () => {
  const world = new World(6, [])
  const clerk = world.client()
  clerk.delayMs = 0
  const kv = textKv(clerk, world.ports)
  const grow = (value: string | undefined): string => `${value ?? ''}${'x'.repeat(20_000)}`
  await world.run(Promise.all(many(30, () => kv.update('big', grow))))
  expect((await world.run(kv.get('big')))?.length).toBe(600_000)
  expect(clerk.submitted).toBe(30)
})

test('an update that throws on an outdated value of its predecessor is still applied', async () => {
  const world = new World(7, [])
  const kv = textKv(world.client(), world.ports)
  const near = world.client()
  near.delayMs = 0
  const other = textKv(near, world.ports)
  const take = (seats: string | undefined): string => {
    if (seats === '0') throw new Error('no seat is left')
    return String(Number(seats) - 1)
  }
  await world.run(other.put('seats', '1'))
  const first = kv.update('seats', take)
  while ((await world.run(other.get('seats'))) !== '0') await world.pass(0.1)
  // The answer to the first is still under way.
  await world.run(other.put('seats', '5'))
  const second = kv.update('seats', take, { timeout: '5s' })
  expect(await world.run(Promise.all([first, second]))).toMatchObject([{ value: '0' }, { value: '4' }])
})

test.each([2, 3])(
  'an update whose idempotency key is used %i times counts once, at the cost of a put',
  async (times) => {
    const world = new World(1, [])
    const clerk = world.client()
    clerk.delayMs = 0
    const kv = textKv(clerk, world.ports)
    const nth = (i: number): number => 1 + Math.floor(i / times)
    const done = await world.run(Promise.all(many(600, (i) => kv.update('n', more, { idempotencyKey: `k${nth(i)}` }))))
    expect(done.map((entry) => entry?.value)).toEqual(done.map((_, i) => String(nth(i))))
    expect(clerk.submitted).toBe(600)
  },
)

test('an update with an async function is refused and writes nothing', async () => {
  const world = new World(1, [])
  const kv = textKv(world.client(), world.ports).json()
  await world.run(kv.put('n', 1))
  await expect(world.run(kv.update('n', async () => 2))).rejects.toThrow('value is a promise')
  expect(await world.run(kv.get('n'))).toBe(1)
})

const pay = (n: string | undefined): string => {
  if (Number(n) < 10) throw new Error('too little')
  return String(Number(n) - 10)
}

test('a repeated update gets the first reply although its function refuses the new value', async () => {
  const world = new World(1, [])
  const kv = textKv(world.client(), world.ports)
  await world.run(kv.put('n', '10'))
  const paid = (idempotencyKey: string) => kv.update('n', pay, { idempotencyKey })
  const [first, beside] = await world.run(Promise.all([paid('a'), paid('a')]))
  expect(first?.value).toBe('0')
  expect([beside, await world.run(paid('a'))]).toEqual([first, first])
  await expect(world.run(paid('b'))).rejects.toThrow('too little')
  await world.run(kv.put('other', '1', { idempotencyKey: 'c' }))
  await expect(world.run(paid('c'))).rejects.toThrow('too little')
  // What was refused is not remembered.
  expect(await world.run(kv.getEntry('n'))).toEqual(first)
  await world.run(kv.put('n', '15'))
  expect((await world.run(paid('b')))?.value).toBe('5')
})

test('a repeated update gets the first reply although the key was deleted', async () => {
  const world = new World(1, [])
  const kv = textKv(world.client(), world.ports)
  await world.run(kv.put('n', '1'))
  const counted = (idempotencyKey: string) => world.run(kv.update('n', (n) => n && more(n), { idempotencyKey }))
  const first = await counted('a')
  await world.run(kv.delete('n'))
  expect(first?.value).toBe('2')
  expect(await counted('a')).toEqual(first)
  expect(await counted('b')).toBeUndefined()
})

test('an update with an async function that rejects is refused without other effects', async () => {
  const world = new World(1, [])
  const kv = textKv(world.client(), world.ports)
  const f = (): never => Promise.reject(new Error('mine')) as never
  for (const view of [kv, kv.json(), kv.typed({ parse: (value) => value })])
    await expect(world.run<unknown>(view.update('k', f))).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  expect(await world.run(kv.get('k'))).toBeUndefined()
})

test.each(['vkv/13', 'vkv/12'])(
  'at %s, an update keeps the ttl and the session unless it names a ttl',
  async (version) => {
    const world = new World(1, [])
    world.driven.machine.use(version)
    const db = new Db(world.client(), world.ports)
    const session = await world.run(db.session({ ttl: '1h' }))
    const keys = ['ttl', 'ttl/null', 'ttl/longer', 'session', 'session/null']
    await world.run(
      db.kv.putMany(keys.map((key) => ({ key, value: '0', ...(key[0] === 't' ? { ttl: '2s' } : { session }) }))),
    )
    const options = [{}, { ttl: null }, { ttl: '1h' }, {}, { ttl: null }]
    // The second update of each key is sent before the first is answered, and compares the value.
    await world.run(Promise.all(keys.flatMap((key, i) => many(2, () => db.kv.update(key, more, options[i])))))
    await world.pass(3_000)
    await world.run(session.close())
    expect(await world.run(db.kv.getMany(keys))).toEqual([undefined, '2', '2', undefined, '2'])
  },
)

test('only DELETE deletes a key, and a function that returns nothing fails', async () => {
  const world = new World(1, [])
  const kv = textKv(world.client(), world.ports).json<{ visits: number }>()
  const written = await world.run(kv.put('k', { visits: 1 }))
  await expect(world.run(kv.update('k', (order) => void order!.visits++))).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
    outcome: 'not-applied',
    message: expect.stringContaining('return the value to keep it, or DELETE to delete it') as string,
  })
  expect(await world.run(kv.getEntry('k'))).toEqual({ key: 'k', value: { visits: 1 }, version: written.version })
  for (const result of [DELETE, DELETE, undefined] as const)
    expect(await world.run(kv.update('k', () => result))).toBeUndefined()
  expect(await world.run(kv.has('k'))).toBe(false)
})

test('fifty clients that update one key need few writes for each update', async () => {
  const world = new World(1, [])
  const clerks = Array.from({ length: 50 }, () => Object.assign(world.client(), { delayMs: 1 }))
  const work = async (kv: Kv): Promise<void> => {
    for (let i = 0; i < 10; i++) await kv.update('n', more)
  }
  await world.run(Promise.all(clerks.map((clerk) => work(textKv(clerk, world.ports)))))
  expect(clerks.reduce((sum, { submitted }) => sum + submitted, 0) / 500).toBeLessThan(3.5)
  expect(await world.run(textKv(world.client(), world.ports).get('n'))).toBe('500')
})

test('a client that updates a key without a break does not starve another', async () => {
  const world = new World(2, [])
  const [busy, other] = [1, 2].map(() => textKv(Object.assign(world.client(), { delayMs: 2 }), world.ports)) as [Kv, Kv]
  let isDone = false
  const flood = many(4, async () => {
    while (!isDone) await busy.update('n', more)
  })
  for (let i = 0; i < 10; i++)
    await world.run(other.update('n', (n) => String(Number(n ?? 0) + 1e6), { timeout: '10s' }))
  isDone = true
  await world.run(Promise.all(flood))
  expect(Math.floor(Number(await world.run(other.get('n'))) / 1e6)).toBe(10)
})
