// The simulator's bounds for the expiry of a holder, against times that are worked out from the manual.
import type { ShortTrouble } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { HolderBounds } from '../../../packages/sim/src/oracle/holder-bounds.ts'

type Trouble = [stalledAt: number, endsAt: number, short?: ShortTrouble]

/** The earliest and the latest expiry of a holder with a ttl of 10 s that was last renewed at 0. */
function boundsAfter(troubles: Trouble[], isLease = false): number[] {
  const bounds = new HolderBounds()
  for (const [stalledAt, endsAt, short] of troubles) bounds.trouble(endsAt, stalledAt, short)
  const holder = { isLease, ttlMs: 10_000, expiry: 10_001 }
  return [bounds.earliest(holder), bounds.latest(holder)]
}

const storms = (from: number, to: number): Trouble[] =>
  Array.from({ length: (to - from) / 5_000 + 1 }, (_, i) => [from + i * 5_000, from + i * 5_000])

test('without trouble, a holder expires one ttl after its renewal', () => {
  expect(boundsAfter([])).toEqual([10_001, 10_001])
})

test('short trouble adds two seconds, or a longer stall and half a second, but never more than a ttl', () => {
  expect(boundsAfter([[5_000, 5_800, 'delay']])).toEqual([12_001, 12_001])
  expect(boundsAfter([[5_000, 7_500, 'delay']])).toEqual([12_001, 13_001])
  expect(boundsAfter([[0, 800, 'delay']])).toEqual([10_801, 10_801])
})

test('the ttl counts again after an outage or a storm, and for a lease also after a failover', () => {
  expect(boundsAfter([[5_000, 9_000, 'delay']])).toEqual([19_001, 19_001])
  expect(boundsAfter([[9_000, 9_000]])).toEqual([19_001, 19_001])
  expect(boundsAfter([[8_500, 9_000, 'failover']], true)).toEqual([19_001, 19_001])
  expect(boundsAfter([[8_500, 9_000, 'failover']])).toEqual([12_001, 12_001])
})

test('a dead holder is freed a minute late at most, not counting the time in which nobody is served', () => {
  expect(boundsAfter(storms(5_000, 100_000))).toEqual([70_001, 70_001])
  const aroundStall = (from: number) =>
    boundsAfter([...storms(5_000, from), [from, 30_000], ...storms(30_000, 100_000)])
  expect(aroundStall(20_000)).toEqual([77_001, 80_001])
  // This stall begins before the expiry, so the minute begins at its end.
  expect(aroundStall(10_000)).toEqual([87_001, 90_000])
})

test('a stall that is logged twice counts once', () => {
  const stall: Trouble[] = [
    [20_000, 25_000],
    [20_000, 30_000],
  ]
  expect(boundsAfter([...storms(5_000, 20_000), ...stall, ...storms(30_000, 100_000)])).toEqual([77_001, 80_001])
})
