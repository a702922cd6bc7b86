// The warnings of the commands that remove members, for given answers of the config leader.
import { beforeEach, expect, test, vi } from 'vitest'
import { askRoute, tryRoute } from '../../../packages/server/src/base/ask-http.ts'
import { askServers } from '../../../packages/server/src/base/ask-servers.ts'
import { withAdmin } from '../../../packages/cli/src/base/context.ts'
import { note, print } from '../../../packages/cli/src/base/output.ts'
import { changeMembers } from '../../../packages/cli/src/change/change-members.ts'
import { planHostRemoval } from '../../../packages/cli/src/groups/remove-host.ts'
import { historyFindings } from '../../../packages/monitoring/src/diagnosis/availability/history.ts'

vi.mock('../../../packages/server/src/base/ask-http.ts', () => ({ askRoute: vi.fn(), tryRoute: vi.fn() }))
vi.mock('../../../packages/cli/src/base/http-way.ts', () => ({ httpWayTo: async () => ({}) }))
vi.mock('../../../packages/server/src/base/ask-servers.ts')
vi.mock('../../../packages/cli/src/base/context.ts')
vi.mock('../../../packages/cli/src/base/output.ts')
vi.mock('@coppice/server/internal/base', async (original) => ({
  ...(await original<object>()),
  askNamedServer: async (_admin: unknown, _kind: unknown, { id }: { id: string }) =>
    id === 'r1' ? { silence: 'refused' } : { nextIndex: 1 },
}))

const members = ['r2', 'r3', 'r4']
const serverOf = (id: string) => ({ id, address: `${id}.test:7101` })
const state = {
  group: 'main',
  params: {},
  members: ['r1', 'r2', 'r3'],
  servers: ['r1', ...members].map(serverOf),
  configServers: [serverOf('c1')],
}
const warnings = () => vi.mocked(note).mock.calls.flatMap(([line]) => (line.startsWith('warning') ? line : []))
const reconfigure = () => changeMembers({} as never, { kind: 'to', ids: members }, false)

function livenessWith(lacking: string[]) {
  const missingHistory = lacking.map((id) => ({ id, bytes: 1 }))
  const main = { members, wanted: 3, up: members, down: ['r1'], eligible: [], missingHistory }
  return { configServers: { up: ['c1'], down: [] }, groups: { main } }
}

beforeEach(() => {
  vi.clearAllMocks()
  const admin = { getGroup: async () => ({ state, leader: 'c1' }), reconfigure: async () => ({ ok: true, epoch: 2 }) }
  vi.mocked(withAdmin).mockImplementation((_settings, _timeoutMs, run) => run(admin as never))
})

test.each([
  [['r4'], []],
  [['r3', 'r4'], [expect.stringContaining('r2 is the only member that holds all of it')]],
])('reconfigure warns only if fewer than two members hold the history (%j lack it)', async (lacking, expected) => {
  vi.mocked(tryRoute).mockResolvedValue(livenessWith(lacking) as never)
  await reconfigure()
  expect(warnings()).toEqual(expected)
})

test('reconfigure succeeds if the leader falls silent after the change', async () => {
  vi.mocked(tryRoute).mockResolvedValue(undefined)
  await reconfigure()
  expect(print).toHaveBeenCalledWith('epoch 2: r2, r3, r4')
})

test.each([
  [['r3', 'r4'], []],
  [members, [expect.stringContaining('old values that are only on r1')]],
])('host remove warns only if no member holds the history (%j lack it)', async (lacking, expected) => {
  vi.mocked(askServers).mockResolvedValue({ answers: [{ value: livenessWith(lacking) }], failures: [] } as never)
  const config = { liveness: livenessWith(lacking) }
  vi.mocked(askRoute).mockResolvedValue({ config } as never)
  expect(await planHostRemoval({} as never, ['r1'])).toMatchObject({ replicas: ['r1'] })
  expect(warnings()).toEqual(expected)
})

test.each([1, 2, 3])('the finding names the silent server that can stall the copy at %i members', (count) => {
  const [finding] = historyFindings(livenessWith(members.slice(0, count)).groups)
  expect(finding!.next).toContain('start r1 again; "coppice host remove"')
})
