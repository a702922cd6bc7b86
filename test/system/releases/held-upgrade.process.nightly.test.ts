// A rolling upgrade from the previous release and the way back, under load.
import { expect, test } from 'vitest'
import { until } from '../../kit/index.mjs'
import { PREVIOUS } from '../support/released-packages.ts'
import { CONFIG_SERVERS, REPLICAS, SLOW, startLoaded } from './rolling-upgrade.ts'

test('an upgrade with a hold and the downgrade fail no call', SLOW, async () => {
  const { roll, finish, hasSwitched, status } = await startLoaded()
  await roll([...CONFIG_SERVERS, ...REPLICAS], 'today', PREVIOUS)
  await until('the hold', async () =>
    (await status()).includes(`downgrade: possible to ${PREVIOUS}; held at ${PREVIOUS} by r1, r2, r3`),
  )
  await roll([...REPLICAS, ...CONFIG_SERVERS], 'released')
  await finish()
  expect(hasSwitched()).toBe(false)
})
