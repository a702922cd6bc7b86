// The list of groups, which a backup relies on, while the config leader changes.
import type { GroupView } from '@coppice/clerk'
import { expect, test, vi } from 'vitest'
import { askRoute } from '../../../packages/server/src/base/ask-http.ts'
import { allGroups } from '../../../packages/cli/src/groups/ask-groups.ts'

const viewWith = vi.hoisted(() => (leader: string) => {
  const configServers = ['c1', 'c2'].map((id) => ({ id, address: `${id}.test:7101` }))
  return { leader, state: { configServers } } as unknown as GroupView
})
vi.mock('../../../packages/server/src/base/ask-http.ts', () => ({ askRoute: vi.fn() }))
vi.mock('../../../packages/cli/src/base/http-way.ts', () => ({ httpWayTo: async () => ({}) }))
vi.mock('../../../packages/cli/src/base/context.ts', () => ({
  withAdmin: (_settings: unknown, _ms: number, work: (admin: object) => unknown) =>
    work({ getGroup: async () => viewWith('c2') }),
}))

const answer = (config: object) => ({ config }) as never

test('the list comes neither from a former leader, nor from one that has yet to recommit a group', async () => {
  vi.mocked(askRoute)
    .mockResolvedValueOnce(answer({ isLeader: 0, groups: {} }))
    .mockResolvedValueOnce(answer({ isLeader: 1, hasAllGroups: false, groups: { main: {} } }))
    .mockResolvedValueOnce(answer({ isLeader: 1, hasAllGroups: true, groups: { main: {}, seats: {} } }))
  expect([...(await allGroups({} as never, viewWith('c1'))).keys()]).toEqual(['main', 'seats'])
  expect(vi.mocked(askRoute).mock.calls.map(([address]) => address.slice(0, 2))).toEqual(['c1', 'c2', 'c2'])
})

test('without a complete list, the request fails', async () => {
  vi.mocked(askRoute).mockResolvedValue(answer({ isLeader: 0, groups: {} }))
  await expect(allGroups({} as never, viewWith('c1'))).rejects.toThrow('cannot list the groups')
})
