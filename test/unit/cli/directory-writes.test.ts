import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { DirectoryWrites } from '../../../packages/cli/src/dev/directory-writes.js'

const FOREVER_MS = 3_600_000

function watched(subdirectory = '') {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-writes-'))
  const stop = new AbortController()
  onTestFinished(() => {
    stop.abort()
    rmSync(dir, { recursive: true })
  })
  return { dir, stop, writes: new DirectoryWrites([join(dir, subdirectory)], stop.signal) }
}

test('next_waitsUntilAFileIsWritten', async () => {
  const { dir, writes } = watched()
  const next = writes.next(FOREVER_MS).then(() => 'write')
  expect(await Promise.race([next, sleep(50, 'waiting')])).toBe('waiting')
  writeFileSync(join(dir, 'data'), 'x')
  expect(await next).toBe('write')
})

test('next_endsAtItsTimeout_andWhenAborted', async () => {
  const { stop, writes } = watched()
  await expect(writes.next(1)).resolves.toBeUndefined()
  const next = writes.next(FOREVER_MS)
  stop.abort()
  await expect(next).resolves.toBeUndefined()
})

test('next_doesNotWait_ifADirectoryCannotBeWatched', async () => {
  await expect(watched('missing').writes.next(FOREVER_MS)).resolves.toBeUndefined()
})
