// The simulator with large values in value files, behind a cache that holds two or three of them (V1 to V5).
import { expect, test } from 'vitest'
import { rounds } from '../../kit/index.mjs'
import { runCleanScenario, runCleanSeed } from '../../simulation/clean-run.ts'
import { MUTANT_SCENARIOS } from '../../simulation/scenarios/index.ts'
import { JOURNAL_SCENARIOS } from '../../simulation/scenarios/journal.ts'
import { withValueFiles } from '../../simulation/scenarios/values.ts'

test.each(Array.from({ length: rounds(3, 300) }, (_, i) => i + 1))('seed %i holds every invariant', async (seed) => {
  expect((await runCleanSeed(seed, { valueFiles: true })).journalReads).toBeGreaterThan(0)
})

const directed = MUTANT_SCENARIOS.filter(({ name, plan }) => plan.valueFiles && name.startsWith('values-'))
const ofJournal = JOURNAL_SCENARIOS.map(withValueFiles)

test.each([...directed, ...ofJournal])('$name holds every invariant', async (each) => {
  expect((await runCleanScenario(each, 1)).epochs).toBeGreaterThan(0)
})
