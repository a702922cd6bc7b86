// The writes of one connection take effect in the order of the calls, whatever their kind or size.
import { startEmbedded, type EmbeddedCluster, type EmbeddedOptions } from '@coppice/embedded'
import { command, defineMachine, query } from '@coppice/machine'
import { listOf, storedText, text } from '@coppice/mergeable'
import { BULK_OPERATION_BYTES, FRAGMENT_BYTES, MAX_RECORD_BYTES } from '@coppice/protocol'
import type { Kv } from '@coppice/vkv'
import { describe, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'

async function started(options: EmbeddedOptions = { replicas: 1 }): Promise<EmbeddedCluster> {
  const cluster = await startEmbedded(options)
  onTestFinished(() => cluster.close())
  return cluster
}

const TIMEOUT = { timeout: '50s' }

type Write = (kv: Kv, key: string) => Promise<{ readonly version: number }>

const sized =
  (bytes: number): Write =>
  (kv, key) =>
    kv.put(key, '1'.repeat(bytes))

/** Each kind of write. All succeed on a key that is missing or holds a number. */
const WRITES: Record<string, Write> = {
  put: (kv, key) => kv.put(key, '1'),
  putWithTtl: (kv, key) => kv.put(key, '1', { ttl: '1h' }),
  putOnce: (kv, key) => kv.put(key, '1', { idempotencyKey: key }),
  delete: (kv, key) => kv.delete(key),
  putMany: (kv, key) => kv.putMany([{ key, value: '1' }]),
  deleteMany: (kv, key) => kv.deleteMany([key]),
  txn: (kv, key) => kv.txn().put(key, '1').commit(),
  txnUnchanged: (kv, key) => kv.txn().unchanged({ prefix: 'nothing/' }, 1, 0).put(key, '1').commit(),
  increment: (kv, key) => kv.increment(key),
  txnIncrement: (kv, key) => kv.txn().increment(key).commit(),
  expire: (kv, key) => kv.expire(key, '1h'),
  deleteRange: (kv, key) => kv.deleteRange({ start: key, through: key }),
  putAboveBulk: sized(BULK_OPERATION_BYTES + 1),
  putAboveFragment: sized(FRAGMENT_BYTES + 1),
  putAboveRecord: sized(MAX_RECORD_BYTES + 1),
}

async function expectInOrder(writes: readonly Promise<{ readonly version: number }>[], name?: string): Promise<void> {
  const versions = (await Promise.all(writes)).map(({ version }) => version)
  expect(versions, name).toEqual([...versions].sort((a, b) => a - b))
}

test('every kind of write keeps its place between two puts', async () => {
  const { kv } = await (await started()).connect(TIMEOUT)
  for (const [name, write] of Object.entries(WRITES))
    await expectInOrder([kv.put(name, '0'), write(kv, name), kv.put(name, '2')], name)
})

test.each(['increment', 'deleteRange'])('%s keeps its place while it waits for a version switch', async (name) => {
  const { kv } = await (await started()).connect(TIMEOUT)
  await expectInOrder([kv.put('key', '0'), WRITES[name]!(kv, 'key'), kv.put('key', '5')])
  expect(await kv.get('key')).toBe('5')
})

test('no write that a cache blocks is overtaken by a write to another key', async () => {
  const cluster = await started()
  const [db, reader] = [await cluster.connect(TIMEOUT), await cluster.connect(TIMEOUT)]
  const cache = reader.cached({ lease: '60s' })
  for (const [name, write] of Object.entries(WRITES)) {
    await db.kv.put(name, '0')
    await cache.get(name)
    await expectInOrder([write(db.kv, name), db.kv.put('flag', name)], name)
  }
})

test('a burst of puts that a cache blocks keeps its order, and revokes the leases together', async () => {
  const cluster = await started()
  const [db, reader] = [await cluster.connect(TIMEOUT), await cluster.connect(TIMEOUT)]
  // The group switches to the newest version, which can revoke leases in advance.
  await db.kv.increment('switch')
  const keys = Array.from({ length: 500 }, (_, i) => `key${i}`)
  const cache = reader.cached({ lease: '60s' })
  await Promise.all(keys.map((key) => cache.get(key)))
  const puts = keys.map((key) => db.kv.put(key, 'new'))
  await expectInOrder(puts)
  // One key at a time, each put would take three entries: blocked, lease returned, written.
  expect((await puts.at(-1)!).version - (await puts[0]!).version).toBeLessThan(2 * keys.length)
  expect(await Promise.all(keys.map((key) => cache.get(key)))).toEqual(keys.map(() => 'new'))
})

test('a put that its own cache blocks does not wait for the lease to expire', async () => {
  const db = await (await started()).connect(TIMEOUT)
  await db.cached({ lease: '60s' }).get('key')
  await expectInOrder([db.kv.put('key', 'a'), db.kv.put('other', 'b'), db.kv.put('key', 'c')])
})

test('a deleteRange of several entries ends before the next write', async () => {
  const { kv } = await (await started()).connect(TIMEOUT)
  await kv.deleteRange({ prefix: 'switch' })
  await kv.putMany(Array.from({ length: 2_500 }, (_, i) => ({ key: `n/${1_000 + i}`, value: '7' })))
  const [{ deleted }, { value }] = await Promise.all([kv.deleteRange({ prefix: 'n/' }), kv.increment('n/3499')])
  expect([deleted, value]).toEqual([2_500, 1])
})

test('a put that is refused for a mergeable value is not applied after a later delete', async () => {
  const { kv } = await (await started()).connect(TIMEOUT)
  const type = listOf(text())
  const empty = storedText(type, [])
  await kv.merge([{ key: 'key', type: type.name, lca: { version: 0 }, incoming: { value: empty } }])
  const [put] = await Promise.allSettled([kv.put('key', 'plain'), kv.delete('key')])
  expect(put).toMatchObject({ reason: { code: 'CONFLICT' } })
  expect(await kv.has('key')).toBe(false)
})

test.each(['large', 'cached'])(
  'a guarded put of a %s value that began before the release is not fenced',
  async (kind) => {
    const cluster = await started()
    const db = await cluster.connect(TIMEOUT)
    if (kind === 'cached') await (await cluster.connect()).cached({ lease: '60s' }).get('key')
    const lock = await db.lock('lock', { ttl: '1m' })
    const value = 'x'.repeat(kind === 'large' ? 300_000 : 1)
    await Promise.all([lock.kv.put('key', value), lock.release()])
    expect(await db.kv.get('key')).toBe(value)
  },
)

test('mixed writes keep their order through a failover', async () => {
  const cluster = await started({ replicas: 3 })
  const { kv } = await cluster.connect(TIMEOUT)
  const kinds = Object.values(WRITES)
  const writes = Array.from({ length: 4 * kinds.length }, (_, i) => kinds[i % kinds.length]!(kv, `key${i}`))
  await writes[kinds.length]
  await cluster.crash((await cluster.status()).primary)
  await expectInOrder(writes)
})

test('the first commands of a machine keep their order while its clock is set', async () => {
  const journal = defineMachine({
    name: 'journal',
    version: 1,
    initial: () => ({ lines: [] as number[] }),
    commands: { add: command(z.number(), (state: { lines: number[] }, line) => void state.lines.push(line)) },
    queries: { lines: query((state: { lines: number[] }) => state.lines) },
  })
  const db = await (await started({ replicas: 1, machine: journal })).connect(TIMEOUT)
  const calls = db.machine(journal)
  const added = []
  for (let line = 0; line < 50; line++) {
    added.push(calls.add(line))
    await new Promise(setImmediate)
  }
  await Promise.all(added)
  expect(await calls.lines()).toEqual(added.map((_, line) => line))
})

describe('ordered: false', () => {
  const LARGE = 'x'.repeat(4 * MAX_RECORD_BYTES)

  test.each([
    ['onTheLargeWrite', {}, { ordered: false }, {}],
    ['onTheSmallWrite', {}, {}, { ordered: false }],
    ['onTheConnection', { ordered: false }, {}, {}],
  ])('%s lets the small write pass', async (_, connection, first, second) => {
    const { kv } = await (await started()).connect({ ...TIMEOUT, ...connection })
    // All sessions are registered beforehand, so that only the sizes decide.
    await Promise.all([kv.put('large', LARGE, first), kv.put('small', '', second)])
    const [large, small] = await Promise.all([kv.put('large', LARGE, first), kv.put('small', '', second)])
    expect(small.version).toBeLessThan(large.version)
  })

  test('renewals and unordered writes pass a write that waits for a dead cache', async () => {
    const cluster = await started()
    const db = await cluster.connect(TIMEOUT)
    const lock = await db.lock('lock', { ttl: '3s' })
    await (await cluster.connect({ name: 'reader' })).cached({ lease: '5s' }).get('key')
    await cluster.partition(['reader'], cluster.ids)
    const writes = [db.kv.put('key', 'a'), db.kv.put('other', 'b')]
    const passing = await db.kv.put('third', 'c', { ordered: false })
    await expectInOrder(writes)
    expect(passing.version).toBeLessThan((await writes[0]!).version)
    expect(lock.valid).toBe(true)
  })

  test('anything but a boolean is rejected', async () => {
    const { kv } = await (await started()).connect()
    await expect(kv.put('key', '', { ordered: 'no' as never })).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  })
})
