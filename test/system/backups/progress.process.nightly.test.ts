// The progress that the command shows on a terminal during a backup, a restore and a copy.
import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { connect } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { COMMAND } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { pause } from '../../kit/index.mjs'
import { run } from '../../kit/servers.mjs'

const PROGRESS = String.raw`\d+ of \d{2,3} MiB, about \d+ (s|min) left`
const dev = Host.dev()
const dir = dirname(dev.dataDir)

function onTerminal(line: string): Promise<string> {
  const env = { ...process.env, SHELL: '/bin/sh', NODE: process.execPath, COMMAND }
  return run('script', ['-qec', line.replace('coppice', '"$NODE" "$COMMAND" --data data'), '/dev/null'], {
    cwd: dir,
    env,
  })
}

beforeAll(async () => {
  await dev.start(['--spares', '1'])
  const db = await connect(dev.url, { timeout: '60s' })
  for (let i = 0; i < 200; i++) await db.kv.put(`key${i}`, randomBytes(512 * 1024))
  await db.close()
})
afterAll(() => dev.remove())

test('a backup into a slow pipe shows its progress, and erases it before the result', async () => {
  const out = await onTerminal('coppice backup - | { head -c 1000000; sleep 2; cat; } > file.backup')
  expect(out).toMatch(new RegExp(`backing up group main: ${PROGRESS}`))
  expect(out.split('\r\u001b[K').at(-1)).toMatch(/^[\d.]+ MiB, cluster /)
})

test('a restore from a slow pipe shows its progress', async () => {
  const out = await onTerminal('{ head -c 9000000; sleep 2; cat; } < file.backup | coppice restore - restored/r1')
  expect(out).toMatch(new RegExp(`reading group main: ${PROGRESS}`))
  expect(existsSync(join(dir, 'restored/r1/replica.lmdb'))).toBe(true)
})

test('a change of members shows the progress of a slow new member', async () => {
  const { processes } = JSON.parse(await dev.succeed('status', '-o', 'json'))
  const { id, pid } = processes.find(({ role }: { role: string }) => role === 'spare')
  const added = onTerminal(`coppice replica add ${id}`)
  for (let out; out === undefined; out = await Promise.race([added, pause(40)])) {
    process.kill(pid, 'SIGSTOP')
    await pause(200)
    process.kill(pid, 'SIGCONT')
  }
  expect(await added).toMatch(new RegExp(`${id} is copying the (log|state) of r\\d: ${PROGRESS}`))
})

test('a group that is restored from a slow pipe shows its progress', async () => {
  const out = await onTerminal(
    '{ head -c 9000000; sleep 2; cat; } < file.backup | coppice group create copy --restore -',
  )
  expect(out).toMatch(new RegExp(`sending group copy to r\\d: ${PROGRESS}.*r\\d is loading group copy`, 's'))
  expect(await dev.succeed('--group', 'copy', 'kv', 'ls', 'key199')).toContain('key199')
})
