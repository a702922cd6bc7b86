// The last two releases' own tests of the public API, unchanged, against today's built packages.
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { runNode } from '../../kit/command.mjs'
import { problemsOf, type Result } from '../../released/api/compare.js'
import { CORRECTED, INTERNAL } from '../../released/api/differences.js'
import { AREAS } from '../../released/api/select.mjs'
import { RELEASES } from '../../released/archive.mjs'

const RELEASED = join(import.meta.dirname, '../../released')
const TESTED = RELEASES.slice(-2)
const LISTED = [...CORRECTED, ...INTERNAL]
const TIMEOUT_MS = 1_200_000

/** These files take about half of the CPU time, so only the newest release's copies of them run. */
const EXPENSIVE = [
  'clerk/exactly-once',
  'embedded/copies',
  'embedded/write-order',
  'machine/simulate',
  'machine/topic-watch',
  'machine/troubled-calls',
  'mergeable/large-values',
  'mergeable/laws',
  'mergeable/offline-copies',
]

test.each(TESTED)(
  'the tests of %s pass, except for the listed differences',
  { timeout: TIMEOUT_MS },
  async (release) => {
    const advice = `run node test/released/api/make.mjs ${release} COMMIT`
    expect(existsSync(join(RELEASED, release, 'tests.json.gz')), advice).toBe(true)
    const dir = mkdtempSync(join(tmpdir(), 'coppice-released-api-'))
    onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
    const filters = release === TESTED.at(-1) ? [] : EXPENSIVE.map((name) => `!${name}.test.ts`)
    const { err } = await runNode([join(RELEASED, 'api/vitest-main.mjs'), release, dir, ...filters], {
      timeoutMs: TIMEOUT_MS,
    })
    expect(existsSync(join(dir, 'results.json')), err).toBe(true)
    const results: Result[] = JSON.parse(readFileSync(join(dir, 'results.json'), 'utf8'))
    const listed = LISTED.filter((each) => each.release === release)
    expect(problemsOf(results, listed)).toEqual([])
    expect(new Set(results.map(({ file }) => file.split('/')[0]))).toEqual(new Set(Object.keys(AREAS)))
  },
)

test('every listed difference belongs to a release whose tests run', () => {
  expect(LISTED.filter(({ release }) => !TESTED.includes(release))).toEqual([])
})

test('a listed difference excuses only its own failure, and must occur', () => {
  const failure = { file: 'a.test.ts', title: 'a', state: 'failed', line: 7, error: 'expected 1 to be 2' }
  const listed = [{ ...failure, release: '0.4.0', titles: ['a'], reason: 'One is correct.' }]
  expect(problemsOf([failure], listed)).toEqual([])
  expect(problemsOf([failure, failure], listed)).toHaveLength(1)
  expect(problemsOf([{ ...failure, state: 'passed' }], listed)).toHaveLength(1)
  expect(problemsOf([{ ...failure, state: 'skipped' }], [])).toHaveLength(1)
  for (const other of [{ file: 'b.test.ts' }, { title: 'b' }, { line: 8 }, { error: 'expected 3 to be 2' }])
    expect(problemsOf([{ ...failure, ...other }], listed)).toHaveLength(2)
})
