// The store, compared with connect-redis and with express-session's MemoryStore.
import { CoppiceStore } from '@coppice/express-session'
import { connect } from '@coppice/vkv'
import { RedisStore } from 'connect-redis'
import session from 'express-session'
import { createClient } from 'redis'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import {
  AWKWARD_KEYS,
  expectSameResults,
  fresh,
  HOUR_MS,
  inHours,
  REDIS_URL,
  SEEDS,
  YEAR_MS,
} from '../../harness/differential.ts'

const db = await connect()
afterAll(() => db.close())

const IDS = [...AWKWARD_KEYS, '', 42]
const COOKIES = [
  {},
  { expires: false },
  { expires: null },
  { maxAge: HOUR_MS },
  { maxAge: HOUR_MS + 0.5 },
  { maxAge: 20 * YEAR_MS },
  { maxAge: -HOUR_MS },
  { expires: new Date(0) },
]
const DATA = [{}, { user: 'ada' }, { at: new Date(0), n: NaN, gone: undefined, list: [undefined], half: '\ud83d' }]

const call = (store, method: string, ...args) =>
  new Promise((resolve, reject) => store[method](...args, (error, value) => (error ? reject(error) : resolve(value))))

/** `shown` picks the part of a session that both stores must agree on. */
function operationsOf(cookies, shown) {
  const id = (random) => [random.pick(IDS)]
  const withSession = (random) => [
    ...id(random),
    { ...random.pick(DATA), cookie: new session.Cookie(random.pick(cookies)) },
  ]
  return {
    set: [withSession, async (store, sid, data) => void (await call(store, 'set', sid, data))],
    touch: [withSession, async (store, sid, data) => void (await call(store, 'touch', sid, data))],
    get: [id, (store, sid) => call(store, 'get', sid).then((found) => (found ? shown(found) : null))],
    destroy: [id, async (store, sid) => void (await call(store, 'destroy', sid))],
    length: [() => [], (store) => call(store, 'length')],
    clear: [(random) => [random.below(10)], async (store, chance) => void (chance || (await call(store, 'clear')))],
  }
}

describe('differential', () => {
  test.skipIf(!REDIS_URL).each(SEEDS)('the store agrees with connect-redis for seed %i', async (seed) => {
    const client = await createClient({ url: REDIS_URL }).connect()
    onTestFinished(() => client.close())
    const prefix = fresh()
    const subjects = { ours: new CoppiceStore(db, { prefix }), reference: new RedisStore({ client, prefix }) }
    const operations = operationsOf(COOKIES, (found) => found)
    const remaining = async (store) =>
      store === subjects.ours ? ((await db.kv.getEntry(`${prefix}a`))?.ttlMs ?? -2) : client.pTTL(`${prefix}a`)
    const ttl = [() => [], async (store) => inHours(Math.min(await remaining(store), 9 * YEAR_MS))]
    await expectSameResults(subjects, { ...operations, ttl }, seed)
  })

  test.each(SEEDS)('the store agrees with MemoryStore for seed %i', async (seed) => {
    const subjects = { ours: new CoppiceStore(db, { prefix: fresh() }), reference: new session.MemoryStore() }
    const all = [() => [], async (store) => new Map(Object.entries(await call(store, 'all')))]
    // On touch, MemoryStore rewrites the stored cookie, while connect-redis leaves it as it was.
    const { touch: _touch, ...operations } = operationsOf([...COOKIES, { maxAge: Infinity }], (found) => found)
    await expectSameResults(subjects, { ...operations, all }, seed)
  })

  test.each([0, Infinity, 20 * 365 * 86_400])('a ttl option of %d keeps sessions', async (ttl) => {
    const store = new CoppiceStore(db, { prefix: fresh(), ttl })
    await call(store, 'set', 'a', { user: 'ada' })
    expect(await call(store, 'get', 'a')).toEqual({ user: 'ada' })
  })
})
