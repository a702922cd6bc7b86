// The simulator with large values in value files, behind a cache that holds two or three of them (V1 to V5).
import { MUTANT_SCENARIOS } from '@coppice/sim'
import { expect, test } from 'vitest'
import { JOURNAL_SCENARIOS } from '../../packages/sim/dist/scenarios/mutant-journal.js'
import { withValueFiles } from '../../packages/sim/dist/scenarios/mutant-values.js'
import { rounds } from '../kit/index.mjs'
import { runCleanScenario, runCleanSeed } from './clean-run.js'

test.each(Array.from({ length: rounds(3, 300) }, (_, i) => i + 1))('seed %i holds every invariant', async (seed) => {
  expect((await runCleanSeed(seed, { valueFiles: true })).journalReads).toBeGreaterThan(0)
})

const directed = MUTANT_SCENARIOS.filter(({ name, plan }) => plan.valueFiles && name.startsWith('values-'))
// The type checker resolves the package to its sources, whose classes differ from the built ones.
const ofJournal = JOURNAL_SCENARIOS.map(withValueFiles) as unknown as typeof directed

test.each([...directed, ...ofJournal])('$name holds every invariant', async (each) => {
  expect((await runCleanScenario(each, 1)).epochs).toBeGreaterThan(0)
})
