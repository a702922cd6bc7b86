// How often a store looks for deleted and truncated files.
import { expect, test, vi } from 'vitest'
import { StoreScrub } from '../../../packages/replica/src/shell/store/store-scrub.js'

test('a store checks its files every five seconds, and at the start of each pass', async () => {
  const findDamage = vi.fn(async () => undefined)
  const none = async () => []
  const scrub = new StoreScrub({
    tables: { path: `${import.meta.dirname}/missing` },
    log: () => ({ restoreSizes: none, restoreHeaders: none }),
    journal: () => ({ findDamage, valueCheck: { restoreIndexes: none } }),
    readTables: none,
  } as unknown as ConstructorParameters<typeof StoreScrub>[0])
  await scrub.attach({ warn: (message) => expect.fail(message), onDamaged: () => true })
  for (let now = 0; now <= 10_000; now += 1_000) await scrub.look(now)
  expect(findDamage).toHaveBeenCalledTimes(3)
  await scrub.execute({ op: 'checkMetadata' })
  expect(findDamage).toHaveBeenCalledTimes(4)
})
