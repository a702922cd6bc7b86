// A Keyv reaches only its own entries, also among those that earlier releases stored under ambiguous keys.
import { startEmbedded } from '@coppice/embedded'
import { KeyvCoppice } from '@coppice/keyv'
import { connect } from '@coppice/vkv'
import { Keyv } from 'keyv'
import { Keyv as Keyv6 } from 'keyv-6'
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { fresh } from '../../harness/differential.ts'

const db = await connect()
afterAll(() => db.close())

const KINDS = {
  'Keyv 6 without a namespace': [Keyv6, {}],
  'Keyv 5 without a namespace': [Keyv, { namespace: undefined }],
  'Keyv 6 in a': [Keyv6, { namespace: 'a' }],
  'Keyv 5 in a': [Keyv, { namespace: 'a' }],
  'Keyv 6 in a:b': [Keyv6, { namespace: 'a:b' }],
  'Keyv 5 in a:b': [Keyv, { namespace: 'a:b' }],
  'Keyv 5 in a%3Ab': [Keyv, { namespace: 'a%3Ab' }],
  'Keyv 5 in %': [Keyv, { namespace: '%' }],
  'Keyv 5 in c without a key prefix': [Keyv, { namespace: 'c', useKeyPrefix: false }],
  'Keyv 5 in a:c without a key prefix': [Keyv, { namespace: 'a:c', useKeyPrefix: false }],
} as const
type Kind = keyof typeof KINDS

function open(kind: Kind, prefix: string) {
  const [Version, options] = KINDS[kind]
  return new Version({ store: new KeyvCoppice(db, { prefix }), throwOnErrors: true, ...options })
}

const KEYS = ['k', 'a:k', 'b:k', 'a:b:k', 'c:\0k', 'a%3Ab:k', '%:a:k', '%=new/a:', `${'long'.repeat(300)}:k`]
const all = Object.keys(KINDS) as Kind[]
const pairs = all.flatMap((one) =>
  all.filter((other) => KINDS[other][1].namespace !== KINDS[one][1].namespace).map((other) => [one, other] as const),
)

test.each(pairs)('%s reaches no entry of %s', async (kind, otherKind) => {
  const prefix = fresh()
  const [keyv, other] = [open(kind, prefix), open(otherKind, prefix)]
  // Keyv 5 itself adds no namespace to a key that begins with it, in some of its calls.
  const isPlain = (key) => [keyv, other].every((each) => each instanceof Keyv6 || !key.startsWith(`${each.namespace}:`))
  const keys = KEYS.filter(isPlain)
  const none = keys.map(() => undefined)
  await other.setMany(keys.map((key) => ({ key, value: 'theirs' })))
  expect(await keyv.getMany(keys)).toEqual(none)
  expect(await Promise.all(keys.map((key) => keyv.get(key)))).toEqual(none)
  expect(await keyv.hasMany(keys)).not.toContain(true)
  expect(await Array.fromAsync(keyv.iterator())).toEqual([])
  await keyv.deleteMany(keys)
  await keyv.setMany(keys.map((key) => ({ key, value: 'own' })))
  expect(await keyv.getMany(keys)).toEqual(keys.map(() => 'own'))
  await keyv.clear()
  expect(await keyv.getMany(keys)).toEqual(none)
  expect(await other.getMany(keys)).toEqual(keys.map(() => 'theirs'))
})

test.each(['orders', undefined])('Keyvs 5 on one adapter, the last in %s, list no entry of the other', async (last) => {
  const store = new KeyvCoppice(db, { prefix: fresh() })
  const [first, second] = ['users', last].map((namespace) => new Keyv({ store, namespace }))
  await first.set('orders of ada', 'first')
  await second.set('7', 'second')
  const listing = (keyv) => Array.fromAsync(keyv.iterator()).catch((error) => error.code)
  expect(await listing(first)).toBe('INVALID_ARGUMENT')
  expect(await listing(second)).toEqual(last === undefined ? 'INVALID_ARGUMENT' : [['7', 'second']])
})

describe('an entry under a former key', () => {
  const OLD = JSON.stringify({ value: 'old' })
  const FORMER = [
    ['Keyv 6 without a namespace', 'user:7', 'user:7'],
    ['Keyv 5 without a namespace', 'user:7', 'user:7'],
    ['Keyv 5 in a:b', 'k', 'a:b:k'],
    ['Keyv 5 in a:c without a key prefix', 'k', 'a:c:\0k'],
    ['Keyv 5 in c without a key prefix', 'k', 'k'],
    ['Keyv 5 in c without a key prefix', 'user:7', 'user:7'],
  ] as const

  test.each(FORMER)('%s reads %j until a write moves it', async (kind, key, stored) => {
    const prefix = fresh()
    await db.kv.put(prefix + stored, OLD)
    const keyv = open(kind, prefix)
    expect([await keyv.get(key), await keyv.getMany([key]), await keyv.has(key)]).toEqual(['old', ['old'], true])
    await keyv.set(key, 'new')
    expect([await open(kind, prefix).get(key), await db.kv.has(prefix + stored)]).toEqual(['new', false])
  })

  test.each(FORMER)('%s deletes %j', async (kind, key, stored) => {
    const prefix = fresh()
    await db.kv.put(prefix + stored, OLD)
    expect([await open(kind, prefix).delete(key), await db.kv.count({ prefix })]).toEqual([true, 0])
  })

  test('it is left to the namespace that another process has written to since', async () => {
    const prefix = fresh()
    await db.kv.put(`${prefix}user:7`, OLD)
    const cache = open('Keyv 6 without a namespace', prefix)
    expect(await cache.get('user:7')).toBe('old')
    await db.kv.put(`${prefix}%=exists/user:`, '')
    expect([await cache.get('user:7'), await cache.delete('user:7')]).toEqual([undefined, false])
    expect(await db.kv.has(`${prefix}user:7`)).toBe(true)
  })

  test('a Keyv without a namespace neither lists nor deletes it, but does not read it after a clear', async () => {
    const prefix = fresh()
    await db.kv.put(`${prefix}user:7`, OLD)
    const [one, other] = [1, 2].map(() => open('Keyv 6 without a namespace', prefix))
    expect([await other.get('user:7'), await Array.fromAsync(one.iterator())]).toEqual(['old', []])
    await one.clear()
    expect(await other.get('user:7')).toBe(undefined)
    expect(await new Keyv6({ store: new KeyvCoppice(db, { prefix }), namespace: 'user' }).get('7')).toBe('old')
  })
})

describe('the markers of a namespace', () => {
  const HOUR_MS = 3_600_000

  async function setUp() {
    const cluster = await startEmbedded({ replicas: 1 })
    const own = await cluster.connect()
    vi.useFakeTimers({ toFake: ['Date'] })
    onTestFinished(() => (vi.useRealTimers(), cluster.close()))
    return {
      open: (Version, namespace: string) =>
        new Version({ store: new KeyvCoppice(own), namespace, throwOnErrors: true }),
      keys: () => Array.fromAsync(own.kv.prefix('keyv/').keys()),
      advance: (ms: number) => (vi.setSystemTime(Date.now() + ms), cluster.advance(ms)),
    }
  }

  test('expire after its entries, also if it was cleared', async () => {
    const { open, keys, advance } = await setUp()
    for (const [i, Version] of [Keyv, Keyv6].entries())
      for (const namespace of [`cart-${i}`, `cart:${i}`]) {
        for (const key of ['a', 'b']) await open(Version, namespace).set(key, 1, 60_000)
        const cleared = open(Version, `${namespace}-cleared`)
        await cleared.set('a', 1, 60_000)
        await cleared.clear()
      }
    await advance(HOUR_MS)
    expect(await keys()).toEqual([])
  })

  test('outlive a later entry, a longer one and a permanent one, whichever adapter writes next', async () => {
    const { open, keys, advance } = await setUp()
    const keyv = open(Keyv6, 'a')
    for (let round = 0; round < 8; round++) {
      await keyv.set('later', 1, HOUR_MS)
      await advance(0.9 * HOUR_MS)
      expect(await keys()).toEqual(['%=new/a:', 'a:later'])
    }
    for (const ttlMs of [100 * HOUR_MS, undefined]) {
      await Promise.all([
        keyv.set('short', 1, 1_000),
        keyv.set('long', 1, ttlMs),
        open(Keyv6, 'a').set('short', 1, 1_000),
      ])
      await open(Keyv6, 'a').set('short', 1, 1_000)
      await advance((ttlMs === undefined ? 1_000 : 99) * HOUR_MS)
      expect(await keys()).toEqual(['%=new/a:', 'a:long'])
    }
  })
})

describe.each([undefined, 'a', 'a:b'])('in the namespace %s, calls take effect in their order', (namespace) => {
  const CALLS = {
    set: [(store, key) => store.set(key, 'later'), 'later'],
    delete: [(store, key) => store.delete(key), undefined],
    clear: [(store) => store.clear(), undefined],
  } as const
  const cases = Object.keys(CALLS).flatMap((call) => ['k', 'user:7'].map((key) => [call, key]))

  test.each(cases)('%s of %s does not overtake a write that nothing awaits', async (call, key) => {
    const [start, expected] = CALLS[call]
    const store = new KeyvCoppice(db, { prefix: fresh() })
    store.namespace = namespace
    // The first write searches for former entries, and the second need not.
    for (let round = 0; round < 2; round++) {
      const entries = [key, 'other'].map((key) => ({ key, value: 'earlier' }))
      await Promise.all([store.setMany(entries), start(store, key)])
      expect(await store.get(key)).toBe(expected)
    }
  })
})
