// A flushed file is lost with its name, or with the name of a directory above it, unless those are synced too.
import type * as Fs from 'node:fs'
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { loadLmdb, openLmdb } from '@coppice/runtime/server'
import { expect, onTestFinished, test, vi } from 'vitest'

/** The entries that directories had when they were synced. */
const synced = vi.hoisted((): string[] => [])

vi.mock('node:fs', async (original) => {
  const fs = await original<typeof Fs>()
  const paths = new Map<number, string>()
  const openSync = (path: string, ...rest: [Fs.OpenMode, Fs.Mode]): number => {
    const fd = fs.openSync(path, ...rest)
    paths.set(fd, path)
    return fd
  }
  const fsyncSync = (fd: number): void => {
    if (fs.fstatSync(fd).isDirectory()) synced.push(...fs.readdirSync(paths.get(fd)!))
    fs.fsyncSync(fd)
  }
  return { ...fs, openSync, fsyncSync }
})

test('a new store syncs the name of its file, and those of the directories that it creates', async () => {
  const dir = realpathSync(mkdtempSync(join(tmpdir(), 'coppice-names-')))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  await loadLmdb()
  await openLmdb(join(dir, 'outer', 'inner', 'store.lmdb'), { tables: ['meta'], onFailure: expect.fail }).close()
  expect(synced).toEqual(expect.arrayContaining(['outer', 'inner', 'store.lmdb']))
})
