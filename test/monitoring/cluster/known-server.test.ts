// The polls of one server for the dashboard.
import { setImmediate } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import type { Summary } from '@coppice/protocol/internal/routes'
import { KnownServer } from '../../../packages/monitoring/src/cluster/known-server.ts'

test('a request that arrives during the first poll gets the answer of that poll', async () => {
  const summary = { run: 'a', events: [], checkup: { nowMs: 0 } } as unknown as Summary
  const ask = vi.fn(() => setImmediate(summary))
  const server = new KnownServer({ id: 'r1', kind: 'replica', address: '' }, ask, () => undefined)
  void server.look()
  await server.look()
  expect(server.last).toBe(summary)
  expect(ask).toHaveBeenCalledOnce()
})
