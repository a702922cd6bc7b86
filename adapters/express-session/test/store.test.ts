// Our tests of the contract in "Session Store Implementation" of express-session's README, both directly and through
// the middleware. The library publishes no suite.
import { once } from 'node:events'
import { promisify } from 'node:util'
import { connect } from '@coppice/vkv'
import express from 'express'
import session from 'express-session'
import { afterAll, describe, expect, test, vi } from 'vitest'
import { CoppiceStore } from '@coppice/express-session'

const db = await connect()
afterAll(() => db.close())
let made = 0
function storeOf(options = {}) {
  const prefix = `sess${++made}:`
  const store = new CoppiceStore(db, { prefix, ...options })
  const call = (name: string) => promisify(store[name].bind(store))
  const ttlMs = async (sid: string) => (await db.kv.getEntry(`${prefix}${sid}`))?.ttlMs
  return { store, ttlMs, ...Object.fromEntries(METHODS.map((name) => [name, call(name)])) }
}
const METHODS = ['get', 'set', 'touch', 'destroy', 'all', 'clear', 'length']
const withCookie = (maxAge: number | null, more = {}) => {
  const cookie = new session.Cookie()
  cookie.maxAge = maxAge
  // The setter derives this from a second reading of the clock, which can be a millisecond later.
  cookie.originalMaxAge = maxAge
  return { cookie, ...more }
}

describe('express-session: the contract of stores', () => {
  test('get: what was set, as plain data; nothing when there is none', async () => {
    const { get, set } = storeOf()
    expect(await get('a')).toBe(null)
    await set('a', withCookie(60_000, { user: { name: 'Ada "L."' } }))
    expect(await get('a')).toMatchObject({ user: { name: 'Ada "L."' }, cookie: { originalMaxAge: 60_000 } })
  })

  test('destroy: the session is gone, also a second time', async () => {
    const { get, set, destroy } = storeOf()
    await set('a', withCookie(60_000))
    await destroy('a')
    await destroy('a')
    expect(await get('a')).toBe(null)
  })

  test('all, length and clear', async () => {
    const { set, all, length, clear } = storeOf()
    await set('a', withCookie(60_000, { n: 1 }))
    await set('b', withCookie(60_000, { n: 2 }))
    expect(await length()).toBe(2)
    expect(await all()).toMatchObject({ a: { n: 1 }, b: { n: 2 } })
    await clear()
    expect([await length(), await all()]).toEqual([0, {}])
  })

  test('touch prolongs the session, and writes nothing else of it', async () => {
    const { get, set, touch, ttlMs } = storeOf()
    await set('a', withCookie(1_000_000, { n: 1 }))
    await touch('a', withCookie(9_000_000, { n: 'old' }))
    expect(await ttlMs('a')).toBeGreaterThan(1_000_000)
    expect(await get('a')).toMatchObject({ n: 1, cookie: { originalMaxAge: 1_000_000 } })
  })

  test('touch saves a cookie that the request has changed, and no other data', async () => {
    const { store, get, set, touch } = storeOf()
    await set('a', withCookie(1_000_000, { n: 1 }))
    const loaded = store.createSession({ sessionID: 'a' }, await get('a'))
    await set('a', withCookie(1_000_000, { n: 2 }))
    loaded.cookie.maxAge = 9_000_000
    await touch('a', loaded)
    expect(await get('a')).toMatchObject({ n: 2, cookie: { originalMaxAge: loaded.cookie.originalMaxAge } })
  })

  test('a session that touch has kept beyond its stored date survives an explicit save', async () => {
    const { store, get, set, ttlMs } = storeOf()
    const cookie = { originalMaxAge: 1_000_000, expires: new Date(0).toJSON() }
    const loaded = store.createSession({ sessionID: 'a' }, { cookie, user: 'ada' })
    await set('a', loaded)
    expect(await get('a')).toMatchObject({ user: 'ada' })
    expect(await ttlMs('a')).toBeGreaterThan(500_000)
    expect(await ttlMs('a')).toBeLessThanOrEqual(1_000_002)
    loaded.cookie.expires = new Date(0)
    await set('a', loaded)
    expect(await get('a')).toBe(null)
  })

  test('touch does not bring back what was destroyed', async () => {
    const { get, touch } = storeOf()
    await touch('a', withCookie(60_000))
    expect(await get('a')).toBe(null)
  })

  test('a session ends with its cookie; without maxAge after the ttl', async () => {
    const { get, set, ttlMs } = storeOf({ ttl: 100 })
    await set('short', withCookie(100))
    await set('open', withCookie(null))
    // Whole milliseconds of two clocks.
    expect(await ttlMs('open')).toBeLessThanOrEqual(100_002)
    await vi.waitFor(async () => expect(await get('short')).toBe(null))
    await set('open', withCookie(-1))
    expect(await get('open')).toBe(null)
  })

  test('errors are the first argument of the callback', async () => {
    const closed = await connect()
    await closed.close()
    const store = new CoppiceStore(closed)
    await expect(promisify(store.get.bind(store))('a')).rejects.toMatchObject({ code: 'CLOSED' })
  })
})

describe('@coppice/express-session', () => {
  test('a session continues in another process', async () => {
    const servers = [1, 2].map(() => {
      const app = express()
      const store = new CoppiceStore(db, { prefix: 'app:' })
      app.use(session({ store, secret: 'kept', resave: false, saveUninitialized: false, cookie: { maxAge: 60_000 } }))
      app.get('/', (request, response) => {
        request.session.visits = (request.session.visits ?? 0) + 1
        response.json(request.session.visits)
      })
      return app.listen(0, '127.0.0.1')
    })
    await Promise.all(servers.map((server) => server.listening || once(server, 'listening')))
    const ask = (i: number, cookie = '') =>
      fetch(`http://127.0.0.1:${servers[i].address().port}/`, { headers: { cookie } })
    const first = await ask(0)
    expect(await first.json()).toBe(1)
    const [cookie] = first.headers.get('set-cookie').split(';')
    expect(await (await ask(1, cookie)).json()).toBe(2)
    expect(await (await ask(0, cookie)).json()).toBe(3)
    for (const server of servers) server.close()
  })
})
