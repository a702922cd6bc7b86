// An operator's bounds for the failure timeout (PROTOCOL 2.8).
import { timeoutsOf } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { Network, PROMPT } from '../../support/network.ts'

function running(configs = 1): Network {
  const net = new Network({ configs, replicas: 4 })
  net.untilActive(['r1', 'r2', 'r3'])
  return net
}

test('a lower failure timeout applies only after the replicas have had time to report more often', () => {
  const net = running()
  net.setTimeouts({ failMs: 10_000 })
  net.replicas.get('r2')!.crash()
  net.runFor(3_000)
  net.setTimeouts({ failMs: 1_000 })
  net.runFor(3_000)
  expect(net.main!.epoch).toBe(1)
  net.runFor(8_000)
  net.replicas.get('r3')!.crash()
  net.runFor(2_500)
  expect(net.main!.history.map(({ detail }) => detail)).toContain('r3 is silent for 1000 ms')
})

test('a higher failure timeout applies at once, without a new epoch', () => {
  const net = running()
  expect(net.setTimeouts({ failMs: 5_000 })).toMatchObject({ ok: true, epoch: 1 })
  expect(net.main!.wanted).toBe(3)
  net.replicas.get('r2')!.crash()
  net.runFor(4_500)
  expect(net.main!.epoch).toBe(1)
  net.runFor(2_000)
  expect(net.main!.history[1]!.detail).toBe('r2 is silent for 5000 ms')
})

test('the longest timeout bounds the patience of a cluster in which all are slow', () => {
  const net = running()
  net.setTimeouts({ maxFailMs: 8_000 })
  for (const replica of net.replicas.values())
    replica.timing = { ...PROMPT, lateMs: 900, jitterMs: 900, overloaded: true }
  net.runFor(500)
  net.replicas.get('r2')!.crash()
  net.runFor(9_500)
  expect(net.main!.history[1]!.detail).toBe('r2 is silent for 8000 ms')
})

test('a member with a slow disk stays when the removal of slow members is off', () => {
  const net = running()
  net.setTimeouts({ slowMs: 0 })
  net.replicas.get('r2')!.diskMs = 200
  net.runFor(20_000)
  expect(net.main!.epoch).toBe(1)
})

test.each([
  [{ failMs: 100 }, 'must be at least the lease duration'],
  [{ failMs: 1e9 }, 'must be at most 600000 ms'],
  [{ minFailMs: 2_000 }, 'the shortest timeout (2000 ms) must be at most the failure timeout (1000 ms)'],
  [{ minFailMs: 1 }, 'must be at least the interval between reports'],
  [{ maxFailMs: 500 }, 'the longest timeout (500 ms) must be at least the failure timeout (1000 ms)'],
])('the change %o is refused, and nothing is stored', (change, message) => {
  const net = running()
  const before = timeoutsOf(net.main!)
  expect(net.setTimeouts(change)).toMatchObject({ ok: false, message: expect.stringContaining(message) })
  expect(timeoutsOf(net.main!)).toEqual(before)
})

test('the register has a field for the bounds only while they are set', () => {
  const net = running()
  net.setTimeouts({ failMs: 2_000 })
  expect(net.main).not.toHaveProperty('timeouts')
  net.setTimeouts({ slowMs: 80 })
  expect(net.main!.timeouts).toEqual({ slowMs: 80 })
  net.setTimeouts({ reset: true })
  expect(net.main).not.toHaveProperty('timeouts')
  expect(net.main!.params.failMs).toBe(2_000)
})
