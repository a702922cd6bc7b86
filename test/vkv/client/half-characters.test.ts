// Text with half a surrogate pair has no bytes of its own: an encoder would make one name of two.
import { expect, test } from 'vitest'
import { Db } from '@coppice/vkv/core'
import { World } from '../support/memory-clerk.ts'

const HALF = 'a\ud800'
const LONG = `${'b'.repeat(300)}\udc00`

test('a lone surrogate is refused wherever text is encoded', async () => {
  const world = new World(1)
  const db = new Db(world.client(), world.ports)
  const { kv } = db
  const first = <T>(list: AsyncIterable<T>): Promise<unknown> => list[Symbol.asyncIterator]().next()
  const calls: Record<string, () => unknown> = {
    put: () => kv.put(HALF, 'v'),
    'put, long': () => kv.put(LONG, 'v'),
    'a value': () => kv.put('k', HALF),
    'a long value': () => kv.put('k', LONG),
    'a value with a condition': () => kv.put('k', HALF, { ifVersion: 0 }),
    'an expected value': () => kv.condPut('k', HALF, 'v'),
    'an updated value': () => kv.update('k', () => HALF),
    'a value of a transaction': () => kv.txn().put('k', HALF).commit(),
    'a condition': () => kv.txn().if('k', { value: HALF }).put('k', 'v').commit(),
    get: () => kv.get(HALF),
    getMany: () => kv.getMany(['k', HALF]),
    delete: () => kv.delete(HALF),
    range: () => first(kv.range({ prefix: HALF })),
    'range, start': () => first(kv.range({ start: HALF })),
    count: () => kv.count({ prefix: HALF }),
    watch: () => kv.watch(HALF),
    'a prefix': () => kv.typed({ parse: (value) => value }, { prefix: HALF }),
    idempotencyKey: () => kv.put('k', 'v', { idempotencyKey: HALF }),
    lock: () => db.lock(HALF),
    locks: () => first(db.locks({ prefix: HALF })),
    elect: () => db.elect(HALF),
    'what a leader says': () => db.elect('l', { value: HALF }),
    leader: () => db.leader(HALF),
    session: () => db.session({ name: HALF }),
    'a cached get': () => db.cached().get(HALF),
    'a cached put': () => db.cached().put(HALF, 'v'),
    'an account': () => db.bank().open(HALF, 1),
  }
  const taken: string[] = []
  for (const [what, call] of Object.entries(calls)) {
    const error: unknown = await world.run(Promise.resolve().then(call)).then(
      () => undefined,
      (reason: unknown) => reason,
    )
    if (!/contains an unpaired surrogate \(\\ud[8c]00 at \d+\)/.test(String(error)))
      taken.push(`${what}: ${String(error)}`)
  }
  expect(taken).toEqual([])
  expect(world.driven.machine.counts).toMatchObject({ keys: 0, locks: 0, sessions: 0 })
})

test('whole characters, and lone surrogates in JSON, keep their value', async () => {
  const world = new World(2)
  const { kv } = new Db(world.client(), world.ports)
  await world.run(kv.put('\u{1f600}', `\u{1f600}${LONG.slice(0, -1)}`))
  expect(await world.run(kv.get('\u{1f600}'))).toBe(`\u{1f600}${LONG.slice(0, -1)}`)
  await world.run(kv.json<string>().put('j', HALF))
  expect(await world.run(kv.json<string>().get('j'))).toBe(HALF)
})
