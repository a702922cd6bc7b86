// The client cache: answers from memory under leases, stays linearizable, never starves a writer.
import { CoppiceError } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { Db } from '@coppice/vkv/core'
import { World } from '../../support/memory-clerk.ts'

const open = (world: World) => {
  const clerk = world.client()
  const db = new Db(clerk, world.ports)
  return { clerk, db }
}

test('a repeated get is answered from memory, also for a missing key', async () => {
  const world = new World(1)
  const { clerk, db } = open(world)
  const cache = db.cached({ lease: '10s' })
  await world.run(cache.put('k', 'v'))
  expect(await world.run(cache.get('k'))).toBe('v')
  expect(await world.run(cache.get('missing'))).toBeUndefined()
  const { submitted } = clerk
  clerk.crash()
  expect(await world.run(cache.get('k'))).toBe('v')
  expect(await world.run(cache.get('missing'))).toBeUndefined()
  expect(clerk.submitted).toBe(submitted)
  expect(cache).toMatchObject({ hits: 2, misses: 2, size: 2 })
})

test('a cache reads without leases while a full store refuses them', async () => {
  const world = new World(1)
  const { clerk, db } = open(world)
  const [opened, unopened] = [db.cached({ lease: '10s' }), db.cached()]
  await world.run(db.kv.put('k', 'v'))
  await world.run(opened.get('other'))
  clerk.onSubmit = () => new CoppiceError('full', { code: 'NO_SPACE', outcome: 'not-applied' })
  expect(await world.run(Promise.all([opened.get('k'), unopened.get('k')]))).toEqual(['v', 'v'])
  expect([opened.size, unopened.size]).toEqual([1, 0])
})

test('a put waits one round trip for a live holder, not for its lease', async () => {
  const world = new World(2)
  const reader = open(world).db.cached({ lease: '5s' })
  const { db: writer } = open(world)
  await world.run(writer.kv.put('k', 'old'))
  await world.run(reader.get('k'))
  const begun = world.now
  await world.run(writer.kv.put('k', 'new'))
  expect(world.now - begun).toBeLessThan(500)
  expect(reader.size).toBe(0)
  expect(await world.run(reader.get('k'))).toBe('new')
})

test('a put waits for a dead holder only until its TTL ends', async () => {
  const world = new World(3)
  const { clerk, db } = open(world)
  const reader = db.cached({ lease: '5s' })
  await world.run(reader.get('k'))
  clerk.crash()
  const begun = world.now
  let done = false
  const write = open(world)
    .db.kv.put('k', 'new', { timeout: '30s' })
    .then(() => (done = true))
  while (!done) {
    // As long as the write has not returned the old value is a right answer, and the only one it
    // can give.
    const seen = reader.get('k')
    void seen.catch(() => undefined)
    if (reader.hits > 0) expect(done).toBe(false)
    await world.pass(50)
  }
  await world.run(write)
  expect(world.now - begun).toBeGreaterThan(4_500)
  expect(world.now - begun).toBeLessThan(5_500)
  const { hits } = reader
  void reader.get('k')
  expect(reader.hits).toBe(hits)
})

test('the caches of many clients are linearizable', async () => {
  for (let seed = 0; seed < 30; seed++) {
    const world = new World(seed)
    let written = 0
    let acknowledged = 0
    const writer = open(world).db
    const readers = [0, 1, 2].map(() => open(world).db.cached({ lease: 300 }))
    const pause = () => new Promise<void>((resolve) => void world.after(world.random() * 60, resolve))
    const writing = (async () => {
      for (let n = 1; n <= 12; n++) {
        written = n
        await writer.kv.put('k', String(n))
        acknowledged = n
        await pause()
      }
    })()
    const reading = readers.map(async (reader) => {
      let last = 0
      for (let i = 0; i < 60; i++) {
        const before = acknowledged
        const value = Number((await reader.get('k')) ?? 0)
        // Not older than what was acknowledged before the read began or was read before, not newer
        // than what was begun.
        expect(value).toBeGreaterThanOrEqual(Math.max(before, last))
        expect(value).toBeLessThanOrEqual(written)
        last = value
        await pause()
      }
    })
    await world.run(Promise.all([writing, ...reading]))
    expect(acknowledged).toBe(12)
    expect(readers.reduce((hits, reader) => hits + reader.hits, 0)).toBeGreaterThan(20)
  }
})

test('readers that keep caching do not starve a put', async () => {
  const world = new World(6)
  const readers = [0, 1].map(() => open(world).db.cached({ lease: '2s' }))
  const { db: writer } = open(world)
  await world.run(readers[0]!.get('k'))
  const begun = world.now
  let done = false
  const write = writer.kv.put('k', 'new', { timeout: '30s' }).finally(() => (done = true))
  const reading = readers.map(async (reader) => {
    while (!done) {
      await reader.get('k')
      await new Promise<void>((resolve) => void world.after(5, resolve))
    }
  })
  await world.run(Promise.all([write, ...reading]))
  expect(world.now - begun).toBeLessThan(1_000)
})

test('a full cache drops the least recently used key', async () => {
  const world = new World(4)
  const { clerk, db } = open(world)
  const cache = db.cached({ lease: '60s', max: 2 })
  for (const key of ['a', 'b']) await world.run(cache.get(key))
  await world.run(cache.get('a'))
  for (const key of ['c', 'c']) await world.run(cache.get(key))
  expect(cache.size).toBe(2)
  clerk.crash()
  for (const key of ['a', 'c']) expect(await world.run(cache.get(key))).toBeUndefined()
})

test.each([6, 8, 40])('a cache of 5 entries that reads %i keys in a cycle leases 5, and keeps them', async (keys) => {
  const world = new World(4)
  const { clerk, db } = open(world)
  const cache = db.cached({ lease: '60s', max: 5 })
  const read = (n: number) => world.run(cache.get(`k${n % keys}`))
  for (let n = 0; n < 5; n++) await read(n)
  const { submitted } = clerk
  for (let n = 5; n < 3 * keys; n++) await read(n)
  expect(clerk.submitted).toBe(submitted)
  expect(cache).toMatchObject({ hits: 10, misses: 3 * keys - 10, size: 5 })
})

test('a key that a full cache has read without a lease shows each write', async () => {
  const world = new World(4)
  const cache = open(world).db.cached({ lease: '60s', max: 1 })
  const { kv } = open(world).db
  await world.run(cache.get('other'))
  for (const value of ['a', 'b', 'c', 'd']) {
    await world.run(kv.put('k', value))
    expect(await world.run(cache.get('k'))).toBe(value)
  }
  expect(await world.run(cache.get('k'))).toBe('d')
  expect(cache.hits).toBe(1)
})

test('a deleted key is missing from all caches', async () => {
  const world = new World(5)
  const [one, two] = [0, 1].map(() => open(world).db.cached({ lease: 200 }))
  await world.run(one!.put('k', 'v'))
  for (const cache of [one!, two!]) expect(await world.run(cache.get('k'))).toBe('v')
  await world.run(one!.delete('k'))
  for (const cache of [one!, two!]) expect(await world.run(cache.get('k'))).toBeUndefined()
})

test('a JSON cache returns a copy for each get', async () => {
  const world = new World(7)
  const { db } = open(world)
  const cache = db.cached({ of: db.kv.json<{ n: number }>() })
  await world.run(cache.put('k', { n: 1 }))
  const first = await world.run(cache.get('k'))
  first!.n = 2
  expect(await world.run(cache.get('k'))).toEqual({ n: 1 })
  expect(cache.hits).toBe(1)
})

test('closing a cache releases its leases, and reads continue', async () => {
  const world = new World(8)
  const { db } = open(world)
  const cache = db.cached({ lease: '60s' })
  await world.run(cache.get('k'))
  await world.run(cache.close())
  const begun = world.now
  await world.run(db.kv.put('k', 'v'))
  expect(world.now - begun).toBeLessThan(100)
  expect(await world.run(cache.get('k'))).toBe('v')
})

test('invalid cache options are refused', () => {
  const { db } = open(new World(9))
  expect(() => db.cached({ lease: 50 })).toThrow('the cache lease must be between 100 and 60000 ms, not 50 ms')
  expect(() => db.cached({ max: 0 })).toThrow('max must be a positive number of entries, not 0')
})

test('a shared get answers the other callers when the first gives up', async () => {
  const world = new World(10)
  const { db } = open(world)
  const cache = db.cached({ lease: '10s' })
  const gone = new AbortController()
  const first = cache.get('k', { signal: gone.signal })
  const second = cache.get('k')
  gone.abort(new Error('enough'))
  await expect(world.run(first)).rejects.toMatchObject({ code: 'ABORTED' })
  expect(await world.run(second)).toBeUndefined()
  await expect(world.run(cache.get('other', { timeout: 1 }))).rejects.toMatchObject({ code: 'TIMEOUT' })
})

test('a get opens a new holder when the old one has ended', async () => {
  const world = new World(11)
  const { clerk, db } = open(world)
  const cache = db.cached({ lease: 200 })
  await world.run(cache.get('k'))
  // Nothing of this client arrives for a while, though it lives.
  clerk.onSubmit = () => new CoppiceError('lost', { code: 'TIMEOUT', outcome: 'not-applied' })
  await world.pass(1_000)
  clerk.onSubmit = undefined
  expect(await world.run(cache.get('k'))).toBeUndefined()
  await world.run(cache.get('k'))
  const { hits } = cache
  await world.run(cache.get('k'))
  expect(cache.hits).toBe(hits + 1)
})

test.each([10, 40_000])('a get finds a value of %i bytes although its holder ends meanwhile', async (length) => {
  const world = new World(1)
  const { clerk, db } = open(world)
  clerk.delayMs = 0
  await world.run(db.kv.put('k', 'x'.repeat(length)))
  const cache = db.cached({ lease: '1s' })
  await world.run(cache.get('other'))
  const submit = clerk.submit.bind(clerk)
  // Everything is on its way for longer than the holder lives.
  clerk.submit = async (...call) => {
    await new Promise<void>((resolve) => void world.after(3_000, resolve))
    return submit(...call)
  }
  expect((await world.run(cache.get('k')))?.length).toBe(length)
})

test('a cache refuses the view of another connection, which may belong to another group', () => {
  const [one, other] = [open(new World(1)), open(new World(2))]
  expect(() => one.db.cached({ of: other.db.kv })).toThrow('the view belongs to another connection')
})
