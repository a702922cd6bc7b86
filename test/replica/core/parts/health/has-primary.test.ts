// When a backup reports that it has a primary.
import { expect, test } from 'vitest'
import { REPLICATION } from '../../../../../packages/replica/src/core/tuning.ts'
import { startCluster } from '../../../support/setup.ts'

test('a backup has a primary until the heartbeat of an idle one would be overdue', () => {
  const { c } = startCluster()
  c.crash('a')
  const isLost = (): boolean => c.server('b').core!.stats.hasPrimary === 0
  expect(c.run(REPLICATION.quiescentHeartbeatMs, isLost)).toBe(false)
  expect(c.run(2_000, isLost)).toBe(true)
})
