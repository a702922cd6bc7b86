// The time that doctor gives a server for its answers.
import { expect, test, vi } from 'vitest'
import { askRoute, tryRoute } from '../../../packages/server/src/base/ask-http.ts'
import { ServerQueries } from '../../../packages/cli/src/inspection/server-queries.ts'

vi.mock('../../../packages/server/src/base/ask-http.ts', () => ({ askRoute: vi.fn(), tryRoute: vi.fn() }))
vi.mock('../../../packages/cli/src/base/http-way.ts', () => ({ httpWayTo: async () => ({}) }))
vi.mock('../../../packages/cli/src/base/context.ts', () => ({ wayTo: async () => ({ options: {} }) }))
vi.mock('../../../packages/server/src/security/secure/ask-security.ts', () => ({ authModeAt: async () => null }))
vi.mock('@coppice/clerk', () => ({ connectAdmin: () => ({ status: async () => ({}) }) }))

test('on a busy host, doctor waits as long for the events as for the other answers', async () => {
  vi.mocked(askRoute).mockRejectedValue(new Error('timed out'))
  const clock = vi.spyOn(performance, 'now').mockReturnValue(9_000)
  const queries = await ServerQueries.begin({} as never, 'full').finally(() => clock.mockRestore())
  await queries.of({ id: 'c1', kind: 'config', address: 'c1.test:7101' } as never)
  expect(vi.mocked(askRoute).mock.calls).toMatchObject([['c1.test:7101', '/events', {}, { withinMs: 9_000 }]])
  expect(vi.mocked(tryRoute).mock.calls).toEqual([['c1.test:7101', '/process', {}, 9_000]])
})
