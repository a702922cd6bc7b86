// What members say together of the log's time: one clock that ran is enough, several machines must
// agree on an outage of all.
import type { ConfigState } from '@coppice/protocol'
import { expect, test } from 'vitest'
import type { SealReply } from '../../../../packages/configsvc/src/core/attempt/seal.ts'
import { vouchedTime } from '../../../../packages/configsvc/src/core/attempt/vouched-time.ts'

const PREV = { members: ['r1', 'r2', 'r3'], params: { drift: 0.05 } } as unknown as ConfigState
const AGES = { epoch: 4, earliestMs: 7, sureWordMs: 60, keptWordMs: 60 }

function answer(time: SealReply['time'], ok = true): SealReply {
  return { ok, time, nextIndex: 90, lineage: [[0, 0] as [number, number], [4, 50] as [number, number]] } as SealReply
}

function vouched(...times: readonly SealReply['time'][]): number | undefined {
  const answers = new Map(times.map((time, i) => [`r${i + 1}`, { answer: answer(time), at: 0 }]))
  return vouchedTime(PREV, answer(undefined), answers, 0)?.elapsedMs
}

test('the time of one process that kept running is enough', () => {
  expect(vouched({ ...AGES, sureMs: 900, keptMs: 900 }, { ...AGES, sureMs: 100, keptMs: 100 })).toBe(900)
})

test('if all members were down, the lowest time of a majority counts', () => {
  const away = (keptMs: number) => ({ ...AGES, sureMs: 100, keptMs })
  expect(vouched(away(5_000), away(3_600_000), away(4_900))).toBe(5_000)
  expect(vouched(away(5_000), away(4_900))).toBe(4_900)
  // One alone cannot say so.
  expect(vouched(away(5_000))).toBe(100)
})

test('the time of a member that never heard the newest primary is ignored', () => {
  expect(vouched({ ...AGES, epoch: 3, sureMs: 90_000, keptMs: 90_000 })).toBeUndefined()
  expect(vouched(undefined)).toBeUndefined()
})

test('the time advances while the answers wait', () => {
  const answers = new Map([['r1', { answer: answer({ ...AGES, sureMs: 100, keptMs: 100 }), at: 1_000 }]])
  expect(vouchedTime(PREV, answer(undefined), answers, 2_050)).toEqual({ elapsedMs: 1_100, wordMs: 60, earliestMs: 7 })
})
