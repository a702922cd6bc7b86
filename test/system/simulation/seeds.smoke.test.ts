import { test } from 'vitest'
import { runCleanSeed } from '../../simulation/clean-run.ts'

test('the seeds 601 to 608 hold every invariant', async () => {
  for (let seed = 601; seed <= 608; seed++) await runCleanSeed(seed)
})
