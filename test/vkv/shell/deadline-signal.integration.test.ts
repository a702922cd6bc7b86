// The platform's signal that looks at the clock whenever it is asked: a real AbortSignal for all
// that takes one.
import { execFile } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { deadlineAbortController } from '../../../packages/vkv/src/shell/deadline-signal.ts'

const LATE = new Error('late')

/** A signal whose time the test ends; no timer tells it. */
function held(): { readonly signal: AbortSignal; end(): void } {
  let over = false
  const controller = deadlineAbortController(() => {
    if (over) controller.abort(LATE)
  })
  return { signal: controller.signal, end: () => (over = true) }
}

function overdue(): AbortSignal {
  const { signal, end } = held()
  expect(signal.aborted).toBe(false)
  end()
  return signal
}

describe('deadlineAbortController', () => {
  test('the signal is a native AbortSignal', () => {
    const { signal } = held()
    expect(signal).toBeInstanceOf(AbortSignal)
    expect(signal.constructor).toBe(AbortSignal)
    expect((Object.getPrototypeOf(signal) as object).constructor).toBe(AbortSignal)
    expect(() => signal.throwIfAborted()).not.toThrow()
    expect(signal.reason).toBeUndefined()
  })

  test.each<[string, (signal: AbortSignal) => unknown]>([
    ['aborted', (signal) => signal.aborted],
    ['reason', (signal) => signal.reason === LATE],
    ['Request', (signal) => new Request('http://localhost/', { signal }).signal.aborted],
  ])('an overdue signal is aborted when it is first read: %s', (_, look) => {
    expect(look(overdue())).toBe(true)
  })

  test('throwIfAborted throws the reason once the deadline has passed', () => {
    expect(() => overdue().throwIfAborted()).toThrow(LATE)
  })

  test.each<[string, (signal: AbortSignal) => Promise<unknown>]>([
    ['a timer', (signal) => sleep(60_000, undefined, { signal, ref: false })],
    ['events.once', (signal) => once(new EventEmitter(), 'never', { signal })],
    [
      'a child process',
      (signal) =>
        new Promise((_, reject) => {
          execFile(process.execPath, ['-e', 'setTimeout(() => {}, 60_000)'], { signal }, (error) => reject(error!))
        }),
    ],
  ])('an overdue signal ends a call of Node at once: %s', async (_, work) => {
    await expect(work(overdue())).rejects.toMatchObject({ name: 'AbortError', cause: LATE })
  })

  test('a listener that is added after the deadline is called once its caller has returned', async () => {
    const order: string[] = []
    await new Promise<void>((resolve) => {
      overdue().addEventListener('abort', () => {
        order.push('heard')
        resolve()
      })
      order.push('listens')
    })
    expect(order).toEqual(['listens', 'heard'])
  })

  test('an earlier AbortSignal.any is aborted with the signal', () => {
    const { signal, end } = held()
    const both = AbortSignal.any([signal])
    end()
    expect(signal.aborted).toBe(true)
    expect(both.aborted).toBe(true)
  })
})
