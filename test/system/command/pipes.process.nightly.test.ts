// The command among others: readers that have gone or never read, and signals that come while it
// waits for something.
import { spawn, type ChildProcess } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type EmbeddedCluster, startEmbedded } from '@coppice/embedded'
import type { Db } from '@coppice/vkv'
import { MAX_KEY_BYTES } from '@coppice/protocol'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { COMMAND, withoutSettings } from '../../kit/command.mjs'
import { until, within } from '../../kit/index.mjs'

const dir = mkdtempSync(join(tmpdir(), 'coppice-pipes-'))
let cluster: EmbeddedCluster
let db: Db
let config: string

beforeAll(async () => {
  cluster = await startEmbedded({ listen: true })
  config = cluster.url.replace('coppice://', '').split('/')[0]!
  db = await cluster.connect({ timeout: '60s' })
})
afterAll(async () => {
  await cluster?.close()
  rmSync(dir, { recursive: true, force: true })
})

function start(args: readonly string[], address = config): ChildProcess {
  return spawn(process.execPath, [COMMAND, '--config', address, ...args], {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: withoutSettings(),
  })
}

function exitOf(child: ChildProcess): Promise<number | null> {
  return within('end of the command', new Promise((resolve) => child.once('exit', resolve)))
}

test('the exit code stays the same when the reader of the output is gone', async () => {
  const folder = mkdtempSync(join(dir, 'tree-'))
  // Together with the prefix its key is too long.
  writeFileSync(join(folder, 'x'.repeat(100)), '')
  const cases: [number, string[]][] = [
    [3, ['kv', 'del', 'nothing', '-o', 'json']],
    [4, ['kv', 'cond-put', 'nothing', 'a', 'b', '-o', 'json']],
    [8, ['kv', 'import', folder, '--prefix', 'p'.repeat(MAX_KEY_BYTES)]],
  ]
  for (const [code, args] of cases) {
    const child = start(args)
    child.stdout!.destroy()
    child.stderr!.destroy()
    expect({ args: args[1], code: await exitOf(child) }).toEqual({ args: args[1], code })
  }
})

test('a watch whose output is not read ends on a signal', async () => {
  const child = start(['kv', 'watch', 'full/'])
  const ended = exitOf(child)
  let written = 0
  // More than pipes hold; the last write is told no more.
  await until('the watch to begin', async () => {
    await db.kv.put(`full/${written++ % 10}`, 'v'.repeat(100_000))
    return child.stdout!.readableLength > 0
  })
  for (let i = 0; i < 20; i++) await db.kv.put(`full/${i}`, 'v'.repeat(100_000))
  child.kill('SIGTERM')
  expect(await ended).toBe(130)
})

test.each([
  ['lock', ['lock', 'x', '--', 'true']],
  ['watch', ['kv', 'watch']],
])('%s exits on a signal that arrives while it connects', async (_what, args) => {
  // It takes connections and never says a word.
  let connected = false
  const silent = createServer(() => (connected = true)).listen(0, '127.0.0.1')
  await new Promise((resolve) => silent.once('listening', resolve))
  const child = start(['--timeout', '10m', ...args], `127.0.0.1:${(silent.address() as AddressInfo).port}`)
  const ended = exitOf(child)
  await until('a connection', () => connected)
  child.kill('SIGTERM')
  expect(await ended).toBe(130)
  silent.close()
})

test('a backup whose output is not read ends on a signal', async () => {
  for (let i = 0; i < 4; i++) await db.kv.bytes.put(`noise/${i}`, randomBytes(1_000_000))
  const child = start(['backup', '-'])
  const ended = exitOf(child)
  await until('a full pipe', () => child.stdout!.readableLength >= child.stdout!.readableHighWaterMark)
  child.kill('SIGTERM')
  expect(await ended).toBe(130)
})

test.runIf(existsSync('/proc/self/syscall'))('lock ends on a signal while it waits for its token', async () => {
  const args = [COMMAND, '--config', config, '--token-file', '-', 'lock', 'x', '--', 'true']
  const child = spawn(process.execPath, args, { env: withoutSettings() })
  const ended = exitOf(child)
  // Only the kernel can tell: a system call on descriptor 0, for one byte.
  await until('it to read stdin', () => /^\d+ 0x0 \S+ 0x1 /.test(readFileSync(`/proc/${child.pid}/syscall`, 'utf8')))
  child.kill('SIGTERM')
  await ended
  expect(child.signalCode).toBe('SIGTERM')
})
