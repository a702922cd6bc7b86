// Every directed scenario of the simulator, with seeds that differ in delays: no invariant
// breaks, and the cluster is back at three members that answer.
import { describe, expect, test } from 'vitest'
import { SCENARIOS } from '../../simulation/directed/index.ts'
import { rounds } from '../../kit/index.mjs'
import { runCleanScenario } from '../../simulation/clean-run.ts'

const SEEDS = Array.from({ length: rounds(1, 10) }, (_, i) => i + 1)

describe.each(SCENARIOS)('$name', (scenario) => {
  test.each(SEEDS)('holds every invariant with seed %i', async (seed) => {
    expect((await runCleanScenario(scenario, seed)).epochs).toBeGreaterThan(0)
  })
})
