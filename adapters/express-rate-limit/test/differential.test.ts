// The store behind the middleware of express-rate-limit 7 and 8, compared with the library's MemoryStore.
import { once } from 'node:events'
import { connect } from '@coppice/vkv'
import express from 'express'
import { afterAll, describe, onTestFinished, test, vi } from 'vitest'
import { AWKWARD_KEYS, expectSameResults, fresh, HOUR_MS, inHours, SEEDS } from '../../harness/differential.ts'
import { projectWith } from '../../harness/versions.ts'

const db = await connect()
afterAll(() => db.close())

const KEYS = [...AWKWARD_KEYS, '', 42, 7n, undefined, null, 'half \ud83d', 'half \ud83e']
const VERSIONS = {}
for (const [major, installed] of Object.entries({ 7: 'express-rate-limit-7', 8: 'express-rate-limit' })) {
  const { load } = await projectWith({ 'express-rate-limit': installed })
  VERSIONS[major] = { ...(await load('express-rate-limit')), ...(await load('coppice/express-rate-limit')) }
}

/** Serves an application whose limiter counts `GET /I` under `KEYS[I]`. */
async function serve(rateLimit, store, windowMs: number) {
  const keyGenerator = (request) => KEYS[Number(request.path.slice(1))]
  const app = express().use(rateLimit({ store, windowMs, limit: 2, keyGenerator, validate: false }))
  const server = app.use((_request, response) => response.end()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(async () => {
    server.close().closeAllConnections()
    await store.shutdown()
  })
  return { store, url: `http://127.0.0.1:${server.address().port}` }
}

const key = (random) => [random.pick(KEYS)]
// MemoryStore creates an entry without hits when an unknown key is decremented; its window is not compared.
const shown = (info) => (info?.totalHits ? [info.totalHits, inHours(info.resetTime - Date.now())] : undefined)
const OPERATIONS = {
  request: [
    (random) => [random.below(KEYS.length)],
    async ({ url }, i) => {
      const response = await fetch(`${url}/${i}`)
      await response.text()
      return [response.status, response.headers.get('x-ratelimit-remaining')]
    },
  ],
  increment: [key, async ({ store }, name) => shown(await store.increment(name))],
  decrement: [key, ({ store }, name) => store.decrement(name)],
  get: [key, async ({ store }, name) => shown(await store.get(name))],
  resetKey: [key, ({ store }, name) => store.resetKey(name)],
  resetAll: [(random) => [random.below(20)], ({ store }, chance) => (chance === 0 ? store.resetAll() : undefined)],
}

describe.each(Object.keys(VERSIONS))('differential', (major) => {
  const { rateLimit, MemoryStore, CoppiceStore } = VERSIONS[major]

  test.each(SEEDS)(`with version ${major}, the store agrees with MemoryStore for seed %i`, async (seed) => {
    const windowMs = [HOUR_MS, 500 * HOUR_MS + 0.5][seed % 2]
    const ours = await serve(rateLimit, new CoppiceStore(db, { prefix: fresh() }), windowMs)
    await expectSameResults({ ours, reference: await serve(rateLimit, new MemoryStore(), windowMs) }, OPERATIONS, seed)
  })

  test.each([0, -1, Infinity, 1e13])(
    `with version ${major} and a window of %d, the store counts like MemoryStore`,
    async (windowMs) => {
      const subjects = { ours: new CoppiceStore(db, { prefix: fresh() }), reference: new MemoryStore() }
      // MemoryStore's cleanup timer overflows for long windows, and would then drop its counts every millisecond.
      vi.spyOn(globalThis, 'setInterval').mockReturnValueOnce({})
      for (const store of Object.values(subjects)) store.init({ windowMs })
      vi.restoreAllMocks()
      const increment = [() => [], async (store) => (await store.increment('a')).totalHits]
      await expectSameResults(subjects, { increment }, 1, 5)
    },
  )
})
