// Every test file belongs to one stage, and keeps the rules of its tier.
import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { firstSeedOf, shareOf } from '../../kit/seeds.mjs'
import { testFiles, TIERS } from '../../runner/tiers.mjs'
import { SUBJECTS, touchedStages } from '../../runner/touched.mjs'

const read = (file: string) => readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8')
const filesOf = (tier: keyof typeof TIERS) => TIERS[tier].stages.flatMap(({ folders }) => testFiles(folders))
const matching = (files: string[], pattern: RegExp) =>
  files.filter((file) => !import.meta.url.endsWith(file) && pattern.test(read(file)))

test('every test file runs in exactly one stage of CI or one nightly shard', () => {
  expect([...filesOf('ci'), ...filesOf('nightly')].sort()).toEqual(testFiles(['.']))
})

test('CI begins with the stages of npm test', () => {
  expect(TIERS.ci.stages.slice(0, TIERS.quick.stages.length)).toEqual(TIERS.quick.stages)
})

test('the release gate has every stage of CI and every shard, and allows no skipped test', () => {
  const names = (['ci', 'nightly'] as const).flatMap((tier) => TIERS[tier].stages.map(({ name }) => `${tier}/${name}`))
  expect(TIERS.release.stages.map(({ name }) => name)).toEqual(names)
  expect(TIERS.release.allowsSkips).toBe(false)
})

test('the shares of consecutive days have equal sizes, and cover every name once', () => {
  const names = Array.from({ length: 20 }, (_, i) => `name ${i}`)
  const shares = [7, 8, 9, 10].map((day) => shareOf(names, 4, firstSeedOf(day)))
  expect(shares.map(({ length }) => length)).toEqual([5, 5, 5, 5])
  expect(shares.flat().sort()).toEqual(names.toSorted())
})

const touchedBy = (...files: string[]) => touchedStages(TIERS.changed.stages, files).map(({ name }) => name)
const CHECKS = ['ci/checks', 'ci/unit', 'ci/slow-checks']
const ALL_OF_CI = TIERS.ci.stages.map(({ name }) => `ci/${name}`)

test.each([
  ['test/simulation/values.test.ts', [...CHECKS, 'ci/simulation']],
  ['test/nightly/procedures/site.ts', [...CHECKS, 'nightly/procedures']],
  ['test/oracles/damage/trial.mjs', [...ALL_OF_CI, 'nightly/damage']],
  ['packages/dashboard/src/index.ts', [...ALL_OF_CI, 'nightly/browsers']],
  ['docs/operating/upgrade.md', [...ALL_OF_CI, 'nightly/releases']],
])('a change to %s touches its own stages', (file, stages) => {
  expect(touchedBy(file)).toEqual(stages)
})

test('an empty diff touches no stage', () => {
  expect(touchedBy()).toEqual([])
})

test('every package is the subject of a shard, and every shard has a subject', () => {
  const packages = readdirSync(new URL('../../../packages', import.meta.url), { withFileTypes: true })
  expect(packages.filter((entry) => entry.isDirectory() && !(`packages/${entry.name}/` in SUBJECTS))).toEqual([])
  const shards = TIERS.nightly.stages.map(({ name }) => name)
  expect(new Set(Object.values(SUBJECTS).flat())).toEqual(new Set(shards))
})

test('the tests that share a worker replace no module or global, and start no process or server', () => {
  const impure = /\bvi\.(mock|doMock|useFakeTimers|stub)|'node:(child_process|net|tls|https?)'|startEmbedded|mkdtemp/
  expect(matching(testFiles(['unit', 'slow-unit']), impure), 'these belong in test/integration').toEqual([])
})

test('every property test awaits its result, without which it would pass whatever happens', () => {
  expect(matching(testFiles(['.']), /(?<!await )fc\.assert\(/)).toEqual([])
})

test('no test of npm test depends on a condition', () => {
  expect(matching(filesOf('quick'), /\.(skipIf|runIf)\(/)).toEqual([])
})

test('no test of CI takes new seeds, or asks for the commit', () => {
  expect(matching(filesOf('ci'), /firstNewSeed|rotatingShare|rev-parse/)).toEqual([])
})

test('the table of features names a test of CI for every feature', () => {
  const inCi = [...filesOf('ci').map((file) => `(${file.slice('test/'.length)})`), '(../adapters/released/']
  const rows = read('test/features.md').match(/^\|.*/gm)!.slice(2)
  const uncovered = rows.filter((row) => !inCi.some((link) => row.includes(link)))
  expect(uncovered.map((row) => row.split('|')[1]!.trim())).toEqual([])
})

test('CONTRIBUTING.md describes every stage and shard', () => {
  const names = [...TIERS.ci.stages, ...TIERS.nightly.stages].map(({ name }) => name)
  expect(names.filter((name) => !read('CONTRIBUTING.md').includes(`| \`${name}\` `))).toEqual([])
})
