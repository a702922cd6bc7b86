// The last release's own tests of the public API, against today's built packages. Only the files that have changed since
// run here, because CI has the others anyway. The nightly tier runs all of them, with the release's own helpers.
import { existsSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { problemsOf } from '../../released/api/compare.js'
import { KNOWN_PROBLEMS } from '../../released/api/known-problems.js'
import { expectReleasedTests, LISTED, TIMEOUT_MS } from '../../released/api/run.js'
import { RELEASES } from '../../released/archive.mjs'

const TESTED = RELEASES.slice(-2)

function todaysSource(path: string): string | undefined {
  const file = new URL(`../../../${path}`, import.meta.url)
  return existsSync(file) ? readFileSync(file, 'utf8') : undefined
}

test.each(TESTED.slice(-1))(
  'the tests of %s pass, except for the listed differences',
  { timeout: TIMEOUT_MS },
  (release) => expectReleasedTests(release, todaysSource),
)

test('every listed difference belongs to a release whose tests run', () => {
  expect(LISTED.filter(({ release }) => !TESTED.includes(release))).toEqual([])
})

test('the manual names each known problem', () => {
  for (const { reason } of KNOWN_PROBLEMS) expect(todaysSource('docs/status.md')).toContain(reason)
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
