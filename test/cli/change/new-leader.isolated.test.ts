// A new config leader lists a server as neither up nor down until it has heard from it or its timeout has passed. The
// commands that change several groups must find all of them meanwhile, also with a token of `main` alone.
import { beforeEach, expect, test, vi } from 'vitest'
import { askRoute } from '../../../packages/server/src/base/ask-http.ts'
import { askServers } from '../../../packages/server/src/base/ask-servers.ts'
import { withAdmin } from '../../../packages/cli/src/base/context.ts'
import { groupsAlike } from '../../../packages/cli/src/change/standbys.ts'
import { planHostRemoval } from '../../../packages/cli/src/groups/remove-host.ts'

vi.mock('../../../packages/server/src/base/ask-http.ts', () => ({ askRoute: vi.fn() }))
vi.mock('../../../packages/cli/src/base/http-way.ts', () => ({ httpWayTo: async () => ({}) }))
vi.mock('../../../packages/server/src/base/ask-servers.ts')
vi.mock('../../../packages/cli/src/base/context.ts')
vi.mock('@coppice/server/internal/base', async (original) => ({
  ...(await original<object>()),
  askNamedServer: async () => ({ silence: 'refused' }),
}))

const members = ['r1', 'r2']
const registered: Record<string, string[]> = {
  main: [...members, 'r3'],
  orders: [...members, 'r3'],
  pair: members,
  dedicated: ['d1', 'd2', 'd3'],
}
const serverOf = (id: string) => ({ id, address: `${id}.test:7101` })
const membersOf = (group: string) => registered[group]!.slice(0, 2)
const viewOf = (group: string) => ({
  leader: 'c1',
  state: {
    group,
    members: membersOf(group),
    servers: registered[group]!.map(serverOf),
    configServers: [serverOf('c1')],
    formerConfigServers: [],
  },
})

/** The leader has heard only from the members. At its first answer, it has loaded only the groups in `first`. */
function elect(first: string[], down: string[] = []): void {
  const statsOf = (names: string[]) => {
    const groups = Object.fromEntries(
      names.map((name) => {
        const unclassified = registered[name]!.slice(2).filter((id) => !down.includes(id))
        return [name, { members: membersOf(name), up: membersOf(name), down, unclassified }]
      }),
    )
    const liveness = { configServers: { up: ['c1'], down: [] }, groups }
    return { isLeader: 1, hasAllGroups: names.length === Object.keys(registered).length, groups, liveness }
  }
  const answerOf = (names: string[]) => ({ config: statsOf(names) }) as never
  vi.mocked(askServers).mockResolvedValue({ answers: [{ value: statsOf(first).liveness }], failures: [] } as never)
  vi.mocked(askRoute)
    .mockResolvedValue(answerOf(Object.keys(registered)))
    .mockResolvedValueOnce(answerOf(first))
}

beforeEach(() => {
  vi.resetAllMocks()
  vi.mocked(withAdmin).mockImplementation(({ group = 'main' }, _timeoutMs, run) => {
    if (group !== 'main') throw new Error(`the token is not known in group ${group}`)
    return run({ getGroup: async () => viewOf(group) } as never)
  })
})

const STAGES = [
  ['all groups', Object.keys(registered)],
  ['only the first group', ['main']],
] as const

test.each(STAGES)('host remove finds every group of a lost replica when the leader has loaded %s', async (_, first) => {
  elect([...first])
  expect(await planHostRemoval({} as never, ['r3'])).toMatchObject({ replicas: ['r3'], groups: ['orders', 'main'] })
})

test.each(STAGES)('host remove finds a dedicated replica when the leader has loaded %s', async (_, first) => {
  elect([...first])
  expect(await planHostRemoval({} as never, ['d3'])).toMatchObject({ replicas: ['d3'], groups: ['dedicated', 'main'] })
})

test.each(STAGES)(
  'a new standby is given to every group that it hosts when the leader has loaded %s',
  async (_, first) => {
    elect([...first])
    expect(await groupsAlike({} as never, viewOf('main') as never, members, ['r3'])).toEqual(['orders'])
  },
)

test('a new standby is not given to a group in which it is down', async () => {
  elect(Object.keys(registered), ['r3'])
  expect(await groupsAlike({} as never, viewOf('main') as never, members, ['r3'])).toEqual([])
})
