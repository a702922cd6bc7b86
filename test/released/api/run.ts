// Runs a release's archived tests from inside a test.
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'vitest'
import { runNode } from '../../kit/command.mjs'
import { problemsOf, type Result } from './compare.js'
import { CORRECTED, INTERNAL } from './differences.js'
import { AREAS } from './select.mjs'

const RELEASED = join(import.meta.dirname, '..')
export const TIMEOUT_MS = 1_200_000

/** These files take about half of the CPU time, so they get one of two cores. */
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
].map((name) => `${name}.test.ts`)

/** Expects all tests of the release to pass, except for the listed differences. */
export async function expectReleasedTests(release: string): Promise<void> {
  const halves = [EXPENSIVE, EXPENSIVE.map((file) => `!${file}`)]
  const [expensive, others] = await Promise.all(halves.map((filters) => runReleasedTests(release, filters)))
  const listed = [...CORRECTED, ...INTERNAL].filter((each) => each.release === release)
  expect(problemsOf([...expensive!, ...others!], listed)).toEqual([])
  expect(new Set(expensive!.map(({ file }) => file))).toEqual(new Set(EXPENSIVE))
  expect(new Set(others!.map(({ file }) => file.split('/')[0]))).toEqual(new Set(Object.keys(AREAS)))
}

/** vitest-main.mjs describes the filters. */
async function runReleasedTests(release: string, filters: readonly string[]): Promise<Result[]> {
  const advice = `run node test/released/api/make.mjs ${release} COMMIT`
  expect(existsSync(join(RELEASED, release, 'tests.json.gz')), advice).toBe(true)
  const dir = mkdtempSync(join(tmpdir(), 'coppice-released-api-'))
  try {
    const { err } = await runNode([join(RELEASED, 'api/vitest-main.mjs'), release, dir, ...filters], {
      timeoutMs: TIMEOUT_MS,
    })
    expect(existsSync(join(dir, 'results.json')), err).toBe(true)
    return JSON.parse(readFileSync(join(dir, 'results.json'), 'utf8'))
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
}
