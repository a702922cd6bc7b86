// Which reads are put off while nobody leads who could end a key: those that would show it.
import { expect, test } from 'vitest'
import { Db } from '@coppice/vkv/core'
import * as q from '../../../../../packages/vkv/src/core/wire/queries/queries.ts'
import { World } from '../../../support/memory-clerk.ts'

const bytes = (text: string) => new TextEncoder().encode(text)
const QUERIES = {
  get: (key: Uint8Array) => q.encodeGet(key),
  many: (key: Uint8Array) => q.encodeGetMany([bytes('other'), key], [{ lock: bytes('b/ttl'), fence: 7 }]),
  entries: (key: Uint8Array) => q.encodeEntries([key, bytes('other')]),
  range: (prefix: Uint8Array) => q.encodeRange({ table: q.TABLE_KEYS, prefix, limit: 10 }),
  count: (prefix: Uint8Array) => q.encodeCount(q.TABLE_KEYS, { prefix }),
}

async function filled(more = 0) {
  const world = new World(1)
  const db = new Db(world.client(), world.ports)
  const session = await world.run(db.session({ ttl: '10s' }))
  await world.run(
    Promise.all([
      db.kv.put('a/stays', 'v'),
      db.kv.put('b/ttl', 'v', { ttl: '10s' }),
      db.kv.put('c/later', 'v', { ttl: '1h' }),
      db.kv.put('d/session', 'v', { session }),
      ...Array.from({ length: more }, (_, i) => db.kv.put(`z/${i}`, 'v', { ttl: '10s' })),
    ]),
  )
  // Within a frame, as a replica has it.
  return (query: Uint8Array, at = 20_000) =>
    world.driven.machine.readsExpired(Uint8Array.of(9, ...query, 9), 1, 1 + query.length, at)
}

test.each(Object.entries(QUERIES))('readsExpired holds for %s only if a key has expired', async (_, query) => {
  const readsExpired = await filled()
  const keys = ['a/stays', 'b/ttl', 'c/later', 'd/session', 'e/missing']
  expect(keys.filter((key) => readsExpired(query(bytes(key)), 5_000))).toEqual([])
  expect(keys.filter((key) => readsExpired(query(bytes(key))))).toEqual(['b/ttl', 'd/session'])
})

test('readsExpired excludes the end of a range, and treats no bound as all keys', async () => {
  const readsExpired = await filled()
  expect(readsExpired(q.encodeCount(q.TABLE_KEYS, { end: bytes('b/ttl') }))).toBe(false)
  expect(readsExpired(q.encodeCount(q.TABLE_KEYS, {}))).toBe(true)
  expect(readsExpired(q.encodeCount(q.TABLE_LOCKS, {}))).toBe(false)
})

test('with too many expired keys to check, ranges wait and single keys do not', async () => {
  const readsExpired = await filled(1_000)
  expect(readsExpired(QUERIES.range(bytes('a/')))).toBe(true)
  expect(readsExpired(QUERIES.many(bytes('a/stays')))).toBe(false)
})
