// The write pause in the dashboard's summary.
import type { Cause } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { longestRecentPause } from '../../../../packages/dashboard/src/browser/cluster/pause.ts'

const epochs = (...oldestFirst: [Cause, number | null][]) =>
  oldestFirst.map(([cause, writePauseMs], i) => ({ epoch: i + 1, cause, writePauseMs })).toReversed()

test.each([
  ['a failover and the epoch that adds a spare', epochs(['bootstrap', null], ['failover', 1_100], ['restore', 4]), 2],
  [
    'a failover and an epoch that is not measured yet',
    epochs(['failover', 1_100], ['restore', 4], ['restore', null]),
    1,
  ],
  ['a handover after an earlier failover', epochs(['failover', 1_100], ['restore', 4], ['operator', 3]), 3],
  ['a new group', epochs(['bootstrap', null]), undefined],
])('%s', (_, history, epoch) => {
  expect(longestRecentPause(history)?.epoch).toBe(epoch)
})
