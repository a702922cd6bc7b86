// Production's store keeps its promises through kills, power failures and full disks, and does so repeatably.
import { expect, test } from 'vitest'
import { rounds } from '../../kit/index.mjs'
import { STORE_RUNS } from '../../simulation/mutants/mutant.ts'
import { runStore } from '../../simulation/store-run.ts'

test.each(STORE_RUNS)('the store keeps its promises in the run %s', async (name) => {
  for (let seed = 1; seed <= rounds(15, 1_000); seed++)
    expect((await runStore(name, seed)).violation, `seed ${seed}`).toBeUndefined()
})

test('the same seed gives the same run of the store', async () => {
  const stepsOf = async (seed: number): Promise<number> => (await runStore('store-alone', seed)).steps
  const [first, other, again] = [await stepsOf(1), await stepsOf(2), await stepsOf(1)]
  expect([again, other === first]).toEqual([first, false])
})
