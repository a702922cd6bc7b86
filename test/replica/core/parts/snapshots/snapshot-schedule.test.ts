// How much log justifies a snapshot (PROTOCOL 7).
import { expect, test } from 'vitest'
import {
  intervalBytes,
  isWorthEarlySnapshot,
} from '../../../../../packages/replica/src/core/parts/snapshots/snapshot-schedule.ts'

const MiB = 1024 * 1024
const OPTIONS = { snapshotEveryBytes: 128 * MiB }
const log = (mebibytes: number, entryBytes: number) => ({
  bytes: mebibytes * MiB,
  entries: (mebibytes * MiB) / entryBytes,
})

test.each([
  { state: 1, entryBytes: 1_024, interval: 128 },
  { state: 384, entryBytes: 1_024, interval: 384 },
  { state: 4_096, entryBytes: 1_024, interval: 512 },
  { state: 1, entryBytes: 32, interval: 32 },
  { state: 384, entryBytes: 128, interval: 128 },
  { state: 768, entryBytes: 128, interval: 256 },
])('a snapshot of $state MiB is due after $interval MiB of entries of $entryBytes bytes', (row) => {
  expect(intervalBytes(OPTIONS, row.state * MiB, log(20, row.entryBytes))).toBe(row.interval * MiB)
})

test('a longer configured interval also allows more entries', () => {
  expect(intervalBytes({ snapshotEveryBytes: 1_024 * MiB }, MiB, log(20, 128))).toBe(1_024 * MiB)
})

test.each([
  { state: 1, entryBytes: 1_024, enough: 32 },
  { state: 384, entryBytes: 128, enough: 32 },
  { state: 384, entryBytes: 1_024, enough: 96 },
  { state: 6_144, entryBytes: 128, enough: 512 },
])('an idle replica rewrites $state MiB only after $enough MiB of entries of $entryBytes bytes', (row) => {
  const isWorth = (mebibytes: number) => isWorthEarlySnapshot(OPTIONS, row.state * MiB, log(mebibytes, row.entryBytes))
  expect([isWorth(row.enough - 1), isWorth(row.enough)]).toEqual([false, true])
})
