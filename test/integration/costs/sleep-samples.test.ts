// The reads of /proc by which the value files tell a slow disk from a busy host.
import { readSync } from 'node:fs'
import { expect, test, vi } from 'vitest'
import { ThreadSleeps } from '../../../packages/replica/src/shell/values/thread-sleeps.js'

vi.mock('node:fs', { spy: true })

test.runIf(process.platform === 'linux')('fast reads soon take no samples, and a delayed one resumes them', () => {
  const sleeps = new ThreadSleeps()
  const samplesOf = (reads: number): number => {
    vi.mocked(readSync).mockClear()
    for (let n = 0; n < reads; n++) sleeps.beforeRead(n, true)
    return vi.mocked(readSync).mock.calls.length
  }
  expect(samplesOf(1_000)).toBe(64)
  expect(sleeps.mayHaveSlept()).toBe(true)
  expect(samplesOf(10)).toBe(10)
})
