// Random seeds of the simulator in which servers are sick rather than dead (PROTOCOL 2.8).
import { test } from 'vitest'
import { randomSickness } from '../../simulation/directed/sickness.ts'
import { rounds } from '../../kit/index.mjs'
import { runCleanScenario } from '../../simulation/clean-run.ts'

test.each(Array.from({ length: rounds(20, 3_000) }, (_, i) => i + 1))(
  'with the sicknesses of seed %i, latency recovers and no healthy member is removed',
  async (seed) => {
    await runCleanScenario(randomSickness(seed), seed)
  },
)
