// Every test file mirrors the source, belongs to one stage, and keeps the rules of its kind.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path/posix'
import { expect, test } from 'vitest'
import { firstSeedOf, shareOf } from '../kit/seeds.mjs'
import { isTestCode, usedBy } from './references.mjs'
import { filesWith, TEST_FILES } from './test-files.mjs'
import { TIERS } from './tiers.mjs'
import { touchedStages } from './touched.mjs'

const at = (path: string) => new URL(`../../${path}`, import.meta.url)
const read = (file: string) => readFileSync(at(file), 'utf8')
const foldersIn = (path: string) =>
  readdirSync(at(path), { withFileTypes: true }).flatMap((entry) => (entry.isDirectory() ? entry.name : []))
const filesOf = (tier: keyof typeof TIERS) => TIERS[tier].stages.flatMap(({ files }) => files ?? [])
const matching = (files: string[], pattern: RegExp) =>
  files.filter((file) => !import.meta.url.endsWith(file) && pattern.test(read(file)))

test('every test file runs in exactly one stage of CI or one nightly shard', () => {
  expect([...filesOf('ci'), ...filesOf('nightly')].sort()).toEqual(TEST_FILES)
})

test('every folder with tests mirrors a folder of the source, or is a feature of the system', () => {
  const unmirrored = /^test\/(system\/[^/]+|repository|runner|kit)$/
  const isMirror = (folder: string) => {
    const [, top, ...below] = folder.split('/')
    return [`packages/${top}/src`, `${top}/src`, top].some((source) => existsSync(at([source, ...below].join('/'))))
  }
  const folders = [...new Set(TEST_FILES.map((file) => dirname(file)))]
  expect(folders.filter((folder) => folder === 'test' || !(unmirrored.test(folder) || isMirror(folder)))).toEqual([])
})

test('every nightly test belongs to a feature of the system', () => {
  expect(filesOf('nightly').filter((file) => !file.startsWith('test/system/'))).toEqual([])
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
  ['test/system/values/values.sim.test.ts', [...CHECKS, 'ci/simulation']],
  ['test/vkv/core/store/grace.test.ts', CHECKS],
  ['test/system/procedures/site.ts', [...CHECKS, 'nightly/procedures']],
  ['test/oracles/damage/trial.mjs', [...ALL_OF_CI, 'nightly/damage']],
  ['packages/dashboard/src/index.ts', [...ALL_OF_CI, 'nightly/dashboard']],
  [
    'packages/monitoring/src/diagnosis/security/token.ts',
    [...ALL_OF_CI, 'nightly/command', 'nightly/monitoring', 'nightly/security'],
  ],
  ['docs/operating/upgrade.md', [...ALL_OF_CI, 'nightly/releases']],
])('a change to %s touches its own stages', (file, stages) => {
  expect(touchedBy(file)).toEqual(stages)
})

test('an empty diff touches no stage', () => {
  expect(touchedBy()).toEqual([])
})

test('every package is the subject of a shard, and every shard has a subject', () => {
  const shardsOf = (folder: string) => touchedBy(`${folder}/any.ts`).filter((name) => name.startsWith('nightly/'))
  const packages = foldersIn('packages').map((name) => `packages/${name}`)
  expect(packages.filter((folder) => shardsOf(folder).length === 0)).toEqual([])
  const shards = TIERS.nightly.stages.map(({ name }) => `nightly/${name}`)
  expect(new Set([...packages, 'deploy', 'scripts'].flatMap(shardsOf))).toEqual(new Set(shards))
})

test('the tests that share a worker replace no module or global, and start no process or server', () => {
  const impure = /\bvi\.(mock|doMock|useFakeTimers|stub)|'node:(child_process|net|tls|https?)'|startEmbedded|mkdtemp/
  expect(matching(filesWith('', 'slow'), impure), 'name these .integration or .isolated').toEqual([])
})

test('the integration tests that share a process change nothing in it, neither themselves nor through a helper', () => {
  // The effects of such code outlast a file, although its modules are reset.
  const changesProcess = [
    /\bvi\.(mock|doMock|useFakeTimers|setSystemTime|stub)/,
    /\bprocess\.(env\S* \S*= |chdir|umask|on\(|emit|exitCode|kill\(process)/,
    /\bglobalThis\.\w+ = |Object\.(assign|defineProperty)\((process|globalThis)/,
    /'node:(async_hooks|module|v8)'/,
  ]
  const code = [...usedBy(filesWith('integration'))].filter(isTestCode)
  const changing = changesProcess.flatMap((pattern) => matching(code, pattern))
  expect(changing, 'name these, or the tests that use them, .isolated').toEqual([])
})

// hooks/no-time-limit.ts checks the tests themselves, but cannot see the limit of a hook.
test('no hook of a test in the background has a time limit of its own', () => {
  expect(matching(filesWith('slow', 'sim', 'sim.nightly'), /^\s*\}, [\dA-Z_]+\)$/m)).toEqual([])
})

test('every property test awaits its result, without which it would pass whatever happens', () => {
  expect(matching(TEST_FILES, /(?<!await )fc\.assert\(/)).toEqual([])
})

test('no test of npm test depends on a condition', () => {
  expect(matching(filesOf('quick'), /\.(skipIf|runIf)\(/)).toEqual([])
})

test('no test of CI takes new seeds, or asks for the commit', () => {
  expect(matching(filesOf('ci'), /firstNewSeed|rotatingShare|rev-parse/)).toEqual([])
})

test('CONTRIBUTING.md describes every stage of CI', () => {
  const names = TIERS.ci.stages.map(({ name }) => name)
  expect(names.filter((name) => !read('CONTRIBUTING.md').includes(`| \`${name}\` `))).toEqual([])
})
