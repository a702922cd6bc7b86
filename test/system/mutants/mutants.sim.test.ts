// The list of mutants is complete, and the simulator catches those of the central safety rules.
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { NAMED_SEQUENCES } from '../../simulation/majority/named.ts'
import { CENTRAL_MUTANTS, testMutants, testScenariosOf } from '../../simulation/mutant-tests.ts'
import { runMutants } from '../../simulation/mutants.mjs'
import { MUTANTS } from '../../simulation/mutants/index.ts'
import { STORE_RUNS } from '../../simulation/mutants/mutant.ts'
import { MUTANT_SCENARIOS } from '../../simulation/scenarios/index.ts'

test('every rule of the protocol has a mutant, except those that the protocol lists', () => {
  const protocol = readFileSync(new URL('../../../docs/internals/protocol.md', import.meta.url), 'utf8')
  const rules = protocol.match(/(?<=^(?:- )?\*\*)[A-Z]\d+(?=\*\*)/gm)!
  const sections = protocol.match(/(?<=^#+ )\d+(?:\.\d)?(?= )/gm)!
  const cited = MUTANTS.flatMap(({ rule }) => rule.match(/\b[A-Z]?\d+(?:\.\d)?\b/g) ?? [rule])
  expect(cited.filter((name) => !rules.includes(name) && !sections.includes(name))).toEqual([])
  // A1 is an assumption, and I1 and the following are invariants: neither can be disabled.
  const uncited = rules.filter((name) => !/^[AI]/.test(name) && !cited.includes(name))
  expect(uncited).toEqual(/No mutant cites ([^.]+)\./.exec(protocol)![1]!.match(/[A-Z]\d+/g))
})

test('the central safety rules keep their mutants', () => {
  const names = MUTANTS.map((m) => m.name)
  expect(CENTRAL_MUTANTS.filter((name) => !names.includes(name))).toEqual([])
})

test('every scenario for mutants is used by one', () => {
  const used = new Set(
    MUTANTS.map((m) => m.scenario).filter(
      (name) => !(name in NAMED_SEQUENCES) && !(STORE_RUNS as readonly string[]).includes(name),
    ),
  )
  expect([...used].sort()).toEqual(MUTANT_SCENARIOS.map((s) => s.name).sort())
})

test('the real code passes after a mutant has used the same compile cache', async () => {
  const only = ['no lease check']
  const before = await runMutants({ only, fallback: 0, real: false })
  expect([...before, ...(await runMutants({ only, fallback: 0 }))].map(({ ok }) => ok)).toEqual([true, true, true])
})

testScenariosOf(CENTRAL_MUTANTS, [1, 2])
testMutants(CENTRAL_MUTANTS)
