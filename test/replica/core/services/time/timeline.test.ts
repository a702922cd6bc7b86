// The timeline bounds the time that log time has not counted, whichever epochs a replica knows.
import type { Lineage, TimelineSpan } from '@coppice/protocol'
import { expect, test } from 'vitest'
import {
  restoredTimeline,
  Timeline,
  withSkip,
} from '../../../../../packages/replica/src/core/services/time/timeline.ts'
import fc from '../../../../kit/seeded-fast-check.ts'
import { addAll, change, startCluster } from '../../../support/setup.ts'

const lineageOf = (...starts: number[]): Lineage => [[0, 0], ...starts.map((start, i) => [i + 1, start] as const)]
const exactly = (ms: number) => ({ leastMs: ms, mostMs: ms })

/** `clock.offsetMs` sets the wall clock. `originMs` is that of the present, by the core's clock. */
function timelineOf(saved: TimelineSpan[], lineage: Lineage, originMs: number, clock = { offsetMs: 0 }): Timeline {
  return new Timeline(saved, {
    lineage: () => lineage,
    wallOffsetMs: () => clock.offsetMs,
    originMs: () => originMs + clock.offsetMs,
    current: () => undefined,
  })
}

test('the bounds contain the real pauses, and are exact for a known epoch', async () => {
  const epochs = fc.array(fc.record({ pausedS: fc.nat(5), isKnown: fc.boolean() }), { minLength: 1 })
  await fc.assert(
    fc.property(epochs, (all) => {
      const spans = all.map((_, i) => ({
        epoch: i + 1,
        from: 1 + 10 * i,
        originMs: all.slice(0, i + 1).reduce((sum, { pausedS }) => sum + 1_000 * pausedS, 0),
      }))
      const nowMs = spans.at(-1)!.originMs
      const known = spans.filter((_, i) => all[i]!.isKnown)
      const uncounted = timelineOf(known, lineageOf(...spans.map(({ from }) => from)), nowMs).uncounted()
      for (const { from, originMs } of spans) {
        expect(uncounted(from + 9)).toEqual(uncounted(from))
        expect(uncounted(from).leastMs).toBeLessThanOrEqual(nowMs - originMs)
        expect(uncounted(from).mostMs).toBeGreaterThanOrEqual(nowMs - originMs)
      }
      for (const { from, originMs } of known) expect(uncounted(from)).toEqual(exactly(nowMs - originMs))
    }),
  )
})

test('the wall clock of another replica, and setting the own one, change no age', () => {
  const clock = { offsetMs: 0 }
  const timeline = timelineOf([], lineageOf(1, 10), 5_000, clock)
  timeline.learn([{ epoch: 1, from: 1, originMs: 61_000 }], 60_000)
  expect(timeline.uncounted()(5)).toEqual(exactly(4_000))
  clock.offsetMs = 1e9
  expect(timeline.uncounted()(5)).toEqual(exactly(4_000))
})

test.each([
  ['that was saved before the wall clock was set back', { epoch: 1, from: 1, originMs: 9_000 }],
  ['of an epoch whose entries were discarded', { epoch: 7, from: 1, originMs: 0 }],
])('a span %s is not used', (_, span) => {
  expect(timelineOf([span], lineageOf(1, 10), 5_000).uncounted()(5)).toEqual({ leastMs: 0, mostMs: Infinity })
})

test('a restore keeps the spans of its backup, and marks the indexes that it skips', () => {
  const backup = { timeline: [{ epoch: 2, from: 10, originMs: 1_000 }], lineage: lineageOf(1, 10), index: 20 }
  const timeline = timelineOf(restoredTimeline(backup, 100), lineageOf(100), 5_000)
  expect([9, 19].map(timeline.uncounted())).toEqual([{ leastMs: 4_000, mostMs: Infinity }, exactly(4_000)])
  expect([19, 20, 98, 99].map((index) => timeline.isSkipped(index))).toEqual([false, true, true, false])
})

test('after a rollback, only the skip of the log that was continued counts, even after many epochs', () => {
  const epochs = Array.from({ length: 300 }, (_, i) => ({ epoch: i + 1, from: i + 1, originMs: 0 }))
  const timeline = timelineOf(withSkip(withSkip(epochs, 400, 1_400), 405, 1_405), lineageOf(1, 1_400), 0)
  expect(timeline.restoredIndex).toBe(1_399)
  expect([399, 400, 1_402].map((index) => timeline.isSkipped(index))).toEqual([false, true, false])
})

test('the lineage alone shows a long skip, of which an older release has lost the record', () => {
  expect(timelineOf([], lineageOf(1, 9, 2 ** 50, 2 ** 50 + 7), 0).restoredIndex).toBe(2 ** 50 - 1)
})

test('a skip is still known after more later epochs than a timeline keeps', () => {
  const epochs = Array.from({ length: 300 }, (_, i) => ({ epoch: i + 2, from: 1_400 + i, originMs: 0 }))
  const timeline = timelineOf(withSkip([], 400, 1_400), lineageOf(1, ...epochs.map(({ from }) => from)), 0)
  timeline.learn(epochs, 0)
  expect(timeline.restoredIndex).toBe(1_399)
  expect(timeline.update()).toEqual([...withSkip([], 400, 1_400), ...epochs.slice(-255)])
})

test('a new member gets the skipped indexes with its snapshot, before any health report and after a lost link', () => {
  const s = startCluster({ ids: ['a', 'b', 'c', 'd'], members: ['a', 'b', 'c'], snapshotEveryBytes: 500 })
  const skip = withSkip([], 2, 4)
  for (const [id, server] of s.c.servers) {
    server.timeline = id === 'd' ? [] : skip
    s.c.start(id)
  }
  s.c.run(300)
  change(s, ['a', 'b', 'c'])
  for (let i = 0; i < 60; i++) addAll(s, [i % 7])
  s.c.run(500)
  s.c.cut.add('a>d')
  s.config.send('d', { kind: 'learn', group: 'main', attempt: 'x', epoch: 2, source: s.config.entry('a') })
  s.c.run(20)
  s.c.cut.clear()
  expect(s.c.run(900, () => s.c.server('d').disk.snapshot !== undefined)).toBe(true)
  expect(s.c.server('d').timeline).toEqual(expect.arrayContaining(skip))
  for (const server of s.c.servers.values()) expect(server.disk.meta.skips).toEqual(skip)
})
