// Whichever host fails at whichever message of a reconfiguration, the group recovers and no invariant breaks. `node
// test/soak/deaths.mjs` runs the whole table. Here each host fails once at each message, at a moment and in a way that
// vary, and each message is lost once and delayed once.
import { describe, test } from 'vitest'
import { DEATHS, type Death } from '../../simulation/deaths/deaths.ts'
import { DISTURBANCES } from '../../simulation/deaths/disturbances.ts'
import { runCleanScenario } from '../../simulation/clean-run.ts'

/** One death of each cell. Moments and falls go round, so that each of them meets each arrow. */
function sample(): Death[] {
  const cells = new Map<string, Death[]>()
  for (const death of DEATHS) {
    const cell = `${death.kind} ${death.victim} ${death.arrow}`
    cells.set(cell, [...(cells.get(cell) ?? []), death])
  }
  return [...cells.values()].map((deaths, i) => deaths[(i * 5) % deaths.length]!)
}

describe('deaths', () => {
  test.each(sample())('$name', async (death) => {
    await runCleanScenario(death, 1)
  })
})

describe('disturbances', () => {
  test.each(DISTURBANCES)('$name', async (scenario) => {
    await runCleanScenario(scenario, 1)
  })
})
