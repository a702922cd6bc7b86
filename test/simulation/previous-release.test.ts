// The simulator with today's servers beside those of the last release that lacks the newest version of the store.
import { readFileSync } from 'node:fs'
import { EARLIER_RELEASES, releasesReading } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { SCENARIOS } from '@coppice/sim'
import { machineVersionsOf, planOf, Prng, VERSIONS, WIRE_VERSIONS } from '@coppice/sim/internal/kit'
import { KvMachine } from '@coppice/vkv/core'
import { expect, test } from 'vitest'
import { runCleanScenario, runCleanSeed } from './clean-run.js'
import { VERSION_SCENARIOS } from './scenarios/versions.js'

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
  const upgrade = VERSION_SCENARIOS.find(({ name }) => name === 'rolling-upgrade-from-the-previous-release')!
  expect((await runCleanScenario(upgrade, 1)).coverage.versionSwitches).toBe(2)
})

test('a spare of the previous release keeps running if the group switches its version while it joins', async () => {
  const join = VERSION_SCENARIOS.find(({ name }) => name === 'old-spare-joins-during-a-switch')!
  expect((await runCleanScenario(join, 1)).coverage.versionSwitches).toBe(2)
})

test.each([1, 2])('seed %i holds every invariant in a mixed cluster with value files', async (seed) => {
  const coverage = await runCleanSeed(seed, { programs: 'mixed', oldRelease: 'previous', valueFiles: true })
  expect(coverage.versionSwitches).toBeGreaterThan(0)
})

test('most mixed seeds have servers of the previous release, and each feature occurs in some of those', () => {
  const mixed = Array.from({ length: 2_000 }, (_, seed) => planOf(new Prng(seed).fork())).filter(
    ({ programs }) => programs === 'mixed',
  )
  const previous = mixed.filter(({ oldRelease }) => oldRelease === 'previous')
  expect(previous.length / mixed.length).toBeGreaterThan(0.7)
  expect(previous.length).toBeLessThan(mixed.length)
  const features = ['etcd', 'merges', 'counts', 'rests', 'idles', 'clockErrorMs'] as const
  expect(features.filter((feature) => !previous.some((plan) => plan[feature]))).toEqual([])
})

test.each([
  ['etcd clients and quiescence', { past: true, etcd: true, merges: false, rests: true, idles: false }],
  ['merges, counts and ordered writes', { merges: true, etcd: false, counts: true, orderedWrites: true }],
])('a mixed cluster holds every invariant with %s', async (_, features) => {
  const coverage = await runCleanSeed(3, { ...features, programs: 'mixed', oldRelease: 'previous' })
  expect(coverage.versionSwitches).toBeGreaterThan(0)
})

test('a mixed cluster holds every invariant with standbys', async () => {
  const standbys = SCENARIOS.find(({ name }) => name === 'standbys-under-random-faults')!
  const plan = { ...standbys.plan, programs: 'mixed', oldRelease: 'previous' } as const
  expect((await runCleanScenario({ ...standbys, plan }, 1)).coverage.versionSwitches).toBeGreaterThan(0)
})
