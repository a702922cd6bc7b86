// Directed scenarios about the client cache (PROTOCOL 9). An answer from the cache must equal what a read would return.
import { type Cache, Db } from '@coppice/vkv/core'
import { check } from '@coppice/sim/internal/kit'
import type { Scenario } from '../kit/scenario.ts'
import { type Script, type Scripted, scripted } from '../kit/script.ts'

const KEY = 'q'
const LEASE_MS = 500

export const CACHE_SCENARIOS: readonly Scenario[] = [
  // One client has cached a key, and another one writes it.
  scripted('cached-key-is-written', async (s) => {
    const { cache } = await cached(s)
    for (let i = 0; i < 3; i++) {
      await write(s, s.client(`writer${i}`))
      await read(s, cache, 1_000)
      await read(s, cache, 1_000)
    }
  }),
  // A full cache reads the key without a lease, and leases it at the next read. Both reads follow a write.
  scripted('full-cache-passes-over-a-key', async (s) => {
    const client = s.client('cached')
    const cache = new Db(client.clerk, { text: s.c.text }).cached({ lease: LEASE_MS, max: 1 })
    await cache.get('other')
    const writer = s.client('writer')
    for (let i = 0; i < 3; i++) {
      await write(s, writer)
      await read(s, cache, 1_000)
    }
    await read(s, cache, 1_000)
    check(cache.hits > 0, 'I10', () => 'a key that is read again and again is not cached')
  }),
  // A client that has cached a key is partitioned from all servers. Another client waits for the cache's lease to
  // expire, and then writes the key.
  scripted('cache-is-cut-off', async (s) => {
    const { client, cache } = await cached(s)
    s.cut(client.host.id, s.c.names)
    const begun = s.c.kernel.now
    await write(s, s.client('writer'))
    const waitedMs = s.c.kernel.now - begun
    check(waitedMs < 2 * LEASE_MS, 'I10', () => `a writer waited ${waitedMs} ms for a cache that is gone`)
    await read(s, cache, 100)
    s.join(client.host.id, s.c.names)
    await read(s, cache, 3_000)
  }),
  // A caching client's host is suspended while the key is written, and receives no message when it wakes. By the host's
  // monotonic clock, the key was read only a moment ago.
  scripted('cache-sleeps-while-its-key-is-written', async (s) => {
    const { client, cache } = await cached(s)
    s.cut(client.host.id, s.c.names)
    const wakesAt = s.c.kernel.now + 4 * LEASE_MS
    client.host.sleeps(4 * LEASE_MS, true)
    await write(s, s.client('writer'))
    await s.until(() => s.c.kernel.now > wakesAt, 5 * LEASE_MS)
    await read(s, cache, 100)
    s.join(client.host.id, s.c.names)
    await read(s, cache, 3_000)
  }),
]

/** Creates a client that has cached KEY. */
async function cached(s: Script): Promise<{ client: Scripted; cache: Cache }> {
  const client = s.client('cached')
  await write(s, client)
  const cache = new Db(client.clerk, { text: s.c.text }).cached({ lease: LEASE_MS })
  await read(s, cache, 1_000)
  check(cache.size === 1, 'I10', () => 'a key is not cached though nobody writes it')
  return { client, cache }
}

async function write(s: Script, { clerk, host }: Scripted): Promise<void> {
  const value = s.fresh()
  const call = s.w.tasks.history.begin(host.id, 'write', KEY, value)
  await new Db(clerk, { text: s.c.text }).kv.put(KEY, value)
  s.w.tasks.history.end(call, 'ok', undefined)
}

async function read(s: Script, cache: Cache, withinMs: number): Promise<void> {
  const call = s.w.tasks.history.begin('cached', 'read', KEY, undefined)
  try {
    s.w.tasks.history.end(call, 'ok', (await cache.get(KEY, { timeout: withinMs })) ?? null)
  } catch {
    // Ignore the error. A failed read has no answer, so it cannot have a wrong answer.
  }
}
