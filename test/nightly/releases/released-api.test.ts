// The API tests of the last two releases, unchanged, against today's built packages.
import { test } from 'vitest'
import { expectReleasedTests, TIMEOUT_MS } from '../../released/api/run.js'
import { RELEASES, testsOf } from '../../released/archive.mjs'

const [older, last] = RELEASES.slice(-2) as [string, string]
const SLOW = { timeout: TIMEOUT_MS }

test(`all tests of ${last} pass, except for the listed differences`, SLOW, () => expectReleasedTests(last))

test(`the tests of ${older} that ${last} has changed pass, except for the listed differences`, SLOW, () => {
  const newer = testsOf(last)
  return expectReleasedTests(older, (path) => newer.get(path))
})
