// The API tests of the release before the last, unchanged, against today's built packages.
import { test } from 'vitest'
import { expectReleasedTests, TIMEOUT_MS } from '../../released/api/run.js'
import { RELEASES } from '../../released/archive.mjs'

test.each(RELEASES.slice(-2, -1))(
  'the tests of %s pass, except for the listed differences',
  { timeout: TIMEOUT_MS },
  expectReleasedTests,
)
