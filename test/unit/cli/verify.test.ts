import type { AdminClient } from '@coppice/clerk'
import { expect, test } from 'vitest'
import { membersAtOneIndex } from '../../../packages/cli/src/commands/inspect/verify.js'

/** A group of one member, which is not the primary for its first `refusals` requests. */
function adminWith(refusals: number): AdminClient {
  const state = { group: 'main', members: ['r1'], servers: [{ id: 'r1', address: 'r1:1' }] }
  const hash = async () => (refusals-- > 0 ? { state: 'notPrimary' } : { state: 'done', index: 7, hash: 'abc' })
  return { getGroup: async () => ({ state }), hash } as unknown as AdminClient
}

test('verify waits for the primary during a failover', async () => {
  expect(await membersAtOneIndex(adminWith(8), 120_000)).toEqual([{ id: 'r1', index: 7, hash: 'abc' }])
})

test('verify fails at its timeout without a primary', async () => {
  await expect(membersAtOneIndex(adminWith(Infinity), 200)).rejects.toThrow('could not compare the members')
})
