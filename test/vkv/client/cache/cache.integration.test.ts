// The client cache over a real clerk, whose small operations overtake its large ones.
import { startEmbedded } from '@coppice/embedded'
import { expect, onTestFinished, test } from 'vitest'

test('a put behind many returning leases does not return a later lease', async () => {
  const cluster = await startEmbedded()
  onTestFinished(() => cluster.close())
  const db = await cluster.connect()
  await db.kv.put('k', 'old')
  const cache = db.cached({ max: 2, lease: '60s' })
  // These go back together with that of the put, as one large operation.
  const keys = [...Array.from({ length: 95 }, (_, i) => `${'x'.repeat(900)}${i}`), 'k']
  // A full cache leases a key at its second read.
  for (const key of keys.flatMap((key) => [key, key])) await cache.get(key)
  await Promise.all([cache.put('k', 'x'.repeat(100_000)), cache.get('k')])
  await db.kv.put('k', 'new')
  expect(await cache.get('k')).toBe('new')
})
