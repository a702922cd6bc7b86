// What the machine does from vkv/6 on: numbers that are added to, ttls that are kept, large
// transactions, and conditions on ranges.
import { expect, test } from 'vitest'
import { CoppiceError, Writer } from '@coppice/protocol'
import { DELETE, Db, KvMachine, textKv } from '@coppice/vkv/core'
import { encodeTxn, MAX_UNCHANGED_KEYS, RANGE_UNCHANGED } from '@coppice/vkv/internal'
import { nodeBytes } from '@coppice/runtime'
import { encodeExpire } from '../../../../packages/vkv/src/core/wire/operations/expire.ts'
import { STEP_INCREMENT } from '../../../../packages/vkv/src/core/wire/operations/step-cursor.ts'
import { World } from '../../support/memory-clerk.ts'
import { bytes } from '../../support/machine-help.ts'

function setUp() {
  const world = new World(1, [])
  const clerk = world.client()
  return { world, clerk, kv: textKv(clerk, world.ports) }
}

test('an increment is one operation, and its ttl runs from the first increment', async () => {
  const { world, clerk, kv } = setUp()
  expect(await world.run(kv.increment('hits', 1, { ttl: 1_000 }))).toMatchObject({ value: 1, version: 1, next: 2 })
  expect(clerk.submitted).toBe(1)
  await world.pass(600)
  const { value, ttlMs } = await world.run(kv.increment('hits', 2, { ttl: 1_000 }))
  expect(value).toBe(3)
  expect(ttlMs).toBeLessThanOrEqual(400)
  expect(ttlMs).toBeGreaterThan(0)
  expect(await world.run(kv.json<number>().get('hits'))).toBe(3)
  await world.pass(500)
  expect(await world.run(kv.has('hits'))).toBe(false)
  expect(await world.run(kv.increment('hits', -5))).toEqual({
    value: -5,
    version: expect.any(Number),
    next: expect.any(Number),
  })
  expect(await world.run(kv.increment('hits'))).toMatchObject({ value: -4 })
})

test.each(['', 'abc', '1.5', '01', '-0', '+1', ' 1', '1\n', '9007199254740992', '--1', '-'])(
  'incrementing %j, which is not a safe integer, changes nothing',
  async (value) => {
    const { world, kv } = setUp()
    await world.run(kv.put('a', value))
    const error = { code: 'CONFLICT', outcome: 'not-applied', message: expect.stringContaining('"a"') as string }
    await expect(world.run(kv.increment('a'))).rejects.toMatchObject(error)
    expect(await world.run(kv.getEntry('a'))).toEqual({ key: 'a', value, version: 1 })
  },
)

test('an increment beyond the safe integers changes nothing', async () => {
  const { world, kv } = setUp()
  const most = String(Number.MAX_SAFE_INTEGER)
  await world.run(kv.put('a', most))
  await expect(world.run(kv.increment('a'))).rejects.toMatchObject({ code: 'CONFLICT', outcome: 'not-applied' })
  expect(await world.run(kv.get('a'))).toBe(most)
  expect(await world.run(kv.increment('a', -Number.MAX_SAFE_INTEGER))).toMatchObject({ value: 0 })
  expect(await world.run(kv.increment('a', -Number.MAX_SAFE_INTEGER))).toMatchObject({ value: Number.MIN_SAFE_INTEGER })
  for (const by of [1.5, NaN, 2 ** 53, '1' as never])
    await expect(world.run(kv.increment('a', by))).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
})

test('an increment honours guards, idempotency keys and caches', async () => {
  const { world, kv } = setUp()
  const once = { idempotencyKey: 'payment 7' }
  const first = await world.run(kv.increment('a', 5, once))
  expect(await world.run(kv.increment('a', 5, once))).toEqual(first)
  await expect(world.run(kv.increment('a', 6, once))).rejects.toMatchObject({
    code: 'IDEMPOTENCY_CONFLICT',
    message: expect.stringContaining('that earlier call was applied'),
  })
  const guarded = kv.guarded([{ lock: bytes('l'), fence: 3 }])
  await expect(world.run(guarded.increment('a'))).rejects.toMatchObject({ code: 'FENCED' })
  const cache = new Db(world.client(), world.ports).cached({ lease: '3s' })
  expect(await world.run(cache.get('a'))).toBe('5')
  expect(await world.run(kv.increment('a'))).toMatchObject({ value: 6 })
  expect(await world.run(cache.get('a'))).toBe('6')
})

test('a write that keeps the ttl does not move the expiry', async () => {
  const { world, kv } = setUp()
  const keep = { ttl: 'keep' } as const
  const session = await world.run(new Db(world.client(), world.ports).session({ ttl: 5_000 }))
  const keys = ['put', 'update', 'condPut', 'txn', 'other session']
  for (const key of keys) await world.run(kv.put(key, '1', { ttl: 1_000 }))
  await world.run(kv.put('bound', '1', { session }))
  await world.pass(500)
  await world.run(kv.put('put', '2', keep))
  await world.run(Promise.all([1, 2].map(() => kv.update('update', (n) => String(Number(n) + 1), keep))))
  await world.run(kv.condPut('condPut', '1', '2', keep))
  await world.run(kv.txn().put('txn', '2', keep).put('bound', '2', keep).put('new', '2', keep).commit())
  await world.run(kv.put('other session', '2', { ...keep, session }))
  expect(await world.run(kv.getMany(keys))).toEqual(['2', '3', '2', '2', '2'])
  for (const key of keys) expect((await world.run(kv.getEntry(key)))?.ttlMs).toBeLessThan(510)
  await world.pass(600)
  expect(await world.run(kv.getMany([...keys, 'bound', 'new']))).toEqual([...keys.map(() => undefined), '2', '2'])
  await world.run(session.close())
  expect(await world.run(kv.getMany(['bound', 'new']))).toEqual([undefined, '2'])
  // What deletes has no ttl to keep.
  expect(await world.run(kv.update('new', () => DELETE, keep))).toBeUndefined()
  expect(await world.run(kv.has('new'))).toBe(false)
})

test('a transaction with thousands of steps is applied at one index', async () => {
  const { world, kv } = setUp()
  const entries = Array.from({ length: 10_000 }, (_, i) => ({ key: `k${i}`, value: '' }))
  expect(await world.run(kv.putMany(entries))).toMatchObject({ version: 1 })
  expect(await world.run(kv.count())).toBe(10_000)
  expect(await world.run(kv.deleteMany(entries.map(({ key }) => key)))).toMatchObject({ deleted: 10_000, version: 2 })
})

test('a range counts as unchanged until a key is written or deleted', async () => {
  const { world, kv } = setUp()
  const jobs = kv.prefix('jobs/')
  await world.run(jobs.put('1', 'a'))
  const { version: since } = await world.run(jobs.put('2', 'b'))
  await world.run(kv.put('other', 'x'))
  const count = (at: number) => world.run(kv.txn().unchanged({ prefix: 'jobs/' }, at).put('seen', '2').commit())
  expect(await count(since)).toMatchObject({ ok: true })
  expect(await count(since - 1)).toMatchObject({ ok: false, failed: 'jobs/' })
  const { version } = await world.run(jobs.delete('1'))
  expect(await count(since)).toMatchObject({ ok: false })
  expect(await count(version)).toMatchObject({ ok: true })
  await expect(count(1_000)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
})

test('a failed range condition beside values that the client compares runs the else branch', async () => {
  const { world, kv } = setUp()
  const json = kv.json<object>()
  const { version } = await world.run(json.put('a', { n: 1, m: 2 }))
  const txn = () =>
    json
      .txn()
      .if('a', { value: { m: 2, n: 1 } })
      .unchanged({ prefix: 'r/' }, version)
      .put('done', {})
      .else((t) => t.put('refused', {}))
  expect(await world.run(txn().commit())).toMatchObject({ ok: true })
  await world.run(json.put('r/1', {}))
  expect(await world.run(txn().commit())).toMatchObject({ ok: false, failed: 'r/', results: [{ key: 'refused' }] })
})

test('the range conditions of a transaction share one limit', async () => {
  const { world, clerk, kv } = setUp()
  const half = MAX_UNCHANGED_KEYS / 2
  const puts = Array.from({ length: half }, (_, i) => ({ key: `k${i}`, value: '' }))
  const { version: since } = await world.run(kv.putMany(puts))
  const txn = () => kv.txn().unchanged({}, since).unchanged({ prefix: 'k' }, since).put('seen', '1')
  const most = txn()
  expect(await world.run(txn().commit())).toMatchObject({ ok: true })
  const submitted = clerk.submitted
  const error = { code: 'TOO_LARGE', outcome: 'not-applied' }
  await expect(world.run(most.unchanged({ prefix: 'k1' }, since).commit())).rejects.toMatchObject(error)
  expect(clerk.submitted).toBe(submitted)

  const { machine } = world.driven
  const range = { key: bytes(''), relation: RANGE_UNCHANGED, behindStart: false, end: bytes(''), since } as const
  const problem = (...keys: number[]) => {
    const comparisons = keys.map((each) => ({ ...range, keys: each }))
    const operation = encodeTxn({ guards: [], comparisons, success: [], failure: [] })
    return machine.validateOperation(operation, 0, operation.length)
  }
  expect(problem(half, half)).toBeUndefined()
  expect(problem(half, 0, half + 1)).toBe('txn: ranges of 16385 keys are above the limit of 16384')
  expect(problem(2 ** 32 - 1)).toContain('above the limit')
})

test('a repeated transaction with a range condition has an unknown outcome once its history is gone', async () => {
  const world = new World(1, [], 0)
  const kv = textKv(world.client(), world.ports)
  const { version: since } = await world.run(kv.put('a', '1'))
  const commit = (options?: object) => world.run(kv.txn().unchanged({}, since).put('paid', '1').commit(options))
  const once = { idempotencyKey: 'payment 7' }
  expect(await commit(once)).toMatchObject({ ok: true })
  const message = expect.stringContaining('may already have run under its idempotency key') as string
  await expect(commit(once)).rejects.toMatchObject({ code: 'COMPACTED', outcome: 'unknown', message })
  await expect(commit()).rejects.toMatchObject({ code: 'COMPACTED', outcome: 'not-applied' })
})

test('new operations wait for the group to switch from an older version', async () => {
  const { world, clerk, kv } = setUp()
  const { machine } = world.driven
  const calls = [() => kv.expire('a', '1m'), () => kv.txn().increment('a', 1).commit()]
  let changesAt = 0
  clerk.onSubmit = (operation) => {
    if (world.now > changesAt) machine.use('vkv/13')
    const problem = machine.validateOperation(operation, 0, operation.length)
    if (problem === undefined) return undefined
    expect(machine.needsNewer(operation, 0, operation.length)).toBe(true)
    return new CoppiceError(problem, { code: 'INVALID_ARGUMENT', outcome: 'not-applied', unsupported: true })
  }
  for (const call of calls) {
    machine.use('vkv/12')
    changesAt = world.now + 500
    const submitted = clerk.submitted
    await world.run<unknown>(call())
    expect(clerk.submitted - submitted).toBeGreaterThan(1)
  }
})

test('new operations in a log of an older version change nothing', () => {
  const machine = new KvMachine(nodeBytes)
  machine.use('vkv/12')
  const step = { kind: STEP_INCREMENT, key: bytes('a'), by: 1, ttlMs: 0 } as const
  for (const operation of [
    encodeExpire(bytes('a'), 1_000, []),
    encodeTxn({ guards: [], comparisons: [], success: [step], failure: [] }),
  ]) {
    expect(machine.validateOperation(operation, 0, operation.length)).toContain('this operation needs vkv/13')
    machine.apply(1, 0, operation, 0, operation.length, new Writer(), { change: () => expect.unreachable() })
    expect(machine.keys.count).toBe(0)
  }
})

test('an increment in a transaction is applied with its other steps, or not at all', async () => {
  const { world, kv } = setUp()
  const first = await world.run(kv.txn().put('order', 'paid').increment('sum', 5, { ttl: 1_000 }).get('sum').commit())
  expect(first.results.slice(1)).toEqual([
    { value: 5, version: first.version, next: first.next, ttlMs: 1_000 },
    undefined,
  ])
  const failing = kv.txn().check('order', 0).increment('sum', 7)
  const second = await world.run(failing.else((t) => t.increment('misses').increment('misses', -3)).commit())
  expect(second).toMatchObject({ ok: false, results: [{ value: -2 }, { value: -2 }] })
  expect(await world.run(kv.getMany(['sum', 'misses']))).toEqual(['5', '-2'])
  await world.pass(600)
  await world.run(kv.txn().increment('sum', 1, { ttl: 1_000 }).commit())
  await world.pass(500)
  expect(await world.run(kv.has('sum'))).toBe(false)
})

test.each(['text', String(Number.MAX_SAFE_INTEGER)])(
  'a transaction that increments %j writes nothing',
  async (value) => {
    const { world, kv } = setUp()
    await world.run(kv.put('bad', value))
    const error = { code: 'CONFLICT', outcome: 'not-applied', message: expect.stringContaining('"bad"') as string }
    await expect(world.run(kv.txn().put('a', '1').increment('b').increment('bad').commit())).rejects.toMatchObject(
      error,
    )
    expect(await world.run(kv.getMany(['a', 'b', 'bad']))).toEqual([undefined, undefined, value])
  },
)

test('a transaction with an idempotency key increments once', async () => {
  const { world, kv } = setUp()
  const commit = () => world.run(kv.txn().increment('a', 2).commit({ idempotencyKey: 'once' }))
  expect(await commit()).toEqual(await commit())
  expect(await world.run(kv.get('a'))).toBe('2')
})

test('a transaction cannot both increment a key and put or delete it', () => {
  const { kv } = setUp()
  expect(() => kv.txn().put('a', '1').increment('a')).toThrow('cannot be both incremented and put or deleted')
  expect(() => kv.txn().increment('a').delete('a')).toThrow('cannot be both incremented and put or deleted')
  expect(() => kv.txn().increment('a', 0.5)).toThrow('is not an integer')
})
