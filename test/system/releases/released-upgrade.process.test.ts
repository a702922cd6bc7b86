// A rolling upgrade from the previous release, under load.
import { test } from 'vitest'
import { until } from '../../kit/index.mjs'
import { CONFIG_SERVERS, NEWEST, REPLICAS, SLOW, startLoaded } from './rolling-upgrade.ts'

test('an upgrade without a hold fails no call, and ends in the newest format', SLOW, async () => {
  const { roll, finish, hasSwitched } = await startLoaded()
  await roll([...CONFIG_SERVERS, ...REPLICAS], 'today')
  await until(`the switch to ${NEWEST}`, hasSwitched)
  await finish()
})
