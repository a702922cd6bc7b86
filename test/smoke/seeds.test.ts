import { test } from 'vitest'
import { runCleanSeed } from '../simulation/clean-run.js'

test('the seeds 601 to 620 hold every invariant', async () => {
  for (let seed = 601; seed <= 620; seed++) await runCleanSeed(seed)
})
