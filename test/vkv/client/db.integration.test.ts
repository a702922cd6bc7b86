// A connection that is made without waiting, and one that a library is lent.
import { inspect } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { start } from '../../embedded/support/start.ts'
import { type EmbeddedCluster, startEmbedded } from '@coppice/embedded'
import { open, openOrUse } from '@coppice/vkv'

let cluster: EmbeddedCluster
beforeAll(async () => {
  cluster = await startEmbedded({ listen: true })
})
afterAll(() => cluster.close())

test('the first call after open waits for the connection', async () => {
  const db = open(cluster.url)
  await db.kv.put('a', '1')
  expect(await db.kv.get('a')).toBe('1')
  await db.close()
})

test('open refuses an invalid address at once', () => {
  expect(() => open('http://127.0.0.1:1')).toThrow(expect.objectContaining({ code: 'INVALID_ARGUMENT' }))
})

test('openOrUse closes only what it has opened', async () => {
  const db = open(cluster.url)
  expect(() => openOrUse(db, { prefx: 'a' } as never)).toThrow('prefx')
  const lent = openOrUse(db)
  expect(lent.db).toBe(db)
  await lent.close()
  await db.kv.put('still', 'open')
  await db.close()

  const own = openOrUse(cluster.url)
  await own.db.kv.put('own', 'open')
  await own.close()
  await expect(own.db.kv.get('own')).rejects.toMatchObject({ code: 'CLOSED' })
})

test('`await using` takes the result of openOrUse, and a range', async () => {
  const own = openOrUse(cluster.url)
  {
    await using opened = own
    await using range = opened.db.kv.range({ prefix: 'nothing/' })
    expect(await range.toArray()).toEqual([])
  }
  expect(own.db.state).toBe('closed')
})

test('a client is logged in a short form, without keys or values', async () => {
  const { db } = await start()
  await db.kv.put('secret key', 'secret value')
  const summary = JSON.stringify({ state: 'connected', group: 'main', epoch: db.clerk.configuration!.epoch })
  expect([JSON.stringify(db), JSON.stringify(db.clerk)]).toEqual([summary, summary])
  expect([inspect(db, { depth: null }), inspect(db.clerk)]).toEqual([`Db ${summary}`, `Clerk ${summary}`])
})
