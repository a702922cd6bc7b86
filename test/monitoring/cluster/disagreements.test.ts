// When the dashboard takes a disagreement with the config leader for a fault of the network.
import type { Liveness } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { Disagreements, withDown } from '../../../packages/monitoring/src/cluster/disagreements.ts'

const liveness = {
  configServers: { up: ['c1'], down: [] },
  groups: { main: { up: ['r1', 'r2'], down: ['r3'], timeoutMs: 1_000 } },
} as unknown as Liveness
const responding = (...ids: string[]) => ['c1', 'r1', 'r2', 'r3'].map((id) => ({ id, responds: ids.includes(id) }))

test('a disagreement is recent until both sides have had time to notice a change', () => {
  const disagreements = new Disagreements()
  expect(disagreements.recent(0, responding('c1', 'r2'), liveness)).toEqual(['r1'])
  expect(disagreements.recent(2_000, responding('c1', 'r2', 'r3'), liveness)).toEqual(['r1', 'r3'])
  expect(disagreements.recent(6_000, responding('c1', 'r2', 'r3'), liveness)).toEqual(['r3'])
  expect(disagreements.recent(7_000, responding('c1', 'r1', 'r2'), liveness)).toEqual([])
  expect(disagreements.recent(8_000, responding('c1', 'r2'), liveness)).toEqual(['r1'])
  expect(withDown(liveness, ['r1', 'r3']).groups['main']).toMatchObject({ up: ['r2'], down: ['r3', 'r1'] })
})
