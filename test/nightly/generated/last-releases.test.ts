// New drawn programs, on each of the last three releases and on today's built packages (test/oracles/releases).
import { expect, test } from 'vitest'
import { rounds } from '../../kit/rounds.mjs'
import { firstNewSeed } from '../../kit/seeds.mjs'
import { check } from '../../oracles/releases/check.js'
import { KINDS } from '../../oracles/releases/kinds.mjs'
import { RELEASES } from '../../released/archive.mjs'

const firstSeed = firstNewSeed()
const seeds = rounds(40, 400)

async function expectNoNewDifference(release: string, kind: string): Promise<void> {
  const { unexplained, programs } = await check(release, 'today', { firstSeed, counts: { [kind]: seeds } })
  expect(unexplained).toEqual([])
  expect(programs).toBe(seeds)
}

test.each(RELEASES.slice(-3))(
  `programs from seed ${firstSeed} on behave as on %s, except for the listed differences`,
  { timeout: seeds * 30_000 },
  async (release) => {
    for (const kind of Object.keys(KINDS)) await expectNoNewDifference(release, kind)
  },
)

// 0.6.0 is the last release with other rules for typed views.
test(
  `typed programs from seed ${firstSeed} on behave as on 0.6.0, except for the listed differences`,
  { timeout: seeds * 30_000 },
  () => expectNoNewDifference('0.6.0', 'typed'),
)
