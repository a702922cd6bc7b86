// Defines the tests of mutants. A mutant is a patch of the sources that disables one rule of the protocol.
import { beforeAll, describe, expect, test } from 'vitest'
import { runCleanScenario } from './clean-run.ts'
import { runMutants, type Result } from './mutants.mjs'
import { MUTANTS } from './mutants/index.ts'
import { MUTANT_SCENARIOS } from './scenarios/index.ts'

/** The mutants of the rules on which safety rests most directly. */
export const CENTRAL_MUTANTS = [
  'ack before durable',
  'majority instead of all',
  'no lease check',
  'no commit wait',
  'commit wait off by one',
  'last-committed reads',
  'grant without confirm',
  'no wait after election',
  'activation abandoned',
  'ENTER repeated',
  'ping in an epoch that never ran',
  'seal not durable',
  'primary resumes its epoch',
  'amnesia as source',
  'duplicate before commit',
  'no de-duplication',
  'skipped id reused',
  'start not committed by activation',
  'disk completions reordered',
  'LWM-only delta',
  'two checkpoints per epoch',
  'config servers change before the recommit',
  'empty store votes under its old id',
  'two config servers changed at once',
  'a restart forgets the commit index',
  'a tail is dropped without a copy',
  'one upgraded backup is enough for a switch',
  'a host asks for a vote without recording that',
]

/** These mutants show that one particular check of the majority model can fail. */
const VIOLATIONS: Readonly<Record<string, string>> = {
  'the shortest log wins after a restart': 'lost',
  'a complete epoch counts as a fork': 'fenced',
  'a fork is never reported': 'unreported',
}

/** The real code must pass the scenarios of these mutants. */
export function testScenariosOf(names: readonly string[], seeds: readonly number[]): void {
  const used = MUTANTS.filter(({ name }) => names.includes(name)).map(({ scenario }) => scenario)
  describe.each(MUTANT_SCENARIOS.filter(({ name }) => used.includes(name)))('$name', (scenario) => {
    test.each(seeds)('holds every invariant on the real code with seed %i', async (seed) => {
      await runCleanScenario(scenario, seed)
    })
  })
}

/** Each of these mutants must fail its scenario. */
export function testMutants(names: string[]): void {
  describe('mutant', () => {
    let results: Result[] = []
    beforeAll(async () => {
      results = await runMutants({ only: names, fallback: 0, real: false })
    })

    test.each(names)('"%s" is caught by its scenario', (name) => {
      const result = results.find((r) => r.name === name)
      expect(result?.ok, result?.by).toBe(true)
      if (name in VIOLATIONS) expect(result?.by).toContain(`(${VIOLATIONS[name]})`)
    })
  })
}
