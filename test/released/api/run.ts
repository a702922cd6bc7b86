// Runs a release's archived tests from inside a test.
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'vitest'
import { runNode } from '../../kit/command.mjs'
import { testsOf } from '../archive.mjs'
import { problemsOf, type Result } from './compare.js'
import { CORRECTED, INTERNAL } from './differences.js'
import { KNOWN_PROBLEMS } from './known-problems.js'

const RELEASED = join(import.meta.dirname, '..')
export const TIMEOUT_MS = 1_200_000
export const LISTED = [...CORRECTED, ...INTERNAL, ...KNOWN_PROBLEMS]

/**
 * Expects the tests of the release to pass, except for the listed differences. A file is left out if `runsElsewhere` returns
 * the same source for its path.
 */
export async function expectReleasedTests(
  release: string,
  runsElsewhere: (path: string) => string | undefined = () => undefined,
): Promise<void> {
  const paths = [...testsOf(release)].filter(([path, source]) => runsElsewhere(path) !== source).map(([path]) => path)
  // Results and differences name a file without the folder of its stage.
  const files = new Set(paths.map((path) => path.split('/').slice(2).join('/')))
  const results = paths.length === 0 ? [] : await runReleasedTests(release, paths)
  const listed = LISTED.filter((each) => each.release === release && files.has(each.file))
  expect(problemsOf(results, listed)).toEqual([])
  expect(new Set(results.map(({ file }) => file))).toEqual(files)
}

async function runReleasedTests(release: string, paths: readonly string[]): Promise<Result[]> {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-released-api-'))
  try {
    const { err } = await runNode([join(RELEASED, 'api/vitest-main.mjs'), release, dir, ...paths], {
      timeoutMs: TIMEOUT_MS,
    })
    expect(existsSync(join(dir, 'results.json')), err).toBe(true)
    return JSON.parse(readFileSync(join(dir, 'results.json'), 'utf8'))
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
}
