// The driver, compared with unstorage's Redis driver and its memory driver.
import coppiceDriver from '@coppice/unstorage'
import { connect } from '@coppice/vkv'
import { createStorage } from 'unstorage'
import memoryDriver from 'unstorage/drivers/memory'
import redisDriver from 'unstorage/drivers/redis'
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { AWKWARD_KEYS, expectSameResults, fresh, LARGE_BATCH, REDIS_URL, SEEDS } from '../../harness/differential.ts'

const db = await connect()
afterAll(() => db.close())

const LONG_BASE = 'b'.repeat(1_100)
const KEYS = [
  ...AWKWARD_KEYS,
  '42',
  'dir:a',
  'dir:sub:b',
  `dir:${'z'.repeat(1_100)}`,
  `${LONG_BASE}:a`,
  `${LONG_BASE}2:a`,
]
const VALUES = ['text', '', '\ufeffwith a BOM', 0, 1.5, true, null, undefined, { a: [1, 'ü'] }, [], new Date(0)]
const BYTES = new Uint8Array([0, 255, 128, 10, 200])
const RAW_VALUES = [BYTES, BYTES.subarray(2), Buffer.from('text'), new Uint8Array(), BYTES.buffer, 'text', 'ü', '']
const TWENTY_YEARS = 20 * 365 * 86_400

function storageOn(driver) {
  const storage = createStorage({ driver })
  onTestFinished(() => storage.dispose())
  return storage
}
const ours = (options = {}) => storageOn(coppiceDriver({ url: db, base: fresh(), ...options }))

function operationsOf(ttls: readonly unknown[]) {
  const key = (random) => [random.pick(KEYS)]
  const item = (random) => ({ key: random.pick(KEYS), value: random.pick(VALUES), options: { ttl: random.pick(ttls) } })
  const asBytes = (value) => (value === null || typeof value === 'string' ? value : [...new Uint8Array(value)])
  return {
    setItem: [(random) => [item(random)], (storage, { key, value, options }) => storage.setItem(key, value, options)],
    setItems: [(random) => [[item(random), item(random), item(random)]], (storage, items) => storage.setItems(items)],
    getItem: [key, (storage, name) => storage.getItem(name)],
    getItems: [(random) => [['a', ...random.some(KEYS)]], (storage, names) => storage.getItems(names)],
    hasItem: [key, (storage, name) => storage.hasItem(name)],
    removeItem: [key, (storage, name) => storage.removeItem(name, { removeMeta: true })],
    setItemRaw: [
      (random) => [...key(random), random.pick(RAW_VALUES), { ttl: random.pick(ttls) }],
      (storage, name, value, options) => storage.setItemRaw(`raw:${name}`, value, options),
    ],
    getItemRaw: [key, async (storage, name) => asBytes(await storage.getItemRaw(`raw:${name}`))],
    setMeta: [(random) => [...key(random), random.below(9)], (storage, name, tag) => storage.setMeta(name, { tag })],
    getMeta: [key, async (storage, name) => (await storage.getMeta(name)).tag],
    getKeys: [
      (random) => [random.pick([undefined, 'dir', 'raw', LONG_BASE]), { maxDepth: random.pick([undefined, 0, 1]) }],
      async (storage, base, options) => (await storage.getKeys(base, options)).sort(),
    ],
    clear: [(random) => [random.below(8)], (storage, chance) => (chance === 0 ? storage.clear() : undefined)],
  }
}

describe('differential', () => {
  test.skipIf(!REDIS_URL).each(SEEDS)('the driver agrees with Redis for seed %i', async (seed) => {
    const reference = storageOn(redisDriver({ url: REDIS_URL, base: fresh() }))
    await expectSameResults(
      { ours: ours(), reference },
      operationsOf([undefined, 0, 3_600, '3600', TWENTY_YEARS]),
      seed,
    )
  })

  test.each(SEEDS)('unusual ttls behave as in memory for seed %i', async (seed) => {
    const reference = storageOn(memoryDriver())
    await expectSameResults({ ours: ours(), reference }, operationsOf([3_600.0005, Infinity, NaN, null]), seed)
  })

  test('a negative ttl removes the old value', async () => {
    const storage = ours()
    await storage.setItem('a', 'old')
    await storage.setItem('a', 'new', { ttl: -1 })
    expect(await storage.getItem('a')).toBe(null)
  })

  test('a batch larger than one transaction is written, read and cleared', async () => {
    const storage = ours()
    const items = Array.from({ length: LARGE_BATCH }, (_, i) => ({ key: `k${i}`, value: i }))
    await storage.setItems(items)
    expect(await storage.getItems(items.map(({ key }) => key))).toEqual(items)
    await storage.clear()
    expect(await storage.getKeys()).toEqual([])
  })

  test('a watch reports long keys in full', async () => {
    const storage = ours()
    const [before, after] = ['p', 'q'].map((end) => `${LONG_BASE}${end}`)
    await storage.setItem(before, 1)
    const events = []
    await storage.watch((event, key) => events.push([event, key]))
    await storage.setItem(after, 2)
    await storage.removeItem(before)
    await storage.removeItem(after)
    const wanted = [
      ['update', after],
      ['remove', before],
      ['remove', after],
    ]
    await vi.waitFor(() => expect(events).toEqual(wanted), 30_000)
    await storage.unwatch()
  })

  test('the driver accepts options as Nitro passes them', async () => {
    const storage = ours({ url: undefined, driver: 'coppice/unstorage' })
    expect(await storage.hasItem('a')).toBe(false)
  })
})
