// The disk space that a store holds for freeing space on a full disk (V4).
import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { Reserve } from '../../../packages/replica/src/shell/values/reserve.js'

const MiB = 2 ** 20
const dir = mkdtempSync(join(tmpdir(), 'coppice-reserve-'))
const path = join(dir, 'reserve')
const mibOnDisk = () => (statSync(path, { throwIfNoEntry: false })?.size ?? 0) / MiB
afterAll(() => rmSync(dir, { recursive: true }))

test('nothing is reserved for small value files, or if that would make the disk refuse writes', async () => {
  await new Reserve(path).adjust(0, 40 * MiB, Infinity)
  await new Reserve(path).adjust(0, 900 * MiB, 300 * MiB)
  expect(mibOnDisk()).toBe(0)
})

test('the reserve outlasts a restart and a full disk, and is given up only when its space is needed', async () => {
  await new Reserve(path).adjust(MiB, 900 * MiB, Infinity)
  const reserve = new Reserve(path)
  await reserve.adjust(MiB, 900 * MiB, 0)
  expect(reserve.makeRoom(MiB, { freeBytes: MiB, isRefused: false })).toBe(true)
  expect(mibOnDisk()).toBe(52)
  expect(reserve.makeRoom(40 * MiB, { freeBytes: 0, isRefused: false })).toBe(true)
  expect(mibOnDisk()).toBe(0)
  expect(reserve.makeRoom(60 * MiB, { freeBytes: 0, isRefused: false })).toBe(false)
})
