// The lock of a data directory is exclusive between real processes, follows the inode, and ends with its holder.
import { spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { lockDataDir } from '@coppice/runtime/server'
import { afterEach, beforeEach, expect, test } from 'vitest'

let base: string
let dir: string
const children: ChildProcess[] = []

beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'coppice-lock-'))
  dir = join(base, 'data')
})
afterEach(async () => {
  for (const child of children.splice(0)) {
    if (child.exitCode !== null || child.signalCode !== null) continue
    child.kill('SIGKILL')
    // Its lock is on an inode that the next test's directory may get.
    await once(child, 'exit')
  }
  rmSync(base, { recursive: true, force: true })
})

const HOLDER = `
  import { lockDataDir } from '@coppice/runtime/server'
  await lockDataDir(process.argv[1], 'replica r9')
  console.log('locked')
  setInterval(() => {}, 1000)
`

/** What gives a process a network and process numbers of its own, as a container does. */
const CONTAINER = ['unshare', '--net', '--pid', '--fork', '--kill-child']
const hasContainers =
  process.platform === 'linux' && spawnSync(CONTAINER[0]!, [...CONTAINER.slice(1), 'true']).status === 0

/** Another process that runs `program` and has printed something. */
async function holder(program = HOLDER, before: readonly string[] = []): Promise<ChildProcess> {
  const [command, ...args] = [...before, process.execPath, '--input-type=module', '-e', program, dir]
  const child = spawn(command!, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  children.push(child)
  await Promise.race([
    once(child.stdout!, 'data'),
    once(child, 'exit').then(() => Promise.reject(new Error('the holder ended'))),
  ])
  return child
}

test('a directory lock of this process is refused until it is released', async () => {
  const lock = await lockDataDir(dir, 'replica r1')
  await expect(lockDataDir(dir, 'replica r2')).rejects.toMatchObject({
    code: 'DIRECTORY_IN_USE',
    message: `data directory ${dir} is in use by replica r1 (pid ${process.pid})`,
  })
  lock.release()
  {
    using _scoped = await lockDataDir(dir, 'replica r2')
  }
  const again = await lockDataDir(dir, 'replica r2')
  again.release()
})

test('a directory lock names the process that holds it, and is free after kill -9', async () => {
  const child = await holder()
  await expect(lockDataDir(dir, 'replica r1')).rejects.toThrow(`in use by replica r9 (pid ${child.pid})`)
  child.kill('SIGKILL')
  await once(child, 'exit')
  const lock = await lockDataDir(dir, 'replica r1')
  lock.release()
})

test('a stopped process still holds its directory lock', async () => {
  const child = await holder()
  child.kill('SIGSTOP')
  await expect(lockDataDir(dir, 'replica r1')).rejects.toThrow(`pid ${child.pid}`)
})

test('another path to a directory leads to the same lock', async () => {
  const lock = await lockDataDir(dir, 'replica r1')
  const alias = join(base, 'alias')
  symlinkSync(dir, alias)
  await expect(lockDataDir(alias, 'replica r2')).rejects.toMatchObject({ code: 'DIRECTORY_IN_USE' })
  lock.release()
})

test('exactly one of many concurrent attempts locks a directory', async () => {
  const tries = await Promise.allSettled(Array.from({ length: 20 }, (_, i) => lockDataDir(dir, `replica r${i}`)))
  const got = tries.filter((each) => each.status === 'fulfilled')
  expect(got).toHaveLength(1)
  for (const each of got) each.value.release()
})

test('locking a file in place of a directory fails with a clear error', async () => {
  const file = join(base, 'file')
  writeFileSync(file, '')
  await expect(lockDataDir(join(file, 'data'), 'replica r1')).rejects.toMatchObject({ code: 'DIRECTORY_UNUSABLE' })
})

test.runIf(hasContainers)('a directory lock of another container is refused, and is free after kill -9', async () => {
  const child = await holder(HOLDER, CONTAINER)
  await expect(lockDataDir(dir, 'replica r1')).rejects.toThrow(/is in use by replica r9/)
  child.kill('SIGKILL')
  await once(child, 'exit')
  // The process in the container ends with the one that made it, a little later.
  for (;;) {
    const lock = await lockDataDir(dir, 'replica r1').catch(() => undefined)
    if (lock !== undefined) return lock.release()
  }
})

const OF_ANOTHER_VERSION = `
  import { statSync } from 'node:fs'
  import { createServer } from 'node:net'
  const { dev, ino } = statSync(process.argv[1], { bigint: true })
  const path = '\\0coppice-' + dev.toString(16) + '-' + ino.toString(16)
  createServer().listen({ path: FILLED ? path.padEnd(108, '\\0') : path }, () => console.log('locked'))
`

test.runIf(process.platform === 'linux').each([true, false])(
  'a directory lock of an older version is refused (padded name: %s)',
  async (filled) => {
    mkdirSync(dir)
    await holder(OF_ANOTHER_VERSION.replace('FILLED', String(filled)))
    await expect(lockDataDir(dir, 'replica r1')).rejects.toMatchObject({ code: 'DIRECTORY_IN_USE' })
  },
)

test('a released lock under a long path leaves no socket behind', async () => {
  dir = join(base, 'd'.repeat(120), 'e'.repeat(120))
  const lock = await lockDataDir(dir, 'replica r1')
  await expect(lockDataDir(dir, 'replica r2')).rejects.toMatchObject({ code: 'DIRECTORY_IN_USE' })
  lock.release()
  const left = readdirSync(dir, { recursive: true }).map(String)
  expect(left.filter((name) => statSync(join(dir, name)).isSocket())).toEqual([])
})

test.each([
  ['deleted', () => rmSync(dir, { recursive: true })],
  ['emptied', () => readdirSync(dir).forEach((name) => rmSync(join(dir, name), { recursive: true }))],
  [
    'replaced',
    () => {
      renameSync(dir, join(base, 'aside'))
      mkdirSync(dir)
      writeFileSync(join(dir, 'LOCK'), 'of somebody else')
    },
  ],
])('a lock reports the loss of its directory (%s)', async (_, lose) => {
  const lock = await lockDataDir(dir, 'replica r1')
  const lost = new Promise<string>((resolve) => (lock.onLost = resolve))
  lose()
  expect(await lost).toBe(`data directory ${dir} was deleted or replaced while this server was using it`)
  lock.release()
})

// A large store takes its time to be opened, and only then can it be told.
test('a directory that is lost before its store opens is reported again', async () => {
  const lock = await lockDataDir(dir, 'replica r1')
  rmSync(dir, { recursive: true })
  await new Promise<string>((resolve) => (lock.onLost = resolve))
  expect(await new Promise<string>((resolve) => (lock.onLost = resolve))).toContain('was deleted')
  lock.release()
})

test('a new or empty directory ignores itself in git, and one with files of the user is left alone', async () => {
  mkdirSync(join(base, 'empty'))
  for (const each of [dir, join(base, 'empty'), base]) (await lockDataDir(each, 'a test')).release()
  spawnSync('git', ['init', '--quiet'], { cwd: base })
  expect(spawnSync('git', ['status', '--porcelain'], { cwd: base, encoding: 'utf8' }).stdout).toBe('?? LOCK\n')
})
