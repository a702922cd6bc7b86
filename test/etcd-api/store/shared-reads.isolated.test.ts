// Reads that the gateway makes once for many callers.
import type { Clock } from '@coppice/protocol'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { SharedReads } from '../../../packages/etcd-api/src/store/shared-reads.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

const clock = { after: (ms: number, run: () => void) => void setTimeout(run, ms) } as unknown as Clock
/** Takes 2 ms, and returns the time at which it began. */
const read = () => new Promise<number>((resolve) => setTimeout(resolve, 2, Date.now()))

test('1,000 callers in a second share a few reads, none of which began before its caller arrived', async () => {
  const shared = new SharedReads<number>(clock)
  const calls: Promise<{ at: number; readAt: number }>[] = []
  for (let i = 0; i < 1_000; i++) {
    const at = Date.now()
    calls.push(shared.read('a', read).then((readAt) => ({ at, readAt })))
    await vi.advanceTimersByTimeAsync(1)
  }
  await vi.runAllTimersAsync()
  const results = await Promise.all(calls)
  expect(results.filter(({ at, readAt }) => readAt < at || readAt > at + 100)).toEqual([])
  expect(new Set(results.map(({ readAt }) => readAt)).size).toBeLessThan(15)
})

test('occasional callers do not wait, not even for a read that hangs or one with another key', async () => {
  const shared = new SharedReads<number>(clock)
  void shared.read('a', () => new Promise(() => undefined))
  await vi.advanceTimersByTimeAsync(10)
  const at = Date.now()
  const both = Promise.all([shared.read('a', read), shared.read('b', read)])
  await vi.advanceTimersByTimeAsync(2)
  expect(await both).toEqual([at, at])
})

test('a read that fails rejects only its own callers', async () => {
  const shared = new SharedReads<number>(clock)
  const failsOnce = vi.fn(read).mockImplementationOnce(() => read().then(() => Promise.reject(new Error('denied'))))
  const first = expect(shared.read('a', failsOnce)).rejects.toThrow('denied')
  await vi.advanceTimersByTimeAsync(1)
  const second = expect(shared.read('a', failsOnce)).resolves.toBeTypeOf('number')
  await Promise.all([first, second, vi.runAllTimersAsync()])
})
