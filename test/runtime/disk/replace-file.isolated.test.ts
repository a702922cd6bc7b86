// Small files are replaced in one way: written beside the old one, flushed, and renamed.
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeEach, expect, test, vi } from 'vitest'
import { replaceFile, replaceFileInBatch } from '../../../packages/runtime/src/disk/replace-file.ts'
import { sourcesWith } from '../../kit/sources.mjs'

const disk = vi.hoisted(() => ({ steps: [] as string[], failsAt: '', code: '' }))
vi.mock('node:fs', async (original) => {
  const real = await original<typeof fs>()
  const step = (name: string): void => {
    disk.steps.push(name)
    if (name === disk.failsAt) throw Object.assign(new Error(disk.code), { code: disk.code })
  }
  return {
    ...real,
    writeFileSync(path: string, text: string, options: { flush: boolean }) {
      real.writeFileSync(path, text, options)
      step(options.flush ? 'write and flush' : 'write')
    },
    renameSync: (from: string, to: string) => (step('rename'), real.renameSync(from, to)),
    fsyncSync: (file: number) => (step('flush the directory'), real.fsyncSync(file)),
  }
})

const dir = fs.mkdtempSync(join(tmpdir(), 'coppice-replace-'))
const path = join(dir, 'file')
const contents = () => fs.readdirSync(dir).map((name) => [name, fs.readFileSync(join(dir, name), 'utf8')])
beforeEach(() => {
  disk.failsAt = ''
  replaceFile(path, 'old')
  disk.steps = []
})
afterAll(() => fs.rmSync(dir, { recursive: true, force: true }))

test('the content is flushed before the rename, and the directory after it', () => {
  replaceFile(path, 'new', { mode: 0o600 })
  expect(disk.steps).toEqual(['write and flush', 'rename', 'flush the directory'])
  expect([contents(), fs.statSync(path).mode & 0o777]).toEqual([[['file', 'new']], 0o600])
})

test('a file that need not be durable does not wait for the disk', () => {
  replaceFile(path, 'new', { isDurable: false })
  expect(disk.steps).toEqual(['write', 'rename'])
})

test('a full disk leaves the old content and no other file', () => {
  Object.assign(disk, { failsAt: 'write and flush', code: 'ENOSPC' })
  expect(() => replaceFile(path, 'new')).toThrow('ENOSPC')
  expect(contents()).toEqual([['file', 'old']])
})

test('a file system that cannot flush a directory is no error, and a failed flush is one', () => {
  Object.assign(disk, { failsAt: 'flush the directory', code: 'EINVAL' })
  replaceFile(path, 'new')
  expect(contents()).toEqual([['file', 'new']])
  disk.code = 'EIO'
  expect(() => replaceFile(path, 'newer')).toThrow('EIO')
})

test('a replacement in a batch leaves only the new file', async () => {
  await replaceFileInBatch(path, 'new')
  expect(contents()).toEqual([['file', 'new']])
})

test('all packages replace files through this module', () => {
  expect(sourcesWith(/\}\.new`/)).toEqual(['runtime/src/disk/replace-file.ts'])
})
