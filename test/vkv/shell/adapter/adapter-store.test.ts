// What adapters for other libraries are made of: views below a prefix, whether a key is there and
// until when, several keys at once, and steps that are added in a loop.
import { expect, expectTypeOf, test } from 'vitest'
import { MAX_KEY_BYTES } from '@coppice/protocol'
import { textKv, type Conditional, type TxnStep, type WrittenEntry } from '@coppice/vkv/core'
import { AdapterStore } from '@coppice/vkv/adapter'
import { World } from '../../support/memory-clerk.ts'
import { bytes } from '../../support/machine-help.ts'

function setUp() {
  const world = new World(1, [])
  const clerk = world.client()
  return { world, clerk, kv: textKv(clerk, world.ports) }
}

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = []
  for await (const item of items) found.push(item)
  return found
}

test('a view adds its prefix to every key and hides it, in any order of views', async () => {
  const { world, kv } = setUp()
  const users = kv.prefix('app/').prefix('user/')
  expect(await world.run(users.put('ädä', '{"n":1}'))).toMatchObject({ key: 'ädä', value: '{"n":1}' })
  expect(await world.run(users.put('bob', '{"n":2}'))).toMatchObject({ key: 'bob' })
  await world.run(kv.put('other', 'x'))
  expect(await world.run(all(kv.keys()))).toEqual(['app/user/bob', 'app/user/ädä', 'other'])
  expect(await world.run(all(users.keys()))).toEqual(['bob', 'ädä'])
  expect(await world.run(users.json<{ n: number }>().get('bob'))).toEqual({ n: 2 })
  expect(await world.run(kv.json<{ n: number }>().prefix('app/').get('user/bob'))).toEqual({ n: 2 })
  expect(await world.run(users.bytes.put(bytes('raw'), bytes('1')))).toMatchObject({ key: bytes('raw') })
  expect(await world.run(kv.get('app/user/raw'))).toBe('1')
  expect(await world.run(users.deleteRange({ prefix: '' }))).toMatchObject({ deleted: 3 })
  expect(await world.run(kv.has('other'))).toBe(true)
})

test('has reports whether a key exists, even for the longest key', async () => {
  const { world, kv } = setUp()
  const longest = 'k'.repeat(MAX_KEY_BYTES)
  await world.run(kv.put(longest, ''))
  expect(await world.run(Promise.all([kv.has(longest), kv.has('k')]))).toEqual([true, false])
})

test('entries report the expiry of keys that have one', async () => {
  const { world, kv } = setUp()
  await world.run(kv.put('a', '1', { ttl: '10s' }))
  expect((await world.run(kv.getEntry('a')))?.ttlMs).toBeLessThanOrEqual(10_000)
  await world.run(kv.put('b', '2', { ttl: null }))
  await world.pass(4_000)
  const { ttlMs } = (await world.run(kv.getEntry('a')))!
  expect(ttlMs).toBeGreaterThan(5_000)
  expect(ttlMs).toBeLessThanOrEqual(6_000)
  const b = { key: 'b', value: '2', version: 2 }
  expect(await world.run(kv.getEntry('b'))).toEqual(b)
  expect(await world.run(kv.getEntries(['a', 'x', 'b']))).toEqual([
    expect.objectContaining({ key: 'a', ttlMs: expect.any(Number) as number }),
    undefined,
    b,
  ])
  const [first, second] = await world.run(all(kv.range()))
  expect(first?.ttlMs).toBeGreaterThan(5_000)
  expect(second).toEqual(b)
})

test('putMany and deleteMany change each key once, at one index', async () => {
  const { world, clerk, kv } = setUp()
  const entries = [
    { key: 'a', value: '1' },
    { key: 'b', value: '2', ttl: 500 },
    { key: 'a', value: '3' },
  ]
  expect(await world.run(kv.putMany(entries))).toEqual({ version: 1, next: 2 })
  expect(clerk.submitted).toBe(1)
  expect(await world.run(kv.getMany(['a', 'b']))).toEqual(['3', '2'])
  await world.pass(600)
  expect(await world.run(kv.has('b'))).toBe(false)
  expect(await world.run(kv.deleteMany(new Set(['a', 'b', 'x'])))).toMatchObject({ deleted: 1 })
  await world.run(kv.putMany(entries))
  expect(await world.run(kv.deleteMany(['a', bytes('a')]))).toMatchObject({ deleted: 1 })
  await expect(world.run(kv.deleteMany('abc' as never))).rejects.toThrow('a list of keys is required, not string')
  await expect(world.run(kv.putMany([['a', '1']] as never))).rejects.toThrow(
    'each entry must be { key, value }, not Array',
  )
})

test('putMany and deleteMany of 1,000 keys take one request each', async () => {
  const world = new World(1, [])
  const clerk = world.client()
  const kv = textKv(clerk, world.ports)
  const keys = Array.from({ length: 1_000 }, (_, i) => `k${i}`)
  await world.run(kv.putMany(keys.map((key) => ({ key, value: key }))))
  expect(await world.run(kv.getMany(keys))).toEqual(keys)
  expect(await world.run(kv.deleteMany(keys))).toMatchObject({ deleted: 1_000 })
  expect(clerk.submitted).toBe(2)
})

test('the last write of a key in a transaction counts, and gets see the earlier state', async () => {
  const { world, kv } = setUp()
  await world.run(kv.put('a', '0'))
  const txn = kv.txn().put('a', '1').get('a').delete('b').delete('a').put('b', '2').put('a', '3', { ttl: 100 })
  expect((await world.run(txn.commit())).results).toEqual([
    { key: 'a', existed: true, version: 2 },
    { key: 'a', value: '0', version: 1 },
    { key: 'b', existed: false, version: 2 },
    { key: 'a', existed: true, version: 2 },
    { key: 'b', existed: false, version: 2 },
    { key: 'a', existed: true, version: 2 },
  ])
  expect(await world.run(kv.getMany(['a', 'b']))).toEqual(['3', '2'])
  expect(world.driven.changes.filter(({ index }) => index === 2)).toHaveLength(2)
})

test('a transaction that is built in a loop returns a list of results', async () => {
  const { world, kv } = setUp()
  let txn = kv.txn().dynamic()
  for (const key of ['a', 'b', 'c']) txn = txn.put(key, key)
  txn.get('a')
  const { results } = await world.run(txn.commit())
  expectTypeOf(results).toEqualTypeOf<TxnStep<string, string>[]>()
  expect(results).toHaveLength(4)
  expect(results[0]).toMatchObject({ key: 'a', existed: false })
})

test('`through` includes its key in the range, even the longest key', async () => {
  const { world, kv } = setUp()
  const longest = `b${'\uffff'.repeat(341)}`
  for (const key of ['a', 'b', 'b0', longest, 'c']) await world.run(kv.put(key, ''))
  expect(bytes(longest)).toHaveLength(MAX_KEY_BYTES)
  expect(await world.run(all(kv.keys({ through: 'b' })))).toEqual(['a', 'b'])
  expect(await world.run(all(kv.keys({ start: 'b', through: longest })))).toEqual(['b', 'b0', longest])
  expect(await world.run(all(kv.keys({ through: longest, reverse: true, limit: 1 })))).toEqual([longest])
  expect(await world.run(all(kv.keys({ through: 'c', end: 'b0' })))).toEqual(['a', 'b'])
  expect(await world.run(kv.bytes.count({ through: new Uint8Array(MAX_KEY_BYTES).fill(255) }))).toBe(5)
  expect(await world.run(kv.deleteRange({ through: longest }))).toMatchObject({ deleted: 4 })
})

test('the result type of a put reflects an optional condition', async () => {
  const { world, kv } = setUp()
  const plain = await world.run(kv.put('a', '1', { ttl: null }))
  expectTypeOf(plain).toEqualTypeOf<WrittenEntry<string, string>>()
  expect(plain).toEqual({ key: 'a', value: '1', version: 1, next: 2 })
  const absent = await world.run(kv.put('a', '2', { ifAbsent: true }))
  expectTypeOf(absent).toEqualTypeOf<Conditional<string, string>>()
  expect(absent).toEqual({ ok: false, current: { key: 'a', value: '1', version: 1 } })
  const perhaps: { ifVersion?: number } = { ifVersion: plain.version }
  const either = await world.run(kv.put('a', '3', perhaps))
  expectTypeOf(either).toEqualTypeOf<WrittenEntry<string, string> | Conditional<string, string>>()
  expect(either).toMatchObject({ ok: true, version: 3 })
  expect(await world.run(kv.put('a', '4', { ifAbsent: false }))).toMatchObject({ version: 4 })
  await expect(world.run(kv.put('a', '4', { ifAbsent: true, ifVersion: 3 }))).rejects.toThrow('give only one of them')
})

test('a watch from the `next` of a put delivers the later changes', async () => {
  const { world, kv } = setUp()
  const { next } = await world.run(kv.put('a', '1'))
  await world.run(kv.put('a', '2'))
  const watch = kv.watch('a', { from: next })
  await world.run(watch.ready)
  expect((await world.run(watch.next())).value).toMatchObject({ type: 'put', value: '2' })
  await watch.return()
})

test('an adapter reads a text back under any key, also one that is stored as a hash', async () => {
  const world = new World(1, [])
  const store = new AdapterStore(textKv(world.client(), world.ports), 'p/')
  const keys = ['a', '', '\ud800', '€'.repeat(MAX_KEY_BYTES / 2), 'line\n'.repeat(MAX_KEY_BYTES)]
  for (const key of [...keys, store.key('')]) {
    expect(await world.run(store.getText(key))).toBeUndefined()
    for (const value of ['', '\ufeffé\n😀']) {
      await world.run(store.set(key, value))
      expect(await world.run(store.getText(key))).toBe(value)
    }
  }
})
