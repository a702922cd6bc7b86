// Runs simulator seeds in which stores are copied, and the copies start beside or instead of their originals.
import { test } from 'vitest'
import { rounds } from '../kit/index.mjs'
import { runCleanSeed } from './fuzz.js'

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

test('a group whose spares are too old for its state machine survives the rollback of a member', async () => {
  await runCleanSeed(1499, { copies: true })
})

test('a member that was rolled back under an old config leader is rebuilt after the upgrade', async () => {
  await runCleanSeed(2243, { copies: true })
})
