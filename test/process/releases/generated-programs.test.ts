// Drawn programs, on the last release and on today's built packages (test/oracles/releases).
import { expect, test } from 'vitest'
import { check, CI_PLAN } from '../../oracles/releases/check.js'
import { KINDS } from '../../oracles/releases/kinds.mjs'
import { LISTED } from '../../oracles/releases/listed.mjs'
import { RELEASES } from '../../released/archive.mjs'

const release = RELEASES.at(-1)!

test(`drawn programs behave as on ${release}, except for the listed differences`, async () => {
  const { unexplained, differences, succeeded } = await check(release, 'today', CI_PLAN)
  expect(unexplained).toEqual([])

  const seen = new Set(differences.map(({ listed }) => listed))
  const unseen = LISTED.filter((entry) => entry.isIn(release) && !entry.isRare && !seen.has(entry))
  expect(unseen.map(({ name }) => name)).toEqual([])

  // Two releases also agree on a call that fails in both, so every call must have succeeded at least once.
  const calls = Object.entries(KINDS).flatMap(([kind, { CALLS }]) => CALLS.map((call) => `${kind} ${call}`))
  expect(calls.filter((call) => !succeeded.has(call))).toEqual([])
})
