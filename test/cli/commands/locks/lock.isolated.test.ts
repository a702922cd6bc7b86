// `coppice lock` and `coppice elect`, started while the cluster cannot be reached.
import { CoppiceError } from '@coppice/protocol'
import { afterEach, expect, test, vi } from 'vitest'
import { withDb } from '../../../../packages/cli/src/base/context.ts'
import { run } from '../../../../packages/cli/src/run.ts'

vi.mock('../../../../packages/cli/src/base/context.ts', async (original) => ({
  ...(await original<object>()),
  withDb: vi.fn(),
}))

afterEach(() => {
  vi.restoreAllMocks()
  process.exitCode = undefined
})

test.each(['lock l', 'lock l --wait 1m', 'elect e'])('"%s" exits with 5 if it cannot connect', async (line) => {
  vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  vi.mocked(withDb).mockRejectedValueOnce(
    new CoppiceError('no answer', { code: 'UNAVAILABLE', outcome: 'not-applied' }),
  )
  expect(await run(['node', 'coppice', ...line.split(' '), '--', 'true'])).toBe(5)
})
