// What a client adds to the primary's answer about the time.
import type { TimeRange } from '@coppice/clerk'
import { expect, test } from 'vitest'
import type { Call } from '../../../../packages/clerk/src/client/calls/call.ts'
import { Times, type TimesPorts } from '../../../../packages/clerk/src/client/reads/times.ts'

/** The answer to one question, before and during which the wall clock has jumped by so much. */
function reportedTime(jumpedBeforeMs: number, jumpedMeanwhileMs: number, drift = 0): TimeRange | undefined {
  let doubtMs = jumpedBeforeMs
  let range: TimeRange | undefined
  const clock = {
    now: () => 1_000,
    latest: () => 1_000 + doubtMs,
    after: () => () => undefined,
    endOfTurn: () => undefined,
  }
  const link = { version: 4, send: () => undefined }
  const times = new Times({
    clock,
    routing: { primary: () => ({ link }), configuration: { params: { drift } } },
    calls: { succeed: (_: unknown, value: TimeRange) => (range = value) },
    silenceMs: 1_000,
    schedule: () => undefined,
  } as unknown as TimesPorts)
  times.submit({ attempts: 0, settled: false } as Call)
  times.flush()
  doubtMs += jumpedMeanwhileMs
  times.onAnswer({ kind: 'timeAnswer', requestId: 1, range: { earliestMs: 5, latestMs: 10 } })
  return range
}

test('a clock jump before a request for the time does not widen the answer', () => {
  expect(reportedTime(3_600_000, 0)).toEqual({ earliest: 5, latest: 10 })
})

test('a clock jump during a request for the time widens the answer by its length', () => {
  expect(reportedTime(0, 700)).toEqual({ earliest: 5, latest: 710 })
})

test('the answer to a request for the time allows for a slow clock', () => {
  expect(reportedTime(0, 750, 0.25)).toEqual({ earliest: 5, latest: 1_010 })
})
