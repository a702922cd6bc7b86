// Directories are made with their parents, or refused at once.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { makeDirectory } from '../../../packages/runtime/src/process/make-directory.ts'

const COMMAND = fileURLToPath(new URL('../../../packages/cli/bin/coppice.js', import.meta.url))

test('makeDirectory creates parents, and can be repeated', () => {
  const path = join(mkdtempSync(join(tmpdir(), 'coppice-dir-')), 'a', 'b')
  makeDirectory(path)
  makeDirectory(path)
  expect(existsSync(path)).toBe(true)
  writeFileSync(join(path, 'file'), '')
  expect(() => makeDirectory(join(path, 'file', 'below'))).toThrow('ENOTDIR')
})

test.skipIf(process.platform !== 'linux')('a server reports a data directory that cannot be created', () => {
  const args = ['server', 'configsvc', '--id', 'c1', '--listen', '127.0.0.1:0', '--peers', 'c1=127.0.0.1:1']
  // Killed if it never ends, as it did.
  const { status, stderr } = spawnSync(process.execPath, [COMMAND, ...args, '--data', '/proc/nowhere'], {
    timeout: 60_000,
    encoding: 'utf8',
  })
  expect({ status, stderr }).toEqual({ status: 1, stderr: expect.stringContaining('/proc/nowhere') })
})
