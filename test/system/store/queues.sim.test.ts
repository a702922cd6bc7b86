// Queues against their model, with workers that fail, pause and crash, through restarts and random faults.
import { expect, test } from 'vitest'
import { runCleanScenario, runCleanSeed } from '../../simulation/clean-run.ts'
import { FULL_QUEUE_SCENARIOS, QUEUE_SCENARIOS } from '../../simulation/scenarios/queues.ts'

test.each(QUEUE_SCENARIOS)('queues hold while members restart from snapshots: $name', async (scenario) => {
  const { coverage } = await runCleanScenario(scenario, 1)
  expect(coverage.jobsCompleted).toBeGreaterThanOrEqual(75)
  expect(coverage.jobsLost).toBeGreaterThan(0)
})

test.each(FULL_QUEUE_SCENARIOS)('jobs take no space that is lacking: $name', async (scenario) => {
  await runCleanScenario(scenario, 1)
})

test.each([1, 2])('queues hold through the faults of seed %i', async (seed) => {
  expect((await runCleanSeed(seed, { queues: true, programs: 'newest' })).jobsCompleted).toBeGreaterThan(0)
})
