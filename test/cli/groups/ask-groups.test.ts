import type { GroupView } from '@coppice/clerk'
import { expect, test } from 'vitest'
import { nextLeader } from '../../../packages/cli/src/groups/ask-groups.ts'

const C2 = { id: 'c2', address: 'c2:1' }
const adminWith = (...leaders: string[]) => ({
  getGroup: async () => ({ leader: leaders.shift() ?? '', state: { configServers: [C2] } }) as unknown as GroupView,
})

test('nextLeader waits for the end of an election', async () => {
  expect(await nextLeader(adminWith('', '', 'c2'), 60_000)).toEqual(C2)
})

test('nextLeader fails without a quorum', async () => {
  await expect(nextLeader(adminWith(), 50)).rejects.toThrow('the config service has no leader')
})
