import { expect, test } from 'vitest'
import { InlineSyncPolicy } from '../../../../packages/replica/src/shell/log/inline-sync-policy.ts'

/** The logs of one process. `write` pauses, then writes to the next log, and returns whether that was inline. */
function processWith(logs = 1) {
  const rest = { until: -Infinity }
  const policies = Array.from({ length: logs }, () => new InlineSyncPolicy(rest))
  let [now, turn] = [0, 0]
  const write = (ms: number, pauseMs = 0): boolean => {
    const policy = policies[turn++ % logs]!
    const begun = (now += pauseMs)
    const isInline = policy.isInline(begun)
    policy.wrote(begun, (now += ms))
    return isInline
  }
  return {
    write,
    /** Counts the writes in the thread pool, up to the next inline write. */
    poolWrites(ms: number): number {
      let n = 0
      while (!write(ms)) n++
      return n
    },
    inlineOf: (count: number, ms: number, pauseMs: number): number =>
      Array.from({ length: count }, () => write(ms, pauseMs)).filter(Boolean).length,
  }
}

test('a fast disk is written inline after a while, despite an occasional slow write', () => {
  const { write, poolWrites } = processWith()
  expect(poolWrites(0.15)).toBe(64)
  for (let i = 0; i < 1_000; i++) expect(write(i % 50 === 25 ? 2 : 0.15)).toBe(true)
})

test('inline writes to a slow disk are tried less and less often', () => {
  const { write, poolWrites } = processWith()
  expect(Array.from({ length: 8 }, () => poolWrites(1.2))).toEqual([64, 64, 128, 256, 512, 1_024, 2_048, 4_096])
  poolWrites(0.1)
  // After many fast writes, the pause is as short as at the beginning.
  for (let i = 0; i < 300; i++) write(0.1)
  write(30)
  expect(poolWrites(0.1)).toBe(64)
})

test('one very slow write moves the writes to the thread pool', () => {
  const { write, poolWrites } = processWith()
  poolWrites(0.1)
  for (let i = 0; i < 20; i++) write(0.1)
  write(11)
  expect(write(0.1)).toBe(false)
})

test('rare writes run inline on a disk of 1 ms, also just after a busy time', () => {
  const { inlineOf } = processWith()
  expect(inlineOf(2_000, 1, 4)).toBeLessThan(10)
  expect(inlineOf(100, 1, 19)).toBe(100)
})

test('rare writes stay in the thread pool on a disk of 5 ms, and for five times the length of a stall', () => {
  expect(processWith().inlineOf(60, 5, 1_000)).toBe(0)
  const { write, inlineOf } = processWith()
  write(200)
  expect(inlineOf(50, 1, 19)).toBe(0)
  expect(write(1, 19)).toBe(true)
})

test('the writes of many logs are not rare, although those of each log are', () => {
  expect(processWith(20).inlineOf(1_000, 1, 1)).toBe(0)
})
