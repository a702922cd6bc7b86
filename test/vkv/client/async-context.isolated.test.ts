// Codecs and schemas run in the async context of the call that needs them: a tracer or a tenant found there is that of
// the caller. callback-contexts.isolated.test.ts has the other callbacks.
import { AsyncLocalStorage } from 'node:async_hooks'
import { startEmbedded } from '@coppice/embedded'
import { expect, onTestFinished, test } from 'vitest'
import { Db, type Codec } from '@coppice/vkv/core'
import { World } from '../support/memory-clerk.ts'

const caller = new AsyncLocalStorage<string>()

// With the real clerk, which decodes answers as they arrive, in nobody's context.
test('a codec runs in the async context of its caller', async () => {
  const cluster = await startEmbedded()
  onTestFinished(() => cluster.close())
  const db = await cluster.connect()
  const ran = new Set<string | undefined>()
  const codec: Codec<string> = {
    encode: (value) => {
      ran.add(caller.getStore())
      return Buffer.from(value)
    },
    decode: (bytes) => {
      ran.add(caller.getStore())
      return Buffer.from(bytes).toString()
    },
  }
  const kv = db.kv.with(codec)
  const typed = db.kv.typed({
    parse: (value) => {
      ran.add(caller.getStore())
      return value
    },
  })
  const cache = db.cached({ of: kv, lease: '1m' })
  const other = await cluster.connect()
  await db.kv.put('k', '"v"')
  const watch = kv.watch('k', { from: 1 })
  const calls: Record<string, () => Promise<unknown>> = {
    get: () => kv.get('k'),
    getEntry: () => kv.getEntry('k'),
    getMany: () => kv.getMany(['k', 'k']),
    getEntries: () => kv.getEntries(['k']),
    range: async () => {
      for await (const entry of kv.range()) expect(entry.value).toBe('"v"')
    },
    watch: () => watch.next(),
    put: () => kv.put('k', '"v"'),
    condPut: () => kv.condPut('k', '"v"', '"v"'),
    'condPut, others': () => kv.condPut('k', 'x', 'y'),
    update: () => kv.update('k', (value) => value),
    txn: () => kv.txn().if('k', { value: '"v"' }).get('k').commit(),
    'txn, judged': () => kv.txn().if('k', { valueNot: 'x' }).get('k').commit(),
    'typed get': () => typed.get('k'),
    'typed put': () => typed.put('k', 'v'),
    'cached get, missed': () => cache.get('k'),
    'cached get': () => cache.get('k'),
  }
  for (const [what, call] of Object.entries(calls)) {
    ran.clear()
    await caller.run(what, call)
    // Text stays in a cache as it is.
    expect([what, [...ran]]).toEqual([what, what === 'cached get' ? [] : [what]])
  }
  // A cache elsewhere holds the write up: it is made again when its caller is long gone.
  const elsewhere = other.cached({ lease: '1m' })
  for (const what of ['put', 'typed put', 'condPut', 'update']) {
    await elsewhere.get('k')
    ran.clear()
    await caller.run(what, calls[what]!)
    expect([...ran]).toEqual([what])
  }
  // Each of many updates, though one follows on what the other made.
  ran.clear()
  const names = Array.from({ length: 20 }, (_, i) => `update ${i}`)
  const inOwn = (value: string | undefined): string => {
    ran.add(`f in ${caller.getStore()}`)
    return `${value}+`
  }
  await Promise.all(names.map((name) => caller.run(name, () => kv.update('u', inOwn))))
  expect([...ran].sort()).toEqual([...names, ...names.map((name) => `f in ${name}`)].sort())
})

test('a delayed put writes the object as it was at the call', async () => {
  const world = new World(2)
  const json = new Db(world.client(), world.ports).kv.json<{ n: number }>()
  await world.run(json.put('k', { n: 0 }))
  await world.run(new Db(world.client(), world.ports).cached({ lease: '10s' }).get('k'))
  const value = { n: 1 }
  const put = json.put('k', value)
  value.n = 2
  await world.run(put)
  expect(await world.run(json.get('k'))).toEqual({ n: 1 })
})
