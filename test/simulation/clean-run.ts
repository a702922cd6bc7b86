// Runs one random seed or scenario of the simulator inside a test.
import { nodeBytes, nodeText } from '@coppice/runtime'
import { runSeed, type Plan } from '@coppice/sim'
import { expect } from 'vitest'
import type { Scenario } from './kit/scenario.ts'

const ports = { bytes: nodeBytes, text: nodeText }

/** Fails with the end of the transcript if the seed breaks an invariant. Returns what the run exercised. */
export async function runCleanSeed(seed: number, plan: Partial<Plan> = {}) {
  const result = await runSeed(seed, { ports, plan })
  if (!result.ok) {
    const tail = result.transcript.slice(-60).join('\n')
    const replay =
      Object.keys(plan).length > 0 ? `runSeed with the plan ${JSON.stringify(plan)}` : `npx coppice sim --seed ${seed}`
    expect.fail(`seed ${seed}: ${result.violation!.message}\n${tail}\nreplay: ${replay}`)
  }
  return result.coverage
}

/** Fails with the end of the transcript if the scenario breaks an invariant. */
export async function runCleanScenario({ plan, play }: Pick<Scenario, 'plan' | 'play'>, seed: number) {
  const result = await runSeed(seed, { ports, plan, scenario: play })
  expect(result.violation, result.transcript.slice(-60).join('\n')).toBeUndefined()
  return result
}
