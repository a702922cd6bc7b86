// Run the tests: node --test
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startEmbedded } from 'coppice/embedded'
import { simulate } from 'coppice/simulate'
import { seats } from './seats.mjs'

test('a seat is held once, also when the primary dies', async (t) => {
  const cluster = await startEmbedded({ machine: seats })
  t.after(() => cluster.close())
  const db = await cluster.connect({ timeout: '60s' })
  const calls = db.machine(seats)
  assert.equal(await calls.hold({ who: 'ada' }), true)
  await cluster.crash((await cluster.status()).primary)
  assert.equal(await calls.hold({ who: 'ada' }), false)
  assert.equal(await calls.free(), 2)
})

test('no seat is lost under crashes, partitions and pauses', async () => {
  await simulate(seats, {
    seeds: 5,
    workload: async (calls, { client }) => {
      if (await calls.hold({ who: client })) await calls.release({ who: client })
    },
    check: ({ free, holds }) => assert.equal(free + holds.size, 3),
  })
})
