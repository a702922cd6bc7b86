// The polling loop of the command and the servers.
import { Deadline } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { deadlineIn, poll } from '../../../packages/server/src/base/poll.ts'

/** Each attempt takes 10 ms of the deadline's clock, and returns the next outcome, or throws it if it is an error. */
function attempts(withinMs: number, ...outcomes: unknown[]) {
  let count = 0
  const ask = (): unknown => {
    const outcome = outcomes[count++]
    if (outcome instanceof Error) throw outcome
    return outcome
  }
  const deadline = new Deadline({ now: () => 10 * count, after: () => () => undefined }, withinMs)
  return { ask, polling: { everyMs: 1, deadline }, count: () => count }
}

const isDone = (answer: unknown): boolean => answer === 'done'
const isPassing = (error: unknown): boolean => error instanceof RangeError

test('polling ends with the first awaited answer', async () => {
  const { ask, polling, count } = attempts(100, 'a', new RangeError('busy'), 'done', 'done')
  expect(await poll(ask, { ...polling, until: isDone, retryOn: isPassing })).toBe('done')
  expect(count()).toBe(3)
})

test('the attempt that ends after the deadline gives the answer', async () => {
  const { ask, polling } = attempts(15, 'a', 'b', 'done')
  expect(await poll(ask, { ...polling, until: isDone })).toBe('b')
})

test('the attempt that ends after the deadline gives the error', async () => {
  const { ask, polling } = attempts(15, new RangeError('first'), new RangeError('second'), 'done')
  await expect(poll(ask, { ...polling, retryOn: isPassing })).rejects.toThrow('second')
})

test('an error is not retried unless the caller says so', async () => {
  const { ask, polling } = attempts(100, new RangeError('busy'), new Error('refused'), 'done')
  await expect(poll(ask, polling)).rejects.toThrow('busy')
  await expect(poll(ask, { ...polling, retryOn: isPassing })).rejects.toThrow('refused')
})

test('a deadline that has passed allows one attempt, without a pause', async () => {
  expect(await poll(() => 'a', { until: isDone, everyMs: 3_600_000, deadline: deadlineIn(0) })).toBe('a')
})

test('without a deadline, polling goes on and pauses between the attempts', async () => {
  const times: number[] = []
  await poll(() => times.push(performance.now()), { until: (count) => count === 3, everyMs: 20 })
  expect(times[2]! - times[0]!).toBeGreaterThan(35)
})
