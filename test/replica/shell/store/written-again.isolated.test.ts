// After a failed write the system's memory may hold what the disk does not, and a restart reads it
// from there: what counts at the end of a store is written once more when it is opened.
import type * as Fs from 'node:fs'
import { expect, test, vi } from 'vitest'
import { freshDir, openStore, recordOf } from '../support/stores.ts'

const disk = vi.hoisted(() => ({ written: [] as Buffer[], broken: undefined as Buffer | undefined }))

vi.mock('node:fs', async (original) => {
  const fs = await original<typeof Fs>()
  const writeSync = (fd: number, bytes: Uint8Array, offset: number, length: number, at: number): number => {
    const part = Buffer.from(bytes.slice(offset, offset + length))
    if (disk.broken !== undefined && part.includes(disk.broken))
      throw Object.assign(new Error('EIO'), { syscall: 'write' })
    disk.written.push(part)
    return fs.writeSync(fd, bytes, offset, length, at)
  }
  const writevSync = (fd: number, buffers: Uint8Array[], at: number): number => {
    const bytes = Buffer.concat(buffers)
    return writeSync(fd, bytes, 0, bytes.length, at)
  }
  return { ...fs, default: { ...fs, writeSync, writevSync }, writeSync, writevSync }
})

const LAST = Buffer.alloc(64, 0x77)
const LMDB_MAGIC = Buffer.from('dec0efbe', 'hex')

test('opening rewrites the last records and the metadata, and fails if the disk does', async () => {
  const dir = freshDir()
  const t = await openStore(dir)
  await t.write(recordOf(1, 1, 100, 0x11))
  await t.write(recordOf(2, 1, 100, 0x77))
  await t.store.close()
  for (const bytes of [LAST, LMDB_MAGIC]) {
    disk.broken = bytes
    await expect(openStore(dir)).rejects.toThrow(/EIO/)
  }
  disk.broken = undefined
  disk.written = []
  const again = await openStore(dir)
  for (const bytes of [LAST, LMDB_MAGIC]) expect(disk.written.some((part) => part.includes(bytes))).toBe(true)
  expect(await again.indexes()).toEqual([1, 2])
})
