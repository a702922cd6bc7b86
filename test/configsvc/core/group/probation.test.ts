// The probation of a member that is removed again after its return (PROTOCOL 2.8, S5).
import { expect, test } from 'vitest'
import { Probation, type Fault } from '../../../../packages/configsvc/src/core/group/probation.ts'

test.each<[string, Fault[], number, number[]]>([
  ['repeated timeouts double the short period', ['silent', 'silent'], 1_000, [500, 1_000]],
  ['timeouts soon after lag double the long period', ['slow', 'silent', 'silent'], 1_000, [5_000, 10_000, 20_000]],
  ['a failed join after lag doubles the long period', ['slow', 'failed'], 1_000, [5_000, 10_000]],
  [
    'earlier timeouts do not prolong the first period for lag',
    ['silent', 'silent', 'slow'],
    1_000,
    [500, 1_000, 5_000],
  ],
  ['a timeout between two periods for lag resets nothing', ['slow', 'silent', 'slow'], 30_000, [5_000, 500, 10_000]],
  ['each kind of fault doubles its own period', ['stuck', 'slow', 'stuck', 'slow'], 1_000, [500, 5_000, 1_000, 10_000]],
  ['a timeout long after lag is a new fault', ['slow', 'silent'], 30_000, [5_000, 500]],
])('%s', (_title, faults, memberForMs, expected) => {
  const probation = new Probation()
  let now = 0
  const periods = faults.map((fault) => {
    const removedAt = now
    probation.add(now, 'r3', fault)
    for (; probation.until('r3') === Infinity; now += 100) probation.observe(now, 'r3', true, true)
    now += memberForMs
    return probation.until('r3') - removedAt
  })
  expect(periods).toEqual(expected)
})

test('a slow server on probation that fails to join a stopped group must wait, so that another is tried', () => {
  const probation = new Probation()
  probation.add(0, 'r3', 'slow')
  probation.add(100, 'r3', 'failed')
  expect(probation.until('r3')).toBe(600)
})
