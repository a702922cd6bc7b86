// Standbys that an operator has asked for keep their rules (PROTOCOL 2.9).
import { test } from 'vitest'
import { SCENARIOS } from '../../simulation/directed/index.ts'
import { runCleanScenario } from '../../simulation/clean-run.ts'
import { MUTANTS } from '../../simulation/mutants/index.ts'
import { MUTANT_SCENARIOS } from '../../simulation/scenarios/index.ts'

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
