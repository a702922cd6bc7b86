// Runs sequences of the manual's procedures on both layouts with a standby. After each procedure, and after following
// the advice of `doctor`, every host must have the data and no write may wait for the far host.
import { describe, expect, test } from 'vitest'
import { firstNewSeed, rounds } from '../../kit/index.mjs'
import { seeded } from '../../kit/random.mjs'
import { STEP_MS, succeeds } from '../support/sized-cluster.ts'
import { restartAll } from './site.ts'
import {
  type Layout,
  play,
  STANDBY_PROCEDURES,
  type StandbyProcedure,
  startStandbySite,
  untilLayout,
} from './standby-site.ts'

const LENGTH = 3
type Sequence = [Layout, StandbyProcedure[], number]

function draw(seed: number): Sequence {
  const random = seeded(seed)
  const procedures = Array.from(
    { length: LENGTH },
    () => STANDBY_PROCEDURES[Math.floor(random() * STANDBY_PROCEDURES.length)]!,
  )
  return [random() < 0.5 ? 'far voter' : 'far copy', procedures, seed]
}

describe.skipIf(process.platform !== 'linux')('procedures with a standby', { timeout: 10 * STEP_MS }, () => {
  test.each<Sequence>([
    ['far voter', ['replaceNear', 'replaceFar'], 1],
    ['far voter', ['recover', 'move', 'restore'], 2],
    ['far copy', ['move', 'rotate', 'replaceNear', 'recover'], 3],
    ...Array.from({ length: rounds(1, 40) }, (_, i) => draw(firstNewSeed() + i)),
  ])('the layout with a %s outlasts %j and a restart, with seed %i', async (layout, procedures, seed) => {
    const site = await startStandbySite(layout, seeded(seed))
    for (const procedure of procedures) await play(site, procedure)
    await restartAll(site)
    await untilLayout(site)
    const listed = await succeeds(site.hosts[0]!, 'kv', 'ls')
    expect(listed.match(/written\/\d+/g)).toEqual(site.written.toSorted())
  })
})
