// `coppice lock` and `coppice elect`, started while the cluster cannot be reached.
import { CoppiceError, type ErrorCode } from '@coppice/protocol'
import { afterEach, expect, test, vi } from 'vitest'
import { withDb } from '../../../packages/cli/src/base/context.js'
import { run } from '../../../packages/cli/src/run.js'

vi.mock('../../../packages/cli/src/base/context.js', async (original) => ({
  ...(await original<object>()),
  withDb: vi.fn(),
}))
vi.mock('../../../packages/cli/src/hold/note-aside.js')

afterEach(() => {
  vi.restoreAllMocks()
  process.exitCode = undefined
})

const failure = (code: ErrorCode) => new CoppiceError(code, { code, outcome: 'not-applied' })

test.each<[line: string, error: ErrorCode, attempts: number, waits: number[]]>([
  ['lock l', 'UNAVAILABLE', 3, [Infinity]],
  ['elect e', 'TIMEOUT', 3, [Infinity]],
  ['lock l --wait 1m --timeout 10s', 'OVERLOADED', 3, [40_000]],
  ['lock l --wait 15s', 'UNAVAILABLE', 2, []],
  ['lock l --wait 0s', 'UNAVAILABLE', 1, []],
  ['elect e --timeout 10s', 'UNAVAILABLE', 1, []],
  ['lock l', 'UNAUTHORIZED', 1, []],
])('"%s" meets %s for 20 s, makes %i attempts to connect, and then waits %j ms', async (line, error, ...expected) => {
  let attempts = 0
  const waits: number[] = []
  const acquire = (_name: string, { wait }: { wait: number }): Promise<never> => {
    waits.push(wait)
    return Promise.reject(failure('UNAVAILABLE'))
  }
  vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  vi.spyOn(performance, 'now').mockImplementation(() => 10_000 * attempts)
  vi.mocked(withDb).mockImplementation((_settings, _timeoutMs, work) => {
    attempts++
    return attempts < 3 ? Promise.reject(failure(error)) : work({ lock: acquire, elect: acquire } as never)
  })
  const code = await run(['node', 'coppice', ...line.split(' '), '--', 'true'])
  expect([attempts, waits]).toEqual(expected)
  expect(code).toBe(error === 'UNAUTHORIZED' ? 7 : 5)
})
