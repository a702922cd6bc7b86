// The round trips, messages and disk writes of a put, in virtual time.
import { test } from 'vitest'
import { runCleanScenario } from '../../simulation/clean-run.ts'
import { MUTANT_SCENARIOS } from '../../simulation/scenarios/index.ts'

test.each([
  'puts-cross-zones-in-one-round-trip',
  'puts-cross-regions-in-one-round-trip',
  'puts-share-records-while-the-disk-is-busy',
  'puts-share-records-between-near-members',
  'remote-backups-count-acknowledgements',
])('a put stays within its costs in the scenario %s', async (scenario) => {
  await runCleanScenario(
    MUTANT_SCENARIOS.find(({ name }) => name === scenario)!,
    1,
  )
})
