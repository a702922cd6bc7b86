// The durations in the options of the store's calls.
import { textKv } from '@coppice/vkv/core'
import { expect, test } from 'vitest'
import { SPELLINGS } from '../../../protocol/support/spellings.ts'
import { World } from '../../support/memory-clerk.ts'

test.each(SPELLINGS)('a put takes the ttl %j', async (written) => {
  const world = new World(1)
  const kv = textKv(world.client(), world.ports)
  await world.run(kv.put('a', '1', { ttl: written, timeout: '10 s' }))
  expect(world.driven.machine.lifetimes.table.count).toBe(1)
})
