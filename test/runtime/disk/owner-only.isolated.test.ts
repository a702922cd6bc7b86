// Which modes a locked data directory gets.
import { chmodSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { lockDataDir } from '@coppice/runtime/server'
import { expect, onTestFinished, test } from 'vitest'

test.skipIf(process.platform === 'win32')('a shared directory and the target of a link keep their modes', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-modes-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  chmodSync(dir, 0o1777)
  for (const name of ['store', 'target']) {
    writeFileSync(join(dir, name), '')
    chmodSync(join(dir, name), 0o644)
  }
  symlinkSync('target', join(dir, 'link'))
  const lock = await lockDataDir(dir, 'a test', (name) => name !== 'target')
  lock.release()
  expect(['', 'store', 'target'].map((name) => statSync(join(dir, name)).mode & 0o7777)).toEqual([0o1777, 0o600, 0o644])
})
