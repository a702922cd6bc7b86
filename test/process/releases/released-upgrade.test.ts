// A cluster of the last release is upgraded server by server under load.
import { test } from 'vitest'
import { RELEASES } from '../../released/archive.mjs'
import { expectRollingUpgrade, UPGRADE_MS } from '../support/rolling-upgrade.js'

test(
  'a rolling upgrade from the last release under load, with one rollback, fails no call',
  { timeout: UPGRADE_MS },
  () => expectRollingUpgrade(RELEASES.at(-1)!),
)
