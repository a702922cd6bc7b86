// New drawn programs, on each of the last three releases and on today's built packages (test/oracles/releases).
import { expect, test } from 'vitest'
import { rounds } from '../../kit/rounds.mjs'
import { firstNewSeed } from '../../kit/seeds.mjs'
import { check } from '../../oracles/releases/check.js'
import { isOlder } from '../../oracles/releases/draw.mjs'
import { KINDS } from '../../oracles/releases/kinds.mjs'
import { RELEASES } from '../../released/archive.mjs'

const firstSeed = firstNewSeed()
const seeds = rounds(40, 400)

// 0.7.0 replaced the rules of typed views, and later releases keep them. New programs would only find further cases in
// which those rules differ from the earlier ones, so the typed programs of an earlier release are fixed.
const firstSeedOf = (kind: string, release: string) => (kind === 'typed' && isOlder(release, '0.7.0') ? 1 : firstSeed)

test.each(RELEASES.slice(-3))(
  `programs from seed ${firstSeed} on behave as on %s, except for the listed differences`,
  { timeout: seeds * 30_000 },
  async (release) => {
    for (const kind of Object.keys(KINDS)) {
      const plan = { firstSeed: firstSeedOf(kind, release), counts: { [kind]: seeds } }
      const { unexplained, programs } = await check(release, 'today', plan)
      expect(unexplained).toEqual([])
      expect(programs).toBe(seeds)
    }
  },
)
