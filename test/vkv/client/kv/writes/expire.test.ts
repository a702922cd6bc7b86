// `expire` changes a key's ttl and nothing else.
import { Db } from '@coppice/vkv/core'
import { expect, test } from 'vitest'
import { World } from '../../../support/memory-clerk.ts'

function setUp() {
  const world = new World(1, [])
  world.driven.machine.use('vkv/13')
  const clerk = world.client()
  const sizes: number[] = []
  clerk.onSubmit = (operation) => void sizes.push(operation.length)
  const db = new Db(clerk, world.ports)
  return { world, sizes, db, kv: db.kv }
}

test('expire is one request that carries no value', async () => {
  const { world, sizes, kv } = setUp()
  await world.run(kv.put('a', 'x'.repeat(100_000)))
  await world.run(kv.expire('a', '1m'))
  expect(sizes.slice(1)).toEqual([13])
})

test('expire sets, extends, shortens and removes a ttl', async () => {
  const { world, kv } = setUp()
  await world.run(kv.putMany(['set', 'short'].map((key) => ({ key, value: key }))))
  await world.run(kv.putMany(['long', 'none'].map((key) => ({ key, value: key, ttl: '2s' }))))
  const done = await world.run(kv.expire('set', '1h'))
  expect(await world.run(kv.getEntry('set'))).toMatchObject({ value: 'set', version: done.version })
  await world.run(Promise.all([kv.expire('set', '3s'), kv.expire('long', '1m'), kv.expire('none', null)]))
  await world.run(kv.expire('short', '1s'))
  await world.pass(5_000)
  const entries = await world.run(kv.getEntries(['set', 'short', 'long', 'none']))
  expect(entries.map((entry) => entry?.value)).toEqual([undefined, undefined, 'long', 'none'])
  expect(entries.map((entry) => entry?.ttlMs)).toEqual([undefined, undefined, expect.any(Number), undefined])
})

test('expire leaves a missing key missing', async () => {
  const { world, kv } = setUp()
  expect(await world.run(kv.expire('a', '1s'))).toMatchObject({ existed: false })
  expect(await world.run(kv.has('a'))).toBe(false)
})

test('expire leaves a key bound to its session', async () => {
  const { world, db, kv } = setUp()
  const session = await world.run(db.session({ ttl: '1m' }))
  await world.run(kv.put('a', '1', { session }))
  expect(await world.run(kv.expire('a', '1h'))).toMatchObject({ existed: true })
  await world.run(session.close())
  expect(await world.run(kv.has('a'))).toBe(false)
})

test('expire is fenced, and refuses a mergeable key', async () => {
  const { world, db, kv } = setUp()
  await world.run(kv.put('a', '1'))
  const lock = await world.run(db.lock('l'))
  await world.run(lock.release())
  await expect(world.run(lock.kv.expire('a', '1s'))).rejects.toMatchObject({ code: 'FENCED' })
  await world.run(kv.merge([{ key: 'n', type: 'counter', lca: { version: 0 }, incoming: { value: '1' } }]))
  await expect(world.run(kv.expire('n', '1s'))).rejects.toMatchObject({ code: 'CONFLICT' })
})

test('a cache does not serve a key past the ttl that expire has given it', async () => {
  const { world, db, kv } = setUp()
  await world.run(kv.put('a', '1'))
  const cache = db.cached({ lease: '10s' })
  expect(await world.run(cache.get('a'))).toBe('1')
  await world.run(kv.expire('a', 100))
  await world.pass(200)
  expect(await world.run(cache.get('a'))).toBeUndefined()
})
