// Clusters of releases before the last are upgraded server by server under load.
import { test } from 'vitest'
import { expectRollingUpgrade, UPGRADE_MS } from '../../process/support/rolling-upgrade.js'

test.each(['0.2.0', '0.4.0'])(
  'a rolling upgrade from %s under load, with one rollback, fails no call',
  { timeout: UPGRADE_MS },
  (from) => expectRollingUpgrade(from),
)
