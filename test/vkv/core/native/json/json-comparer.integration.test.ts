// A conditional write on plain JSON is one request, whatever the spelling of the stored value, and keeps its place.
import { DELETE } from '@coppice/vkv/core'
import { startEmbedded } from '@coppice/embedded'
import type { Db, Kv, Options } from '@coppice/vkv'
import { MAX_PARSED_BYTES } from '@coppice/vkv/internal'
import { expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'

async function setUp() {
  const cluster = await startEmbedded({ replicas: 1 })
  onTestFinished(() => cluster.close())
  const db = await cluster.connect({ timeout: '50s' })
  return { db, json: db.kv.json<object>() }
}

type Result = { readonly ok?: boolean; readonly version?: number }
/** Deletes the key, if and only if it has this value. */
type Step = (json: Kv<string, object>, key: string, value: object, options?: Options) => Promise<Result>

const not = (result: Result): Result => ({ ...result, ok: !result.ok })
const ifValue = (json: Kv<string, object>, key: string, value: object) => json.txn().if(key, { value }).delete(key)
const UNKEYED: [string, Step][] = [
  ['condPut', (json, key, value, options) => json.condPut(key, value, DELETE, options)],
  ['value', (json, key, value, options) => ifValue(json, key, value).put('last', {}).commit(options)],
  [
    'value with else',
    (json, key, value, options) =>
      ifValue(json, key, value)
        .else((t) => t.put('last', {}))
        .commit(options),
  ],
  [
    'valueNot',
    (json, key, valueNot, options) =>
      json
        .txn()
        .if(key, { valueNot })
        .put('last', {})
        .else((t) => t.delete(key))
        .commit(options)
        .then(not),
  ],
]
const KEYED = UNKEYED.map(([name, step]): [string, Step] => [
  `keyed ${name}`,
  (json, key, value, options) => step(json, key, value, { ...options, idempotencyKey: crypto.randomUUID() } as Options),
])
const STEPS = [...UNKEYED, ...KEYED]

/** For each key, writes a foreign spelling, tries a wrong and the right value, and overwrites the key. */
async function expectBurstInOrder(db: Db, step: Step, keys: number, padding = ''): Promise<void> {
  const json = db.kv.json<object>()
  const chains = Array.from({ length: keys }, (_, i) => [
    db.kv.put(`k/${i}`, `{ "b": [1.0], "a": "\\u0078" }${padding}`),
    step(json, `k/${i}`, { a: 'y', b: [1] }),
    step(json, `k/${i}`, { a: 'x', b: [1] }),
    db.kv.put(`k/${i}`, 'last'),
  ])
  const results: Result[] = await Promise.all(chains.flat())
  expect(results.map(({ ok }) => ok)).toEqual(chains.flatMap(() => [undefined, false, true, undefined]))
  const versions = results.flatMap(({ version }) => version ?? [])
  expect(versions).toEqual(versions.toSorted((a, b) => a - b))
}

function countRequests({ clerk }: Db): () => number {
  const spies = [vi.spyOn(clerk, 'submit'), vi.spyOn(clerk, 'read'), vi.spyOn(clerk, 'readAnswer')]
  return () => spies.reduce((sum, spy) => sum + spy.mock.calls.length, 0)
}

test.each(STEPS)('each %s of a burst keeps its place with one request, from the first use on', async (_, step) => {
  const { db } = await setUp()
  await expectBurstInOrder(db, step, 150)
  const requests = countRequests(db)
  await expectBurstInOrder(db, step, 150)
  // Plain puts take another path.
  expect(requests()).toBe(2 * 150)
})

test.each(STEPS)('a %s on a value that is too large for the store to compare keeps its place', async (_, step) => {
  const { db, json } = await setUp()
  await step(json, 'first', {})
  await expectBurstInOrder(db, step, 2, ' '.repeat(MAX_PARSED_BYTES))
})

test('equal bytes need one request, however large the value', async () => {
  const { db, json } = await setUp()
  const value = { text: 'x'.repeat(4 * MAX_PARSED_BYTES) }
  await json.condPut('first', {}, {})
  for (const [, step] of STEPS) {
    await json.put('k', value)
    const requests = countRequests(db)
    const before = requests()
    expect([(await step(json, 'k', value)).ok, requests() - before]).toEqual([true, 1])
  }
})

test('a transaction compares JSON, bytes and versions side by side, and a schema still applies its defaults', async () => {
  const { db, json } = await setUp()
  const typed = db.kv.typed<object>(z.object({ a: z.number(), b: z.number().default(0) }), { exact: true })
  const { version } = await db.kv.put('k', '{ "a": 1 }')
  const txn = () =>
    json
      .txn()
      .check('k', version)
      .if('k', { value: { a: 1 } })
  const others = [
    txn(),
    txn().in(db.kv).if('k', { value: '{"a":1}' }),
    txn()
      .in(typed)
      .if('k', { value: { a: 1, b: 0 } }),
  ]
  expect(await Promise.all(others.map((each) => each.commit()))).toMatchObject([
    { ok: true },
    { ok: false },
    { ok: true },
  ])
})

test('calls that give up behind the first condition are not applied, and the others keep their order', async () => {
  const { db, json } = await setUp()
  const controller = new AbortController()
  const { signal } = controller
  const next = new TextEncoder().encode('{"n":2}')
  const calls = Promise.allSettled([
    json.put('k', { n: 0 }),
    json.condPut('k', { n: 0 }, { n: 1 }),
    json.condPut('k', { n: 1 }, { n: 8 }, { signal }),
    json.put('k', { n: 9 }, { signal }),
    json.condPut('k', { n: 1 }, next),
  ])
  controller.abort()
  next.fill(0)
  const aborted = { reason: { code: 'ABORTED', outcome: 'not-applied' } }
  expect(await calls).toMatchObject([{}, { value: { ok: true } }, aborted, aborted, { value: { ok: true } }])
  expect(await db.kv.get('k')).toBe('{"n":2}')
})

test('closing fails the writes that wait behind the first condition', async () => {
  const { db, json } = await setUp()
  const calls = Promise.allSettled([json.condPut('k', {}, {}), json.put('k', {}), json.condPut('k', {}, {})])
  await db.close()
  expect(await calls).toMatchObject(Array(3).fill({ reason: { code: 'CLOSED' } }))
})
