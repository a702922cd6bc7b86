// The last release's own tests of the public API, unchanged, against today's built packages.
import { expect, test } from 'vitest'
import { problemsOf } from '../../released/api/compare.js'
import { CORRECTED, INTERNAL } from '../../released/api/differences.js'
import { expectReleasedTests, TIMEOUT_MS } from '../../released/api/run.js'
import { RELEASES } from '../../released/archive.mjs'

/** The nightly tier runs the tests of the older one. */
const TESTED = RELEASES.slice(-2)
const LISTED = [...CORRECTED, ...INTERNAL]

test.each(TESTED.slice(-1))(
  'the tests of %s pass, except for the listed differences',
  { timeout: TIMEOUT_MS },
  expectReleasedTests,
)

test('every listed difference belongs to a release whose tests run', () => {
  expect(LISTED.filter(({ release }) => !TESTED.includes(release))).toEqual([])
})

test('a listed difference excuses only its own failure, and must occur', () => {
  const failure = { file: 'a.test.ts', title: 'a', state: 'failed', line: 7, error: 'expected 1 to be 2' }
  const listed = [{ ...failure, release: '0.4.0', titles: ['a'], reason: 'One is correct.' }]
  expect(problemsOf([failure], listed)).toEqual([])
  expect(problemsOf([failure, failure], listed)).toHaveLength(1)
  expect(problemsOf([{ ...failure, state: 'passed' }], listed)).toHaveLength(1)
  expect(problemsOf([{ ...failure, state: 'skipped' }], [])).toHaveLength(1)
  for (const other of [{ file: 'b.test.ts' }, { title: 'b' }, { line: 8 }, { error: 'expected 3 to be 2' }])
    expect(problemsOf([{ ...failure, ...other }], listed)).toHaveLength(2)
})
