// A server notices new credential files without polling them every second.
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { FileChanges } from '../../../packages/runtime/src/disk/file-changes.ts'

function watched(name: string, answers: boolean[] = []) {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-changes-'))
  const seen = { dir, checks: 0 }
  const changes = new FileChanges([join(dir, name)], async () => answers[seen.checks++] ?? false)
  onTestFinished(() => {
    changes.close()
    rmSync(dir, { recursive: true })
  })
  return seen
}

test('unchanged files are checked once, and a replaced file again', async () => {
  const seen = watched('server.crt')
  await expect.poll(() => seen.checks).toBe(1)
  await sleep(1_200)
  expect(seen.checks).toBe(1)
  writeFileSync(join(seen.dir, 'next'), 'certificate')
  renameSync(join(seen.dir, 'next'), join(seen.dir, 'server.crt'))
  await expect.poll(() => seen.checks, { timeout: 10_000 }).toBeGreaterThan(1)
})

test('a file check that asks for another check gets it', async () => {
  const seen = watched('server.crt', [true, true])
  await expect.poll(() => seen.checks, { timeout: 10_000 }).toBe(3)
})

test('a directory that cannot be watched is polled', async () => {
  const seen = watched('missing/server.crt')
  await expect.poll(() => seen.checks, { timeout: 10_000 }).toBeGreaterThan(2)
})
