// Values are equal when they mean the same to the view that compares them, not when their text is
// the same.
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { textKv } from '@coppice/vkv/core'
import { differenceOf } from '../../../../packages/vkv/src/client/values/same-value.ts'
import { World } from '../../support/memory-clerk.ts'

const setUp = (): { world: World; kv: ReturnType<typeof textKv> } => {
  const world = new World(1, [])
  return { world, kv: textKv(world.client(), world.ports) }
}

test('the comparison of values agrees with a table of examples', () => {
  const same: [unknown, unknown][] = [
    [
      { a: 1, b: [2, null] },
      { b: [2, null], a: 1 },
    ],
    [-0, 0],
    [{}, {}],
  ]
  const others: [unknown, unknown][] = [
    [{ a: 1 }, { b: 1 }],
    [{ a: 1 }, { a: 1, b: 1 }],
    [
      [1, 2],
      [2, 1],
    ],
    [[], {}],
    [runInNewContext('new Date(1)'), new Date(2)],
    [{}, []],
    [null, {}],
    ['1', 1],
    [JSON.parse('{"__proto__":1}'), { a: 1 }],
  ]
  expect(same.filter(([a, b]) => differenceOf(a, b) !== undefined)).toEqual([])
  expect(others.filter(([a, b]) => differenceOf(a, b) === undefined)).toEqual([])
})

test.each([
  ['{"limit": 10}', { limit: 10 }],
  ['{"b":1,"a":{"d":2,"c":3}}', { a: { c: 3, d: 2 }, b: 1 }],
  ['{"n":-0}', { n: 0 }],
  ['{"a":1}', { a: 1, gone: undefined }],
  ['{"name":"caf\\u00e9"}', { name: 'café' }],
])('JSON values are compared by their meaning in %s', async (stored, expected) => {
  const { world, kv } = setUp()
  const json = kv.json<unknown>()
  await world.run(kv.put('k', stored))
  expect(await world.run(json.condPut('k', expected, 'next'))).toMatchObject({ ok: true, value: 'next' })
  await world.run(kv.put('k', stored))
  expect(await world.run(json.txn().if('k', { value: expected }).put('k', 'next').commit())).toMatchObject({ ok: true })
  expect(await world.run(json.get('k'))).toBe('next')
  expect(await world.run(json.condPut('k', expected, 'no'))).toMatchObject({ ok: false, current: { value: 'next' } })
  // Bytes that were given are those bytes.
  await world.run(kv.put('k', stored))
  const bytes = new TextEncoder().encode(`${stored} `)
  expect(await world.run(json.condPut('k', bytes, 'no'))).toMatchObject({ ok: false })
})

test('a typed value with defaults equals both what was read and what was written', async () => {
  const { world, kv } = setUp()
  const users = kv.typed(z.object({ name: z.string(), role: z.string().default('user') }))
  const old = (): Promise<unknown> => world.run(kv.put('k', '{ "name": "ann" }'))
  await old()
  const read = await world.run(users.get('k'))
  expect(read).toEqual({ name: 'ann', role: 'user' })
  expect(await world.run(users.condPut('k', read, { name: 'bob', role: 'admin' }))).toMatchObject({ ok: true })
  await old()
  const bare = { name: 'ann' } as { name: string; role: string }
  expect(await world.run(users.txn().if('k', { value: bare }).delete('k').commit())).toMatchObject({ ok: true })
  await old()
  const other = { name: 'ann', role: 'admin' }
  expect(await world.run(users.txn().if('k', { value: other }).delete('k').commit())).toMatchObject({ ok: false })
})

test('a transaction branches on the meaning of values, also with valueNot and else', async () => {
  const { world, kv } = setUp()
  const json = kv.json<unknown>()
  await world.run(kv.put('k', '{"a": 1}'))
  // The store alone would take the text for another value, and the wrong branch.
  const differs = json
    .txn()
    .if('k', { valueNot: { a: 1 } })
    .put('log', 'differs')
  expect(await world.run(differs.commit())).toMatchObject({ ok: false, failed: 'k' })
  const branches = json
    .txn()
    .if('k', { value: { a: 1 } })
    .put('log', 'same')
    .else((t) => t.put('log', 'other'))
  expect(await world.run(branches.commit())).toMatchObject({ ok: true, results: [{ key: 'log' }] })
  expect(await world.run(json.get('log'))).toBe('same')
  await world.run(json.put('k', { a: 2 }))
  expect(await world.run(branches.commit())).toMatchObject({ ok: false, failed: 'k', results: [{ key: 'log' }] })
  expect(await world.run(json.get('log'))).toBe('other')
})

test('a transaction is evaluated again if its key changes meanwhile', async () => {
  for (let seed = 0; seed < 20; seed++) {
    const world = new World(seed, [])
    const [one, two] = [textKv(world.client(), world.ports), textKv(world.client(), world.ports)]
    await world.run(one.put('n', '{"n": 0}'))
    // Each adds by comparing; the text is written anew with other spaces, which changes no value.
    const add = async (kv: typeof one, spaces: string): Promise<void> => {
      for (let done = 0; done < 5;) {
        const read = (await kv.json<{ n: number }>().get('n'))!
        const next = new TextEncoder().encode(`{${spaces}"n":${read.n + 1}}`)
        const txn = kv.json<{ n: number }>().txn().if('n', { value: read }).put('n', next)
        if ((await txn.commit()).ok) done++
      }
    }
    await world.run(Promise.all([add(one, ''), add(two, ' ')]))
    expect(await world.run(one.json().get('n'))).toEqual({ n: 10 })
  }
})

test('a condPut under an idempotency key is one operation, however its value was found', async () => {
  const { world, kv } = setUp()
  const json = kv.json<unknown>()
  await world.run(kv.put('k', '{"a": 1}'))
  const once = { idempotencyKey: 'o' }
  const first = await world.run(json.condPut('k', { a: 1 }, { a: 2 }, once))
  expect(first).toMatchObject({ ok: true })
  await world.run(json.put('k', { a: 3 }))
  expect(await world.run(json.condPut('k', { a: 1 }, { a: 2 }, once))).toEqual(first)
  const other = json.condPut('k', { a: 1 }, { a: 4 }, once)
  await expect(world.run(other)).rejects.toMatchObject({ code: 'IDEMPOTENCY_CONFLICT' })
  expect(await world.run(json.get('k'))).toEqual({ a: 3 })
})

test('condPut with a custom codec compares the decoded values', async () => {
  const { world, kv } = setUp()
  const upper = {
    encode: (value: string) => Buffer.from(value.toUpperCase()),
    decode: (b: Uint8Array) => Buffer.from(b).toString().toUpperCase(),
  }
  await world.run(kv.put('k', 'abc'))
  expect(await world.run(kv.with(upper).condPut('k', 'ABC', 'DEF'))).toMatchObject({ ok: true })
})
