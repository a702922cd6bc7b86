// Clients that predict the usage and the refusals of their quotas, through restarts and random faults.
import { expect, test } from 'vitest'
import { runCleanScenario, runCleanSeed } from '../../simulation/clean-run.ts'
import { QUOTA_SCENARIOS } from '../../simulation/scenarios/quotas.ts'

test('quotas hold while members restart from snapshots', async () => {
  expect((await runCleanScenario(QUOTA_SCENARIOS[0]!, 1)).coverage.quotaRefusals).toBeGreaterThanOrEqual(30)
})

test('quotas hold through the faults of a random seed', async () => {
  expect((await runCleanSeed(1, { quotas: true, programs: 'newest' })).quotaRefusals).toBeGreaterThan(0)
})
