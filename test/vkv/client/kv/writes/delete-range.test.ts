// Ranges of keys are deleted portion by portion: what was there at the beginning goes, and nothing
// else.
import { expect, test } from 'vitest'
import { CHANGE_DELETE, Db, encodePut, KvMachine, STREAM_KEYS, textKv } from '@coppice/vkv/core'
import { nodeBytes } from '@coppice/runtime'
import { World } from '../../../support/memory-clerk.ts'
import { bytes } from '../../../support/machine-help.ts'

function setUp() {
  const world = new World(1, [])
  const clerk = world.client()
  return { world, clerk, kv: textKv(clerk, world.ports) }
}

const keysOf = async ({ world, kv }: ReturnType<typeof setUp>) => {
  const found: string[] = []
  const all = async () => {
    for await (const key of kv.keys()) found.push(key)
  }
  await world.run(all())
  return found
}

test('deleteRange removes many keys in portions, and leaves the others', async () => {
  const all = setUp()
  const { world, clerk, kv } = all
  await world.run(Promise.all(['a', 'p', 'q', 'z'].map((key) => kv.put(key, '1'))))
  for (let i = 0; i < 2_500; i++) world.driven.apply(putOf(`p/${i}`))
  const before = clerk.submitted
  const result = await world.run(kv.deleteRange({ prefix: 'p/' }))
  expect(result).toEqual({ deleted: 2_500, first: 2_505, version: 2_507 })
  expect(clerk.submitted - before).toBe(3)
  expect(await keysOf(all)).toEqual(['a', 'p', 'q', 'z'])
  const reported = world.driven.changes.filter(({ stream, kind }) => stream === STREAM_KEYS && kind === CHANGE_DELETE)
  expect(new Set(reported.map(({ topic }) => topic)).size).toBe(2_500)
})

test('a key that is written during a range deletion is kept', async () => {
  const all = setUp()
  const { world, clerk, kv } = all
  for (let i = 0; i < 1_500; i++) world.driven.apply(putOf(`k${i}`))
  let portions = 0
  clerk.onSubmit = () => {
    if (++portions === 2) world.driven.apply(putOf('k999'))
    return undefined
  }
  expect(await world.run(kv.deleteRange({ start: 'k' }))).toMatchObject({ deleted: 1_499 })
  expect(await keysOf(all)).toEqual(['k999'])
})

test('deleteRange needs a bound, and an empty prefix means all keys', async () => {
  const { world, kv } = setUp()
  await world.run(kv.put('a', '1'))
  await expect(world.run(kv.deleteRange({}))).rejects.toThrow('give prefix, start, after, end or through')
  await expect(world.run(kv.deleteRange({ prefx: 'a' } as never))).rejects.toThrow('unknown option "prefx"')
  expect(await world.run(kv.deleteRange({ prefix: '' }))).toMatchObject({ deleted: 1 })
  expect(await world.run(kv.deleteRange({ prefix: '' }))).toMatchObject({ deleted: 0 })
})

test('deleteRange under a lost lock deletes nothing', async () => {
  const { world, kv } = setUp()
  await world.run(kv.put('a', '1'))
  const guarded = kv.guarded([{ lock: bytes('l'), fence: 3 }])
  await expect(world.run(guarded.deleteRange({ prefix: 'a' }))).rejects.toMatchObject({ code: 'FENCED' })
  expect(await world.run(kv.get('a'))).toBe('1')
})

test('deleteRange waits until a cache releases its key', async () => {
  const { world, kv } = setUp()
  await world.run(kv.put('a', '1'))
  const reader = new Db(world.client(), world.ports)
  const cache = reader.cached({ lease: '3s' })
  expect(await world.run(cache.get('a'))).toBe('1')
  expect(await world.run(kv.deleteRange({ prefix: 'a' }))).toMatchObject({ deleted: 1 })
  expect(await world.run(cache.get('a'))).toBeUndefined()
})

test('each added custom type exists in all versions', () => {
  const own = { name: 'mine', merge: () => ({}) }
  const { versions } = new KvMachine(nodeBytes, [own as never])
  expect(versions.map((name) => name.replace(/ [0-9a-f]{8}$/, ''))).toEqual([
    'vkv/3',
    'vkv/4',
    'vkv/4 own/1',
    'vkv/5',
    'vkv/5 own/1',
    'vkv/6',
    'vkv/6 own/1',
    'vkv/7',
    'vkv/7 own/1',
    'vkv/8',
    'vkv/8 own/1',
    'vkv/9',
    'vkv/9 own/1',
    'vkv/10',
    'vkv/10 own/1',
    'vkv/11',
    'vkv/11 own/1',
    'vkv/12',
    'vkv/12 own/1',
    'vkv/13',
    'vkv/13 own/1',
    'vkv/14',
    'vkv/14 own/1',
  ])
})

function putOf(key: string) {
  return encodePut(bytes(key), bytes('v'))
}
