// How a process's scheduler counters are turned into a delay.
import { expect, test } from 'vitest'
import { loadBetween } from '../../../packages/runtime/src/process/cpu-load.ts'

const START = { at: 5_000, usedMs: 700, ranMs: 600, waitedMs: 90 }

test('a process that waits nine times as long as it runs has a delay of 90 ms', () => {
  expect(loadBetween(START, { at: 6_000, usedMs: 760, ranMs: 650, waitedMs: 540 })).toEqual({ usage: 0.06, waitMs: 90 })
})

test('one short wait of an idle process is not magnified', () => {
  expect(loadBetween(START, { at: 6_000, usedMs: 700, ranMs: 600.1, waitedMs: 93 }).waitMs).toBe(3)
})
