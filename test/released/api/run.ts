// Runs a release's archived tests from inside a test.
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'vitest'
import { runNode } from '../../kit/command.mjs'
import type { Result } from './compare.js'

const RELEASED = join(import.meta.dirname, '..')
export const TIMEOUT_MS = 1_200_000

/** These files take about half of the CPU time, so CI runs only the newest release's copies of them. */
export const EXPENSIVE = [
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

/** vitest-main.mjs describes the filters. */
export async function runReleasedTests(release: string, filters: readonly string[]): Promise<Result[]> {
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
