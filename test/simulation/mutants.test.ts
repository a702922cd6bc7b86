// The list of mutants is complete and current, and the simulator catches those of the central safety rules.
import { readFileSync } from 'node:fs'
import { parseSync } from 'oxc-parser'
import { expect, test } from 'vitest'
import { NAMED_SEQUENCES } from './majority/named.js'
import { CENTRAL_MUTANTS, testMutants, testScenariosOf } from './mutant-tests.js'
import { MUTANTS } from './mutants/index.js'
import { MUTANT_SCENARIOS } from './scenarios/index.js'

test('every rule of the protocol has a mutant, except those that the protocol lists', () => {
  const protocol = readFileSync(new URL('../../docs/protocol.md', import.meta.url), 'utf8')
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
  const used = new Set(MUTANTS.map((m) => m.scenario).filter((name) => !(name in NAMED_SEQUENCES)))
  expect([...used].sort()).toEqual(MUTANT_SCENARIOS.map((s) => s.name).sort())
})

test('every mutant applies to the built code and can be parsed, also if only the nightly tier runs it', () => {
  const stale = MUTANTS.filter(({ edits }) => {
    const edited = new Map<string, string>()
    const isMissing = edits.some(({ file, find, replace }) => {
      const parts = (
        edited.get(file) ?? readFileSync(new URL(`../../packages/${file}`, import.meta.url), 'utf8')
      ).split(find)
      edited.set(file, parts.join(replace))
      return parts.length !== 2
    })
    const hasErrors = ([file, code]: [string, string]) =>
      parseSync(file, code, { showSemanticErrors: true }).errors.length > 0
    return isMissing || [...edited].some(hasErrors)
  })
  expect(stale.map(({ name }) => name)).toEqual([])
})

testScenariosOf(CENTRAL_MUTANTS, [1, 2])
testMutants(CENTRAL_MUTANTS)
