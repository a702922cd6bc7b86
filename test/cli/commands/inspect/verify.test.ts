import type { AdminClient } from '@coppice/clerk'
import { expect, test } from 'vitest'
import { membersAtOneIndex, scrubStore, verdictOf } from '../../../../packages/cli/src/commands/inspect/verify.ts'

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

test('verify accepts a member without a disk, which has no files to check', async () => {
  const admin = { scrub: async () => undefined } as unknown as AdminClient
  expect(await scrubStore(admin, 'r1', 'r1:1', Infinity)).toMatchObject({ checked: false, problems: [] })
})

test('verify fails at its timeout while a member is repairing', async () => {
  const admin = { scrub: async () => ({ state: 'repairing' }) } as unknown as AdminClient
  await expect(scrubStore(admin, 'r1', 'r1:1', 0)).rejects.toThrow('r1 is still repairing')
})

test('verify names a member that dies while it checks its files, and keeps the code of the error', async () => {
  const refused = Object.assign(new Error('connection refused'), { code: 'UNAVAILABLE' })
  const scrub = async (_address: string, since: number) =>
    since === 0 ? { state: 'reading', since: 1 } : Promise.reject(refused)
  await expect(scrubStore({ scrub } as unknown as AdminClient, 'r2', 'r2:1', Infinity)).rejects.toMatchObject({
    code: 'UNAVAILABLE',
    message: 'r2 stopped answering while it checked its files, and may have died: connection refused',
  })
})

test('the verdict of verify tells intact, repaired and unchecked members apart', () => {
  const store = { checked: true, damaged: 0, repairs: 0, problems: [] }
  const stores = [
    { ...store, id: 'r1' },
    { ...store, id: 'r2', repairs: 1 },
    { ...store, id: 'r3', checked: false },
  ]
  expect(verdictOf(stores)).toMatch(
    /^All 3 members have the same state\. .* r1 are intact\. .* r2 had damage.* r3 were not checked/,
  )
})

test('verify outlasts its timeout while a member makes progress', async () => {
  let progress = 0
  const scrub = async () => ({ state: progress < 5 ? 'reading' : 'done', progress: progress++ })
  expect(await scrubStore({ scrub } as unknown as AdminClient, 'r1', 'r1:1', 300)).toMatchObject({ checked: true })
})
