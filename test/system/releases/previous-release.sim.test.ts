// The simulator with today's servers beside those of the previous release.
import { readFileSync } from 'node:fs'
import { OLDEST_PROTOCOL, PREVIOUS, previousReads } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { machineVersionsOf, planOf, Prng, VERSIONS } from '@coppice/sim/internal/kit'
import { KvMachine } from '@coppice/vkv/core'
import { expect, test } from 'vitest'
import { SCENARIOS } from '../../simulation/directed/index.ts'
import { runCleanScenario, runCleanSeed } from '../../simulation/clean-run.ts'
import { VERSION_SCENARIOS } from '../../simulation/scenarios/versions.ts'

const { versions } = new KvMachine(nodeBytes)

test('the simulated releases have the wire version and the newest stores of the real ones', () => {
  const changelog = readFileSync(new URL('../../../CHANGELOG.md', import.meta.url), 'utf8')
  expect(changelog.split('\n').find((line) => line.startsWith(`| ${PREVIOUS.release} `))).toContain(
    `wire ${OLDEST_PROTOCOL}`,
  )
  const ofPrevious = versions.findLast(previousReads)
  expect(machineVersionsOf({ speaks: OLDEST_PROTOCOL }).at(-1)).toBe(`${ofPrevious} counting`)
  expect(VERSIONS.at(-1)).toBe(`${versions.at(-1)} counting`)
})

test('a rolling upgrade switches to the newest version only after the last restart', async () => {
  const upgrade = VERSION_SCENARIOS.find(({ name }) => name === 'rolling-upgrade-with-value-files')!
  expect((await runCleanScenario(upgrade, 1)).coverage.versionSwitches).toBe(2)
})

test('a spare of the previous release keeps running if the group switches its version while it joins', async () => {
  const join = VERSION_SCENARIOS.find(({ name }) => name === 'old-spare-joins-during-a-switch')!
  expect((await runCleanScenario(join, 1)).coverage.versionSwitches).toBe(2)
})

test.each([1, 2])('seed %i holds every invariant in a mixed cluster with value files', async (seed) => {
  const coverage = await runCleanSeed(seed, { programs: 'mixed', valueFiles: true })
  expect(coverage.versionSwitches).toBeGreaterThan(0)
})

test('each feature occurs in some of the seeds that have servers of the previous release', () => {
  const mixed = Array.from({ length: 2_000 }, (_, seed) => planOf(new Prng(seed).fork())).filter(
    ({ programs }) => programs === 'mixed',
  )
  const features = ['etcd', 'merges', 'counts', 'quotas', 'rests', 'idles', 'clockErrorMs'] as const
  expect(features.filter((feature) => !mixed.some((plan) => plan[feature]))).toEqual([])
})

test.each([
  ['etcd clients and quiescence', { past: true, etcd: true, merges: false, rests: true, idles: false }],
  ['merges, counts and ordered writes', { merges: true, etcd: false, counts: true, orderedWrites: true }],
])('a mixed cluster holds every invariant with %s', async (_, features) => {
  const coverage = await runCleanSeed(3, { ...features, programs: 'mixed' })
  expect(coverage.versionSwitches).toBeGreaterThan(0)
})

test('a mixed cluster holds every invariant with standbys', async () => {
  const standbys = SCENARIOS.find(({ name }) => name === 'standbys-under-random-faults')!
  const plan = { ...standbys.plan, programs: 'mixed' } as const
  expect((await runCleanScenario({ ...standbys, plan }, 1)).coverage.versionSwitches).toBeGreaterThan(0)
})
