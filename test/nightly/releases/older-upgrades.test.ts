// Clusters of releases before the last are upgraded server by server under load.
import { test } from 'vitest'
import { expectRollingUpgrade, UPGRADE_MS } from '../../process/support/rolling-upgrade.js'
import { RELEASES } from '../../released/archive.mjs'

// 0.1.0 has no user-defined machines. released.test.ts upgrades a cluster of that release.
test.each(RELEASES.slice(1, -1))(
  'a rolling upgrade from %s under load, with one rollback, fails no call',
  { timeout: UPGRADE_MS },
  (from) => expectRollingUpgrade(from),
)
