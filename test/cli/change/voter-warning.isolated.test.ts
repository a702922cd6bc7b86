// The advice to raise the size after more members were named, for each kind of cluster.
import { beforeEach, expect, test, vi } from 'vitest'
import { askServers } from '../../../packages/server/src/base/ask-servers.ts'
import { withAdmin } from '../../../packages/cli/src/base/context.ts'
import { print } from '../../../packages/cli/src/base/output.ts'
import { warn } from '../../../packages/cli/src/base/warnings.ts'
import { changeMembers } from '../../../packages/cli/src/change/change-members.ts'

vi.mock('../../../packages/cli/src/base/http-way.ts', () => ({ httpWayTo: async () => ({}) }))
vi.mock('../../../packages/server/src/base/ask-servers.ts')
vi.mock('../../../packages/cli/src/base/context.ts')
vi.mock('../../../packages/cli/src/base/output.ts')
vi.mock('../../../packages/cli/src/base/warnings.ts')
vi.mock('@coppice/server/internal/base', async (original) => ({
  ...(await original<object>()),
  askNamedServer: async () => ({ nextIndex: 1 }),
}))

const ids = ['r1', 'r2', 'r3']
/** The ports of c1 and r1 are 10 apart, as on a host of `init`. */
const state = {
  group: 'main',
  params: {},
  members: ['r1', 'r2'],
  servers: ids.map((id, i) => ({ id, address: `127.0.0.1:${7111 + i}` })),
  configServers: [{ id: 'c1', address: '127.0.0.1:7101' }],
}
const reconfigure = () => changeMembers({} as never, { kind: 'to', ids }, false)

beforeEach(() => {
  vi.clearAllMocks()
  const admin = { getGroup: async () => ({ state, leader: 'c1' }), reconfigure: async () => ({ ok: true, epoch: 2 }) }
  vi.mocked(withAdmin).mockImplementation((_settings, _timeoutMs, run) => run(admin as never))
})

test.each([
  ['run', [expect.stringContaining('run "coppice size 3"')]],
  ['server', []],
  ['dev', []],
])('reconfigure advises a size only to hosts (started by coppice %s)', async (startedBy, expected) => {
  vi.mocked(askServers).mockResolvedValue({ answers: [{ value: { startedBy } }], failures: [] } as never)
  await reconfigure()
  expect(vi.mocked(warn).mock.calls.flat()).toEqual(expected)
})

test('reconfigure succeeds without that advice if the config servers fall silent after the change', async () => {
  vi.mocked(askServers).mockResolvedValue({ answers: [], failures: [{ error: new Error('refused') }] } as never)
  await reconfigure()
  expect(print).toHaveBeenCalledWith('epoch 2: r1, r2, r3')
  expect(warn).not.toHaveBeenCalled()
})
