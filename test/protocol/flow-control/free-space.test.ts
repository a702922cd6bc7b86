// Whether a server has room, and when it will have none.
import { FREE_DISK_WATERMARK_BYTES, fullIn, shortageOf } from '@coppice/protocol'
import { expect, test } from 'vitest'

const MiB = 1024 * 1024
const HOUR_MS = 3_600_000

test('a shortage names the disk or the memory', () => {
  const freeDiskBytes = FREE_DISK_WATERMARK_BYTES
  expect(shortageOf({ freeDiskBytes })).toBeUndefined()
  expect(shortageOf({ freeDiskBytes: 41 * MiB })).toBe('has only 41 MiB of disk left')
  expect(shortageOf({ freeDiskBytes, memory: { freeBytes: 100 * MiB, limitBytes: 1024 * MiB } })).toBe(
    'has only 100 MiB of memory left',
  )
})

test('a small server needs less free memory', () => {
  const freeDiskBytes = Infinity
  expect(shortageOf({ freeDiskBytes, memory: { freeBytes: 70 * MiB, limitBytes: 512 * MiB } })).toBeUndefined()
})

test('under steady growth, the forecast is the time at which no space is left', () => {
  const samples = Array.from({ length: 10 }, (_, i) => ({ at: i * HOUR_MS, freeBytes: (100 - i) * MiB }))
  expect(fullIn(samples)! / HOUR_MS).toBeCloseTo(91)
})

// The log grows and is cut, and grows again.
test('a sawtooth pattern is not taken for growth', () => {
  const samples = Array.from({ length: 72 }, (_, i) => ({ at: i * HOUR_MS, freeBytes: (1_000 + 10 * (i % 12)) * MiB }))
  expect(fullIn(samples)).toBeUndefined()
})

test('there is no forecast from few samples or without a change', () => {
  expect(fullIn([])).toBeUndefined()
  expect(fullIn([9, 8, 7].map((freeBytes, at) => ({ at, freeBytes })))).toBeUndefined()
  expect(fullIn(Array.from({ length: 9 }, (_, at) => ({ at, freeBytes: 7 })))).toBeUndefined()
})
