import { CompactedError, CoppiceError } from '@coppice/protocol'
import { expect, test } from 'vitest'
import {
  CompactedError as OtherCompactedError,
  CoppiceError as OtherError,
} from '../../../packages/protocol/src/contracts/errors.ts'

test('instanceof recognizes errors from another copy of the package', () => {
  expect(OtherError).not.toBe(CoppiceError)
  for (const error of [
    new OtherError('no', { code: 'CLOSED', outcome: 'not-applied' }),
    new OtherCompactedError(1, 2),
    new CompactedError(1, 2),
  ])
    expect(error instanceof CoppiceError).toBe(true)
  expect(new CoppiceError('no', { code: 'CLOSED', outcome: 'not-applied' }) instanceof CompactedError).toBe(false)
  for (const other of [new Error('no'), undefined, null, 'no', { code: 'CLOSED' }])
    expect((other as unknown) instanceof CoppiceError).toBe(false)
})
