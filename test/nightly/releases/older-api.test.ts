// The API tests of the release before the last that CI leaves out, unchanged, against today's built packages.
import { expect, test } from 'vitest'
import { problemsOf } from '../../released/api/compare.js'
import { CORRECTED, INTERNAL } from '../../released/api/differences.js'
import { EXPENSIVE, runReleasedTests, TIMEOUT_MS } from '../../released/api/run.js'
import { RELEASES } from '../../released/archive.mjs'

const release = RELEASES.at(-2)!

test(`the expensive tests of ${release} pass, except for the listed differences`, { timeout: TIMEOUT_MS }, async () => {
  const results = await runReleasedTests(release, EXPENSIVE)
  const listed = [...CORRECTED, ...INTERNAL].filter((each) => each.release === release && EXPENSIVE.includes(each.file))
  expect(problemsOf(results, listed)).toEqual([])
  expect(new Set(results.map(({ file }) => file))).toEqual(new Set(EXPENSIVE))
})
