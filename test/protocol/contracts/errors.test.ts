import { CompactedError, CoppiceError } from '@coppice/protocol'
import { expect, test } from 'vitest'
import type * as Errors from '../../../packages/protocol/src/contracts/errors.ts'

/** The query makes the loader evaluate the module once more. */
const COPY = '../../../packages/protocol/src/contracts/errors.ts?copy'
const { CompactedError: OtherCompactedError, CoppiceError: OtherError }: typeof Errors = await import(COPY)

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
