// Tests which trouble the primary logs as a storm (PROTOCOL 6, rule G1).
import { expect, test } from 'vitest'
import { Trouble } from '../../../packages/replica/src/core/parts/writes/trouble.js'

test.each([
  [2_000, 59_000, 'storm'],
  [2_000, 60_000, 'delay'],
  [1_999, 1_000, 'delay'],
])('with %i holders, a short backlog %i ms after a backup has left is a %s', (holders, afterMs, harm) => {
  const step = { now: 0 }
  const role = { leading: true, meta: { epoch: 2 }, primary: 'a', members: ['a', 'b'], formerMembers: ['a', 'b', 'c'] }
  const services = { step, role, time: { elapsedMs: 0 }, state: { holders, knowsShortTrouble: true } }
  const trouble = new Trouble(services as never, { latency: { oldestMs: 0 } } as never)
  trouble.begin(0)
  expect(trouble.take()!.short).toBe('delay')
  step.now = afterMs
  trouble.onReport(2, 'backlog', true)
  expect(trouble.take()!.short ?? 'storm').toBe(harm)
})
