// Every mutant fits today's sources, also if only the nightly tier runs it.
import { parseSync } from 'oxc-parser'
import { expect, test } from 'vitest'
import { MUTANTS } from '../../simulation/mutants/index.ts'
import { patchedSources } from '../../simulation/mutants/patch.ts'

test('every mutant applies to the sources and can be parsed', () => {
  const problems = MUTANTS.flatMap(({ name, edits }) => {
    try {
      return [...patchedSources(edits)]
        .flatMap(([url, code]) => parseSync(url, code, { showSemanticErrors: true }).errors)
        .map(({ message }) => `${name}: ${message}`)
    } catch (error) {
      return [`${name}: ${(error as Error).message}`]
    }
  })
  expect(problems).toEqual([])
})

test.each([
  ['is missing', 'no source has this text', /occurs 0 times in sim\/src\/index.ts/],
  ['is ambiguous', 'export', /occurs \d+ times in sim\/src\/index.ts/],
])('a pattern that %s is refused', (_, find, message) => {
  expect(() => patchedSources([{ file: 'sim/src/index.ts', find, replace: '' }])).toThrow(message)
})
