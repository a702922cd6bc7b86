// Cluster ids across restores and recoveries.
import { clusterNameOf, configStateSchema, successorId, supersedes } from '@coppice/protocol'
import { expect, test } from 'vitest'
import fc from '../../kit/seeded-fast-check.ts'

const name = fc.stringMatching(/^[a-z0-9][a-z0-9._-]{0,63}$/)
const rebuild = fc.tuple(
  fc.integer({ min: 0, max: 4e12 }),
  fc.double({ min: 0, max: 1, maxExcluded: true, noNaN: true }),
)

test('a successor keeps the name and supersedes all its ancestors, whatever the clocks say', async () => {
  const property = fc.property(name, fc.array(rebuild, { minLength: 1 }), (original, rebuilds) => {
    const ids = [original]
    for (const [wallMs, random] of rebuilds) ids.push(successorId(ids.at(-1)!, wallMs, random))
    for (const [i, id] of ids.entries()) {
      expect(configStateSchema.shape.clusterId.safeParse(id).success).toBe(true)
      if (original.length <= 51) expect(clusterNameOf(id)).toBe(original)
      expect(ids.map((other) => supersedes(id, other))).toEqual(ids.map((_, j) => j < i))
    }
  })
  await fc.assert(property, { seed: 1, numRuns: 200 })
})

test('the successor of another cluster supersedes nothing', () => {
  expect(supersedes(successorId('staging', 1e12, 0), 'production')).toBe(false)
  expect(supersedes(successorId('production', 1e12, 0), '')).toBe(false)
})
