// One way to write a duration, whatever takes it.
import { parseDuration, parseStoredDuration, positiveDuration } from '@coppice/protocol'
import { textKv } from '@coppice/vkv/core'
import { expect, test } from 'vitest'
import { durationOption } from '../../../packages/cli/src/base/options.ts'
import { World } from '../../vkv/support/memory-clerk.ts'

const SPELLINGS: readonly (readonly [number | string, number])[] = [
  [250, 250],
  ['250ms', 250],
  [' 10 s ', 10_000],
  ['1.5m', 90_000],
  ['1h', 3_600_000],
  ['90d', 7_776_000_000],
]
const NONE = ['250', ' 1.5 ', '', 's', '-1s', '10 days', 'soon', -1, NaN]

test('parseDuration reads every spelling', () => {
  for (const [written, ms] of SPELLINGS) expect([written, parseDuration(written)]).toEqual([written, ms])
  expect(NONE.map(parseDuration)).toEqual(NONE.map(() => undefined))
})

test('a stored duration without a unit means milliseconds', () => {
  expect(['250', '2s', 'soon'].map(parseStoredDuration)).toEqual([250, 2_000, undefined])
})

test('parseDuration accepts zero, and positiveDuration rejects it', () => {
  expect([0, '0', '0s'].map(parseDuration)).toEqual([0, 0, 0])
  expect([0, '0', '0s'].map(positiveDuration)).toEqual([undefined, undefined, undefined])
})

test.each(SPELLINGS)('the duration %j means the same to the command, the clerk and the store', async (written, ms) => {
  expect([durationOption(typeof written === 'number' ? `${written}ms` : written), positiveDuration(written)]).toEqual([
    ms,
    ms,
  ])
  const world = new World(1)
  const kv = textKv(world.client(), world.ports)
  await world.run(kv.put('a', '1', { ttl: written, timeout: '10 s' }))
  expect(world.driven.machine.lifetimes.table.count).toBe(1)
})
