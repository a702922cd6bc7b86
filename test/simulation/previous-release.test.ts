// The simulator with today's servers beside those of the last release that lacks the newest version of the store.
import { readFileSync } from 'node:fs'
import { EARLIER_RELEASES, releasesReading } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { machineVersionsOf, VERSIONS, WIRE_VERSIONS } from '@coppice/sim/internal/kit'
import { KvMachine } from '@coppice/vkv/core'
import { expect, test } from 'vitest'
import { runCleanScenario, runCleanSeed } from './clean-run.js'
import { UPGRADE_FROM_PREVIOUS, VERSION_SCENARIOS } from './scenarios/versions.js'

const { versions } = new KvMachine(nodeBytes)
const PREVIOUS = EARLIER_RELEASES.findLast((release) => !releasesReading(versions.at(-1)!).includes(release))!

test('the simulated releases have the wire version and the newest stores of the real ones', () => {
  const changelog = readFileSync(new URL('../../CHANGELOG.md', import.meta.url), 'utf8')
  expect(changelog.split('\n').find((line) => line.startsWith(`| ${PREVIOUS} `))).toContain(
    `wire ${WIRE_VERSIONS.previous}`,
  )
  const ofPrevious = versions.findLast((name) => releasesReading(name).includes(PREVIOUS))
  expect(machineVersionsOf({ speaks: WIRE_VERSIONS.previous })!.at(-1)).toBe(`${ofPrevious} counting`)
  expect(VERSIONS.at(-1)).toBe(`${versions.at(-1)} counting`)
})

test('a rolling upgrade switches to the newest version only after the last restart', async () => {
  expect((await runCleanScenario(UPGRADE_FROM_PREVIOUS, 1)).coverage.versionSwitches).toBe(2)
})

test('a spare of the previous release keeps running if the group switches its version while it joins', async () => {
  const join = VERSION_SCENARIOS.find(({ name }) => name === 'old-spare-joins-during-a-switch')!
  expect((await runCleanScenario(join, 1)).coverage.versionSwitches).toBe(2)
})

test.each([1, 2])('seed %i holds every invariant in a mixed cluster with value files', async (seed) => {
  const coverage = await runCleanSeed(seed, { programs: 'mixed', oldRelease: 'previous', valueFiles: true })
  expect(coverage.versionSwitches).toBeGreaterThan(0)
})
