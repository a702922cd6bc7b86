import type { AdminClient } from '@coppice/clerk'
import { expect, test } from 'vitest'
import { membersAtOneIndex, scrubStore } from '../../../packages/cli/src/commands/inspect/verify.js'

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

test('verify accepts a member of an earlier release, which does not check its files', async () => {
  const admin = { scrub: async () => undefined } as unknown as AdminClient
  expect(await scrubStore(admin, 'r1', 'r1:1', Infinity)).toMatchObject({ checked: false, problems: [] })
})

test('verify fails at its timeout while a member is repairing', async () => {
  const admin = { scrub: async () => ({ state: 'repairing' }) } as unknown as AdminClient
  await expect(scrubStore(admin, 'r1', 'r1:1', 0)).rejects.toThrow('r1 is still repairing')
})

test('verify outlasts its timeout while a member makes progress', async () => {
  let progress = 0
  const scrub = async () => ({ state: progress < 5 ? 'reading' : 'done', progress: progress++ })
  expect(await scrubStore({ scrub } as unknown as AdminClient, 'r1', 'r1:1', 300)).toMatchObject({ checked: true })
})
