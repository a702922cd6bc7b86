// Every test file belongs to one stage, and keeps the rules of its tier.
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { testFiles, TIERS } from '../../runner/tiers.mjs'

const read = (file: string) => readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8')
/** A stage for another version of Node only repeats files. */
const filesOf = (tier: keyof typeof TIERS) =>
  TIERS[tier].stages.filter(({ node }) => node === undefined).flatMap(({ folders }) => testFiles(folders))
const matching = (files: string[], pattern: RegExp) =>
  files.filter((file) => !import.meta.url.endsWith(file) && pattern.test(read(file)))

test('every test file runs in exactly one stage of CI or one nightly shard', () => {
  expect([...filesOf('ci'), ...filesOf('nightly')].sort()).toEqual(testFiles(['.']))
})

test('CI begins with the stages of npm test', () => {
  expect(TIERS.ci.stages.slice(0, TIERS.quick.stages.length)).toEqual(TIERS.quick.stages)
})

test('the tests that share a worker replace no module or global, and start no process or server', () => {
  const impure = /\bvi\.(mock|doMock|useFakeTimers|stub)|'node:(child_process|net|tls|https?)'|startEmbedded|mkdtemp/
  expect(matching(testFiles(['unit', 'slow-unit']), impure), 'these belong in test/integration').toEqual([])
})

test('no test of npm test depends on a condition', () => {
  expect(matching(filesOf('quick'), /\.(skipIf|runIf)\(/)).toEqual([])
})

test('no test of CI takes new seeds, or asks for the commit', () => {
  expect(matching(filesOf('ci'), /firstNewSeed|rev-parse/)).toEqual([])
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
