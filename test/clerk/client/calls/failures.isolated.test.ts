import { expect, test } from 'vitest'
import { refusedCall, SHED } from '../../../../packages/clerk/src/client/calls/failures.ts'
import { named } from '../../../../packages/clerk/src/client/calls/observed.ts'

test('a call that is shed creates only one error', async () => {
  const error = refusedCall('OVERLOADED', SHED)
  await expect(named('txn', undefined, () => Promise.reject(error))).rejects.toBe(error)
})
