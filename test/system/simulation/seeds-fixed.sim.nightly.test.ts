// Shows that random seeds reach every situation that the simulator counts, so that a clean run means something.
import { EXPECTED_COVERAGE } from '@coppice/sim'
import { expect, test } from 'vitest'
import { runCleanSeed } from '../../simulation/clean-run.ts'

const LAST_SEED = 300

test('the first seeds hold every invariant, and together exercise everything', async () => {
  let missing = [...EXPECTED_COVERAGE]
  let seed = 0
  while (missing.length > 0 && seed < LAST_SEED) {
    const coverage = await runCleanSeed(++seed)
    missing = missing.filter((name) => !(coverage[name] > 0))
  }
  expect(missing, 'what the seeds never exercised').toEqual([])
  process.stdout.write(`  fixed simulator seeds: 1 to ${seed}\n`)
})

test('the seeds 609 to 620 hold every invariant', async () => {
  for (let seed = 609; seed <= 620; seed++) await runCleanSeed(seed)
})

// These seeds have found faults with the model of the store. Production's store would lead them elsewhere.
test.each([52, 90, 2_736, 577_270_023, 630_129_372])('seed %i holds every invariant', async (seed) => {
  await runCleanSeed(seed, { realStore: false })
})
