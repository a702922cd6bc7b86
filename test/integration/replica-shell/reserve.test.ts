// The disk space that a store holds for freeing space on a full disk (V4).
import { mkdtempSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeEach, expect, test, vi } from 'vitest'
import { SegmentFiles } from '../../../packages/replica/src/shell/log/segment-files.js'
import { Reserve, reservedIdleBytes } from '../../../packages/replica/src/shell/values/reserve.js'

const clock = vi.hoisted(() => ({ ms: 0 }))
vi.mock('@coppice/runtime', async (original) => ({ ...(await original<object>()), monotonicMs: () => clock.ms }))

const disk = vi.hoisted(() => ({ bavail: 0, bsize: 2 ** 20 }))
vi.mock('node:fs', async (original) => ({ ...(await original<object>()), statfsSync: () => disk }))

const MiB = 2 ** 20
const dir = mkdtempSync(join(tmpdir(), 'coppice-reserve-'))
const path = join(dir, 'reserve')
const mibOnDisk = () => (statSync(path, { throwIfNoEntry: false })?.size ?? 0) / MiB
/** A log with these numbers of idle files and of files before the snapshot. */
const logWith = (idle: number, covered: number) => ({
  dir,
  idleBytes: idle * 16 * MiB,
  coveredBytes: covered * 16 * MiB,
  dropIdleSync() {
    this.idleBytes -= 16 * MiB
    return 16 * MiB
  },
})
const reserveOf = (log = logWith(0, 0)) => new Reserve(log, () => log.coveredBytes)
const FULL = { freeBytes: 0, isRefused: false }
beforeEach(() => rmSync(path, { force: true }))
afterAll(() => rmSync(dir, { recursive: true }))

test('nothing is reserved for small value files, or if that would make the disk refuse writes', async () => {
  await reserveOf().adjust(0, 40 * MiB, Infinity)
  await reserveOf().adjust(0, 900 * MiB, 300 * MiB)
  expect(mibOnDisk()).toBe(0)
})

test('the reserve outlasts a restart and a full disk, and is given up only when its space is needed', async () => {
  await reserveOf().adjust(MiB, 900 * MiB, Infinity)
  const reserve = reserveOf()
  await reserve.adjust(MiB, 900 * MiB, 0)
  expect(reserve.makeRoom(MiB, { freeBytes: MiB, isRefused: false })).toBe(true)
  expect(mibOnDisk()).toBe(52)
  expect(reserve.makeRoom(40 * MiB, FULL)).toBe(true)
  expect(mibOnDisk()).toBe(0)
  expect(reserve.makeRoom(60 * MiB, FULL)).toBe(false)
})

test('the file holds only what the log cannot supply, and does not shrink for idle files', async () => {
  const log = logWith(0, 0)
  const reserve = reserveOf(log)
  const mibWith = async (idle: number, covered: number) => {
    Object.assign(log, logWith(idle, covered))
    await reserve.adjust(4 * MiB, 900 * MiB, Infinity)
    return mibOnDisk()
  }
  expect([await mibWith(8, 0), await mibWith(0, 0), await mibWith(8, 0), await mibWith(0, 3)]).toEqual([12, 56, 56, 9])
})

test('a release takes three files from the log as they become idle, and leaves it the others', async () => {
  const log = logWith(0, 4)
  const reserve = reserveOf(log)
  await reserve.adjust(4 * MiB, 900 * MiB, Infinity)
  expect(reserve.makeRoom(53 * MiB, FULL)).toBe(false)
  Object.assign(log, logWith(8, 0))
  expect(reserve.makeRoom(53 * MiB, FULL)).toBe(true)
  await reserve.adjust(4 * MiB, 900 * MiB, 0)
  reserve.release()
  expect(log.idleBytes / MiB).toBe(5 * 16)
})

test('a reserve that has been used is rebuilt before the disk has space for writes', async () => {
  const reserve = reserveOf()
  await reserve.adjust(MiB, 900 * MiB, Infinity)
  reserve.release()
  await reserve.adjust(MiB, 900 * MiB, 100 * MiB)
  expect(mibOnDisk()).toBe(0)
  clock.ms += 11_000
  // The second measurement does not show the growth yet.
  for (const freeMib of [44, 44]) await reserve.adjust(MiB, 900 * MiB, freeMib * MiB)
  expect(mibOnDisk()).toBe(20)
  clock.ms += 4_000
  await reserve.adjust(MiB, 900 * MiB, 100 * MiB)
  expect(mibOnDisk()).toBe(52)
})

test('after a crash in the middle of a release, the log still supplies its part', async () => {
  const reserve = reserveOf(logWith(4, 0))
  await reserve.adjust(MiB, 900 * MiB, 9 * MiB)
  expect(reserve.makeRoom(40 * MiB, FULL)).toBe(true)
})

test.each([
  { covered: 0, keptMib: 48 },
  { covered: 3, keptMib: 0 },
])(
  'a start with $covered log files before the snapshot keeps $keptMib MiB of idle files',
  async ({ covered, keptMib }) => {
    await reserveOf(logWith(6, 0)).adjust(MiB, 900 * MiB, Infinity)
    for (let n = 1; n <= 6; n++) {
      writeFileSync(join(dir, `${n}.idle`), '')
      truncateSync(join(dir, `${n}.idle`), 16 * MiB)
    }
    const files = new SegmentFiles(dir, 'store', reservedIdleBytes(dir))
    new Reserve(files, () => covered * 16 * MiB).onLogOpened()
    expect(files.idleBytes / MiB).toBe(keptMib)
  },
)

test.each([
  { freeMib: 0, keptMib: 0 },
  { freeMib: 500, keptMib: 52 },
])(
  'a snapshot leaves $keptMib MiB of the file if $freeMib MiB are free, whatever was measured before',
  async ({ freeMib, keptMib }) => {
    const reserve = reserveOf()
    await reserve.adjust(MiB, 900 * MiB, Infinity)
    disk.bavail = freeMib
    reserve.releaseIfFull({ freeBytes: 900 * MiB, isRefused: false })
    expect(mibOnDisk()).toBe(keptMib)
  },
)
