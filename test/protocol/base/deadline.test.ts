// The deadline of a call, and the wait for a promise under a time limit.
import { getEventListeners } from 'node:events'
import { Deadline, within } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { sourcesWith } from '../../kit/sources.mjs'

function manualTimers() {
  const pending = new Set<() => void>()
  const after = (_ms: number, run: () => void) => (pending.add(run), () => void pending.delete(run))
  return { pending, after, fire: () => pending.forEach((run) => run()) }
}
const never = new Promise<never>(() => undefined)
const fail = (cause: string): never => {
  throw new Error(cause)
}

test('work that ends in time gives its result or its failure, and leaves no timer and no listener', async () => {
  const [timers, { signal }] = [manualTimers(), new AbortController()]
  expect(await within(timers, 5, Promise.resolve('result'), fail, signal)).toBe('result')
  await expect(within(timers, 5, Promise.reject(new Error('own')), fail, signal)).rejects.toThrow('own')
  expect([timers.pending.size, getEventListeners(signal, 'abort').length]).toEqual([0, 0])
})

test('late work gives way to the fallback, and its later failure is dropped', async () => {
  const timers = manualTimers()
  let failWork!: (error: Error) => void
  const work = new Promise<string>((_, reject) => (failWork = reject))
  const waits = [within(timers, 5, work), within(timers, 5, work, (cause) => cause), within(timers, 5, work, fail)]
  timers.fire()
  failWork(new Error('late'))
  expect(await Promise.allSettled(waits)).toMatchObject([
    { status: 'fulfilled', value: undefined },
    { value: 'timeout' },
    { reason: { message: 'timeout' } },
  ])
})

test('a signal ends the wait, also if it was aborted before', async () => {
  const [timers, controller] = [manualTimers(), new AbortController()]
  const waiting = within(timers, 5, never, fail, controller.signal)
  controller.abort()
  await expect(waiting).rejects.toThrow('abort')
  await expect(within(timers, 5, never, fail, controller.signal)).rejects.toThrow('abort')
  expect(timers.pending.size).toBe(0)
})

test('an unlimited wait starts no timer', () => {
  const timers = manualTimers()
  void within(timers, Infinity, never)
  expect(timers.pending.size).toBe(0)
})

test('a deadline shortens a longer wait, and has passed after it even if the timer was early', () => {
  let now = 100
  const after = (ms: number, run: () => void) => ((now += ms - 1), run(), () => undefined)
  const deadline = new Deadline({ now: () => now, after }, 50)
  const seen: unknown[] = []
  for (const ms of [20, 1_000]) deadline.after(ms, () => seen.push([now, deadline.leftMs, deadline.hasPassed]))
  expect(seen).toEqual([
    [119, 31, false],
    [149, 0, true],
  ])
})

test('no package races a promise against a timer of its own, or has its own limit for timers', () => {
  expect(
    sourcesWith(/Promise\.race\(.*(setTimeout|sleep|\.after)\(|(setTimeout|\.after)\(.*resolve.*\n.*Promise\.race\(/),
  ).toEqual([])
  expect(sourcesWith(/const MAX_TIMER_MS/)).toEqual(['protocol/src/base/deadline.ts'])
})
