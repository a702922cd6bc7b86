// Random seeds in which servers of the previous release run beside today's.
import { expect, test } from 'vitest'
import { rounds } from '../../kit/index.mjs'
import { runCleanSeed } from '../../simulation/clean-run.ts'

test.each(Array.from({ length: rounds(20, 1_000) }, (_, i) => i + 3))('seed %i holds every invariant', async (seed) => {
  const coverage = await runCleanSeed(seed, { programs: 'mixed', valueFiles: true })
  expect(coverage.versionSwitches).toBeGreaterThan(0)
})
