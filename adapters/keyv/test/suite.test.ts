// Keyv's own suite for storage adapters.
import keyvTestSuite, { keyvIteratorTests } from '@keyv/test-suite'
import { connect } from '@coppice/vkv'
import { createCache } from 'cache-manager'
import { createCache as createCache8 } from 'cache-manager-8'
import { Keyv } from 'keyv'
import * as vitest from 'vitest'
import { createKeyv, KeyvCoppice } from '@coppice/keyv'

const { afterAll, describe, expect, test } = vitest
const db = await connect()
afterAll(() => db.close())

describe('@keyv/test-suite', () => {
  keyvTestSuite(vitest, Keyv, () => new KeyvCoppice(db))
  keyvIteratorTests(vitest, Keyv, () => new KeyvCoppice(db))
})

describe('@coppice/keyv', () => {
  test('the store itself expires an entry, so nothing stays behind', async () => {
    const keyv = createKeyv(db, { prefix: 'ttl/', namespace: 'n' })
    await keyv.set('a', 1, 60_000)
    await keyv.set('b', 1)
    expect((await db.kv.getEntry('ttl/n:a'))?.ttlMs).toBeGreaterThan(1)
    expect((await db.kv.getEntry('ttl/n:b'))?.ttlMs).toBeUndefined()
  })

  test('setMany and deleteMany change many keys at one index', async () => {
    const keyv = createKeyv(db, { prefix: 'many/' })
    await keyv.setMany([
      { key: 'a', value: 1 },
      { key: 'b', value: 2, ttl: 60_000 },
    ])
    const [a, b] = await db.kv.getEntries(['many/keyv:a', 'many/keyv:b'])
    expect(a?.version).toBe(b?.version)
    expect(await keyv.hasMany(['a', 'b', 'c'])).toEqual([true, true, false])
    expect(await keyv.deleteMany(['a', 'b'])).toBe(true)
    expect(await Array.fromAsync(db.kv.keys({ prefix: 'many/' }))).toEqual(['many/%=new/keyv:'])
  })

  test('disconnect closes only what the adapter has opened', async () => {
    await createKeyv(db).disconnect()
    await db.kv.put('still', 'open')
    const own = createKeyv(undefined, { throwOnErrors: true })
    await own.set('a', 1)
    await own.disconnect()
    await expect(own.get('a')).rejects.toMatchObject({ code: 'CLOSED' })
  })

  test.each([
    [7, createCache],
    [8, createCache8],
  ])('wrap of cache-manager %i computes a value once for all processes', async (major, create) => {
    const caches = [1, 2].map(() => create({ stores: [createKeyv(db, { prefix: `wrap-${major}/` })], ttl: 60_000 }))
    let computed = 0
    const value = () => Promise.resolve({ computed: ++computed })
    expect(await caches[0].wrap('k', value)).toEqual({ computed: 1 })
    expect(await caches[1].wrap('k', value)).toEqual({ computed: 1 })
  })
})
