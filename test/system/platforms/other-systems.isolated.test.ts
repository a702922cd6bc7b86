// The code paths of macOS and Windows, run here under a changed `process.platform`. These tests show which calls
// are made, not what those systems do with them.
import type * as Fs from 'node:fs'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'

const calls = vi.hoisted((): string[] => [])
vi.mock('node:fs', async (original) => {
  const fs = await original<typeof Fs>()
  return {
    ...fs,
    fdatasyncSync: (fd: number) => (calls.push('flush'), fs.fdatasyncSync(fd)),
    fdatasync: (fd: number, done: Fs.NoParamCallback) =>
      fs.fdatasync(fd, (error) => (calls.push('flush'), done(error))),
    renameSync(from: string, to: string) {
      const isOpen = (fd: string) =>
        fs.statSync(`/dev/fd/${fd}`, { throwIfNoEntry: false })?.ino === fs.statSync(to).ino
      if (process.platform === 'win32' && fs.readdirSync('/dev/fd').some(isOpen)) throw new Error(`EPERM: ${to}`)
      fs.renameSync(from, to)
    },
  }
})

function pretend(platform: string): string {
  const actual = Object.getOwnPropertyDescriptor(process, 'platform')!
  const dir = mkdtempSync(join(tmpdir(), 'coppice-platform-'))
  Object.defineProperty(process, 'platform', { value: platform })
  onTestFinished(() => {
    Object.defineProperty(process, 'platform', actual)
    rmSync(dir, { recursive: true, force: true })
  })
  return dir
}

test('on macOS, the log flushes the drive before it acknowledges a small or a large write', async () => {
  const { nodeFiles } = await import('@coppice/runtime/server')
  const dir = pretend('darwin')
  const { DurableWriter } = await import('../../../packages/replica/src/shell/log/durable-write.ts')
  writeFileSync(join(dir, 'log'), '')
  const file = await nodeFiles.open(join(dir, 'log'), 'durable')
  for (const bytes of [10, 1_000_000]) {
    calls.length = 0
    const written = new Promise((resolve) =>
      new DurableWriter(
        (write) => write(),
        () => 0,
      ).write(file, [new Uint8Array(bytes)], bytes, 0, () => resolve([...calls])),
    )
    expect(await written).toEqual(['flush'])
  }
  calls.length = 0
  file.writeSync([new Uint8Array(10)], 0)
  expect(calls).toEqual(['flush'])
  await file.close()
})

test('on macOS, the store flushes the drive before it acknowledges a commit', async () => {
  const { loadLmdb, openLmdb } = await import('@coppice/runtime/server')
  await loadLmdb()
  const store = openLmdb(join(pretend('darwin'), 'store'), { tables: ['meta'], onFailure: expect.fail })
  calls.length = 0
  const durable = new Promise((resolve) =>
    store.commit(
      () => store.table('meta').put(1, Uint8Array.of(1)),
      () => resolve([...calls]),
    ),
  )
  expect(await durable).toEqual(['flush'])
  await store.close()
})

test('on Windows, which cannot replace an open file, the store closes its file before it shrinks it', async () => {
  const { ShrinkableLmdb } = await import('../../../packages/replica/src/shell/store/lmdb/shrinkable-lmdb.ts')
  const { SYSTEM_PORTS } = await import('../../../packages/replica/src/shell/store/store-ports.ts')
  const { TABLES } = await import('../../../packages/replica/src/shell/store/lmdb/store-tables.ts')
  await (await import('@coppice/runtime/server')).loadLmdb()
  const onFailure = vi.fn()
  const store = await ShrinkableLmdb.open(SYSTEM_PORTS, join(pretend('win32'), 'store.lmdb'), {
    tables: TABLES,
    onFailure,
  })
  store.commit(
    () => store.table(TABLES[0]).put(1, Uint8Array.of(7)),
    () => undefined,
  )
  await vi.waitUntil(() => existsSync(`${store.file.path}-written`), 10_000)
  await store.shrink(() => true)
  expect(onFailure).not.toHaveBeenCalled()
  expect([...store.table(TABLES[0]).get(1)!]).toEqual([7])
  await store.close()
})
