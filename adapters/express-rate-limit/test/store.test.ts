// Our tests of the contract in "Creating Your Own Store" of express-rate-limit's documentation, both directly and
// through the middleware. The library publishes no suite.
import { once } from 'node:events'
import { connect } from '@coppice/vkv'
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import { afterAll, describe, expect, test, vi } from 'vitest'
import { CoppiceStore } from '@coppice/express-rate-limit'

const db = await connect()
afterAll(() => db.close())
let made = 0
function storeOf(windowMs = 60_000) {
  const store = new CoppiceStore(db, { prefix: `rl${++made}:` })
  store.init({ windowMs })
  return store
}

async function serve(limiters, ask) {
  const app = express()
  limiters.forEach((limiter, i) => app.get(`/${i}`, limiter, (_, response) => response.send('served')))
  const server = app.listen(0, '127.0.0.1')
  await once(server, 'listening')
  try {
    return await ask((i) => fetch(`http://127.0.0.1:${server.address().port}/${i}`))
  } finally {
    server.close()
  }
}

describe('express-rate-limit: the contract of stores', () => {
  test('increment counts up within a window that does not move', async () => {
    const store = storeOf()
    const first = await store.increment('ada')
    expect(first.totalHits).toBe(1)
    const second = await store.increment('ada')
    expect(second.totalHits).toBe(2)
    expect(Math.abs(second.resetTime.getTime() - first.resetTime.getTime())).toBeLessThan(30_000)
    expect((await store.increment('grace')).totalHits).toBe(1)
  })

  test('get: undefined before the first hit, then what increment said', async () => {
    const store = storeOf()
    expect(await store.get('ada')).toBeUndefined()
    await store.increment('ada')
    expect(await store.get('ada')).toMatchObject({ totalHits: 1, resetTime: expect.any(Date) })
  })

  test('decrement takes a hit back, and never makes a key', async () => {
    const store = storeOf()
    await store.decrement('ada')
    expect(await store.get('ada')).toBeUndefined()
    await store.increment('ada')
    await store.increment('ada')
    await store.decrement('ada')
    expect((await store.get('ada')).totalHits).toBe(1)
    expect((await store.get('ada')).resetTime).toBeInstanceOf(Date)
  })

  test('concurrent decrements all count, and stop at zero', async () => {
    const store = storeOf()
    const skipped = async () => {
      for (let i = 0; i < 10; i++) await store.increment('ada').then(() => store.decrement('ada'))
    }
    await store.increment('ada')
    await Promise.all(Array.from({ length: 16 }, skipped))
    expect((await store.get('ada')).totalHits).toBe(1)
    await Promise.all([1, 2, 3].map(() => store.decrement('ada')))
    expect((await store.get('ada')).totalHits).toBe(0)
  })

  test('resetKey forgets one client, resetAll every one', async () => {
    const store = storeOf()
    for (const key of ['ada', 'grace', 'joan']) await store.increment(key)
    await store.resetKey('ada')
    expect([await store.get('ada'), (await store.get('joan')).totalHits]).toEqual([undefined, 1])
    await store.resetAll()
    expect([await store.get('grace'), await store.get('joan')]).toEqual([undefined, undefined])
  })

  test('hits are forgotten when the window is over', async () => {
    const store = storeOf(100)
    await store.increment('ada')
    await vi.waitFor(async () => expect(await store.get('ada')).toBeUndefined())
  })
})

describe('@coppice/express-rate-limit', () => {
  test('the middleware of two processes shares one limit', async () => {
    const options = { windowMs: 60_000, limit: 3, standardHeaders: 'draft-8', legacyHeaders: false } as const
    const limiters = [1, 2].map(() => rateLimit({ ...options, store: new CoppiceStore(db, { prefix: 'both:' }) }))
    await serve(limiters, async (ask) => {
      const statuses: number[] = []
      for (const i of [0, 1, 0, 1, 0]) statuses.push((await ask(i)).status)
      expect(statuses).toEqual([200, 200, 200, 429, 429])
      expect((await ask(0)).headers.get('retry-after')).toMatch(/^\d+$/)
    })
  })

  test('shutdown leaves a borrowed connection open', async () => {
    await storeOf().shutdown()
    await db.kv.put('still', 'open')
  })
})
