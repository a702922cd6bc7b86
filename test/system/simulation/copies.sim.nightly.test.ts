// Runs simulator seeds in which stores are copied, and the copies start beside or instead of their originals.
import { test } from 'vitest'
import { rounds } from '../../kit/index.mjs'
import { runCleanSeed } from '../../simulation/clean-run.ts'

const PER_TEST = 10

test.each(Array.from({ length: rounds(1, 300) }, (_, i) => 1 + i * PER_TEST))(
  `${PER_TEST} seeds from %i with copied stores hold every invariant`,
  async (from) => {
    for (let seed = from; seed < from + PER_TEST; seed++) await runCleanSeed(seed, { copies: true })
  },
)

test('copies of stores that are then wiped, retired or replaced break no invariant', async () => {
  for (let seed = 1; seed <= rounds(3, 10); seed++) await runCleanSeed(seed, { copies: true, copiesLoseStores: true })
})
