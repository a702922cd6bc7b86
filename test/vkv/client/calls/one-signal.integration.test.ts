// A service gives one AbortSignal to whatever it starts. Each kind of call adds one listener at the
// most, and leaves none.
import { getEventListeners } from 'node:events'
import { startEmbedded, type EmbeddedCluster } from '@coppice/embedded'
import type { Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'

const CALLS = 12

let cluster: EmbeddedCluster
let db: Db

beforeAll(async () => {
  cluster = await startEmbedded()
  db = await cluster.connect()
  await db.lock('busy')
})
afterAll(() => cluster?.close())

type Kind = (signal: AbortSignal, i: number) => Promise<unknown>
const KINDS: Record<string, Kind> = {
  get: (signal, i) => db.kv.get(`k${i}`, { signal }),
  cached: async (signal, i) => {
    const cache = db.cached()
    await cache.get(`k${i}`, { signal })
    await cache.close()
  },
  'lock that waits': (signal) => db.lock('busy', { signal }),
  'leadership that waits': (signal) => db.elect('busy', { signal }),
  session: async (signal) => (await db.session({ signal })).close(),
  watch: (signal, i) => toEnd(db.kv.watch(`jobs/${i}/`, { signal })),
  observe: (signal, i) => toEnd(db.observe(`e${i}`, { signal })),
  connect: async (signal) => (await cluster.connect({ signal })).close(),
  'several clients': async (signal, i) => {
    const other = await cluster.connect()
    await other.kv.get(`k${i}`, { signal })
    await toEnd(other.kv.watch('', { signal }))
    await other.close()
  },
}

async function toEnd(events: AsyncIterable<unknown>): Promise<void> {
  for await (const event of events) void event
}

test.each(Object.entries(KINDS))('%s shares one abort listener and leaves none', async (_name, kind) => {
  const end = new AbortController()
  let most = 0
  const look = setInterval(() => (most = Math.max(most, getEventListeners(end.signal, 'abort').length)), 1)
  const calls = Promise.allSettled(Array.from({ length: CALLS }, (_, i) => kind(end.signal, i)))
  most = Math.max(most, getEventListeners(end.signal, 'abort').length)
  // Calls that wait are ended by the signal, the others are over by themselves.
  await Promise.race([calls, new Promise((resolve) => setTimeout(resolve, 200))])
  end.abort()
  await calls
  clearInterval(look)
  expect(most).toBeLessThanOrEqual(1)
  expect(getEventListeners(end.signal, 'abort')).toEqual([])
})
