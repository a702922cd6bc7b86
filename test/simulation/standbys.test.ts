// Standbys that an operator has asked for keep their rules (PROTOCOL 2.9).
import { test } from 'vitest'
import { SCENARIOS } from './directed/index.js'
import { runCleanScenario } from './clean-run.js'
import { MUTANTS } from './mutants/index.js'
import { MUTANT_SCENARIOS } from './scenarios/index.js'

const names = MUTANTS.filter(({ rule }) => rule.startsWith('F') || rule === 'P10').map(({ scenario }) => scenario)

test.each(MUTANT_SCENARIOS.filter(({ name }) => names.includes(name)))(
  '$name holds every invariant',
  async (scenario) => {
    await runCleanScenario(scenario, 1)
  },
)

test.each([1, 2, 3])('standbys hold every invariant under the random faults of seed %i', async (seed) => {
  await runCleanScenario(
    SCENARIOS.find(({ name }) => name === 'standbys-under-random-faults')!,
    seed,
  )
})
