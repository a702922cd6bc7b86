// `coppice lock NAME -- CMD`: whoever gets the lock next finds nothing left that ran under it,
// however the command and its holder ended.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type EmbeddedCluster, startEmbedded } from '@coppice/embedded'
import type { Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { isPaused, startTimeOf } from '../../../packages/server/src/process/processes.ts'
import { giveBack } from '../../../packages/cli/src/commands/locks/lock.ts'
import { paramsOf, safeTtlMs } from '../../../packages/vkv/src/client/calls/safe-time.ts'
import { COMMAND, type Ran, runCommand } from '../../kit/command.mjs'
import { pause, until } from '../../kit/index.mjs'

const SLOW = fileURLToPath(new URL('../support/slow-to-end.mjs', import.meta.url))
/** For tests that wait for a lock to expire. With it, a running holder keeps its lock through a stall of two seconds. */
const SHORT_TTL = '6s'
/** For all other tests, in which the lock must not be lost. */
const LONG_TTL = '60s'
const dir = mkdtempSync(join(tmpdir(), 'coppice-lock-'))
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

interface Worker {
  readonly holder: ChildProcess
  readonly pid: number
  readonly ran: Promise<Ran>
}

/** A shell under the lock, whose child does the work and needs `endsInMs` to end. */
async function working(
  lock: string,
  endsInMs: number,
  options: readonly string[] = [],
  verb = 'lock',
): Promise<Worker> {
  const file = join(dir, lock)
  let holder!: ChildProcess
  const shell = `${process.execPath} ${SLOW} ${file} ${endsInMs}; true`
  const ran = runCommand(['--config', config, verb, lock, '--ttl', LONG_TTL, ...options, '--', 'sh', '-c', shell], {
    onStarted: (child) => (holder = child),
  })
  await until(`work under ${lock}`, () => existsSync(file))
  return { holder, pid: Number(readFileSync(file, 'utf8')), ran }
}

/** Whether the work still runs when somebody else has the lock. */
async function runsBesideTheNext(lock: string, { pid }: Pick<Worker, 'pid'>): Promise<boolean> {
  const next = await db.lock(lock, { timeout: '60s' })
  const runs = startTimeOf(pid) !== undefined
  await next.release()
  return runs
}

test.each(['SIGTERM', 'SIGQUIT', 'SIGINT', 'SIGUSR2', 'SIGHUP'] as const)(
  'lock keeps the lock after %s until its command has ended',
  async (name) => {
    const lock = `ended-by-${name}`
    const worker = await working(lock, 1_000)
    worker.holder.kill(name)
    expect(await runsBesideTheNext(lock, worker)).toBe(false)
    await worker.ran
  },
)

test.each(['SIGTERM', 'SIGQUIT', 'SIGINT', 'SIGUSR2', 'SIGHUP'] as const)(
  'elect forwards %s, and leads until its command has ended',
  async (name) => {
    const election = `leader-gets-${name}`
    const worker = await working(election, 500, ['--grace', '1h'], 'elect')
    worker.holder.kill(name)
    expect(await runsBesideTheNext(election, worker)).toBe(false)
    // The shell has ended by this very signal, and its holder has not.
    expect((await worker.ran).code).toBe(128 + constants.signals[name])
  },
)

test('the command of a killed lock process ends before the next holder starts', async () => {
  const worker = await working('killed', 60_000, ['--ttl', SHORT_TTL])
  worker.holder.kill('SIGKILL')
  expect(await runsBesideTheNext('killed', worker)).toBe(false)
})

test('the command of a stalled lock process ends before the next holder starts, and the exit code is 4', async () => {
  const worker = await working('stopped', 60_000, ['--ttl', SHORT_TTL])
  worker.holder.kill('SIGSTOP')
  expect(await runsBesideTheNext('stopped', worker)).toBe(false)
  worker.holder.kill('SIGCONT')
  expect((await worker.ran).code).toBe(4)
})

test.skipIf(process.platform !== 'linux')('Ctrl-Z suspends lock and its command until both are resumed', async () => {
  const worker = await working('paused', 0)
  worker.holder.kill('SIGTSTP')
  await until('the work to stand still', () => isPaused(worker.pid))
  await until('its holder to stand still', () => isPaused(worker.holder.pid!))
  worker.holder.kill('SIGCONT')
  await until('the work to go on', () => !isPaused(worker.pid))
  worker.holder.kill('SIGTERM')
  expect((await worker.ran).code).toBe(143)
})

test('a command that does not end is killed after the grace period', async () => {
  const worker = await working('stubborn', 600_000, ['--grace', '300ms'])
  worker.holder.kill('SIGTERM')
  expect((await worker.ran).code).toBe(143)
  expect(startTimeOf(worker.pid)).toBe(undefined)
})

test('lock keeps the lock for a process that its command left in the background', async () => {
  const file = join(dir, 'background')
  const shell = `${process.execPath} ${SLOW} ${file} 0 >/dev/null 2>&1 & exit 3`
  const ran = runCommand(['--config', config, 'lock', 'background', '--', 'sh', '-c', shell])
  const pid = await until('work in the background', () => existsSync(file) && Number(readFileSync(file, 'utf8')))
  expect(
    await db.lock('background', { wait: 0 }).then(
      () => 'free',
      ({ code }) => code,
    ),
  ).toBe('LOCK_BUSY')
  process.kill(pid, 'SIGTERM')
  expect((await ran).code).toBe(3)
})

/** Counts how often Ctrl-C reaches it. */
const COUNTS = `
let hits = 0
const end = () => process.exit(hits === 1 ? 0 : 90 + hits)
process.on('SIGINT', () => {
  if (++hits === 1) setTimeout(end, 1_000)
})
process.stdin.once('data', (line) => {
  console.log('got ' + line)
  setTimeout(end, 60_000)
  console.log('ready for Ctrl-C')
})
console.log('asks')`

// `script` of util-linux gives it a terminal.
test.skipIf(process.platform !== 'linux' || !existsSync('/usr/bin/script'))(
  'on a terminal, the command reads the input and gets Ctrl-C once',
  async () => {
    const file = join(dir, 'counts.cjs')
    writeFileSync(file, COUNTS)
    const line = [
      'exec',
      process.execPath,
      COMMAND,
      '--config',
      config,
      'lock',
      'tty',
      '--',
      process.execPath,
      file,
    ].join(' ')
    const terminal = spawn('/usr/bin/script', ['-qec', line, '/dev/null'], {
      env: { ...process.env, SHELL: '/bin/sh' },
    })
    const ended = new Promise((resolve) => terminal.once('close', resolve))
    let shown = ''
    terminal.stdout.on('data', (data) => (shown += data))
    await until('its question', () => shown.includes('asks'))
    terminal.stdin.write('a line\n')
    await until('its answer', () => shown.includes('ready for Ctrl-C'))
    expect(shown).toContain('got a line')
    terminal.stdin.write('\u0003')
    expect(await ended).toBe(0)
  },
)

// `timeout` makes a process group of its own.
test.skipIf(process.platform !== 'linux' || !existsSync('/usr/bin/script')).each(['SIGTERM', 'SIGKILL'] as const)(
  'on a terminal, a command in its own process group ends before the next holder starts (%s)',
  async (name) => {
    const lock = `own-group-${name}`
    const file = join(dir, lock)
    const shell = `echo $PPID > ${file}.holder; timeout -s KILL 30 ${process.execPath} ${SLOW} ${file} 60000; true`
    const holder = `${process.execPath} ${COMMAND} --config ${config} lock ${lock} --ttl ${SHORT_TTL} --grace 300ms`
    // The terminal outlives the holder.
    const terminal = spawn('/usr/bin/script', ['-qec', `${holder} -- sh -c '${shell}'; read line`, '/dev/null'], {
      env: { ...process.env, SHELL: '/bin/sh' },
    })
    const pid = await until(`work under ${lock}`, () => existsSync(file) && Number(readFileSync(file, 'utf8')))
    process.kill(Number(readFileSync(`${file}.holder`, 'utf8')), name)
    const runs = await runsBesideTheNext(lock, { pid })
    terminal.stdin.end('\n')
    expect(runs).toBe(false)
  },
)

test.each(['lock', 'elect'])(
  'when %s stops its command because the lock was nearly lost, the next holder finds it expired',
  async (verb) => {
    const lock = `nearly-lost-${verb}`
    const believedMs = safeTtlMs(8_000, paramsOf(db.clerk))
    const worker = await working(lock, 0, ['--ttl', '8s', ...(verb === 'elect' ? ['--once'] : [])], verb)
    worker.holder.kill('SIGSTOP')
    // Into the last second in which it believes in the lock; no event tells of that. Later is right too.
    await pause(believedMs - 950)
    worker.holder.kill('SIGCONT')
    expect((await worker.ran).code).toBe(4)
    expect(await db.withLock(lock, ({ taken }) => taken)).toBe('expired')
  },
)

test.skipIf(process.platform !== 'linux' || !existsSync('/usr/bin/script'))(
  'on a terminal, an orphan in its own process group keeps the lock',
  async () => {
    const file = join(dir, 'orphan')
    const shell = `timeout -s KILL 30 ${process.execPath} ${SLOW} ${file} 0 & until [ -e ${file} ]; do sleep 0.1; done`
    const holder = `${process.execPath} ${COMMAND} --config ${config} lock orphan -- sh -c '${shell}'`
    const terminal = spawn('/usr/bin/script', ['-qec', `${holder}; echo given back; read line`, '/dev/null'], {
      env: { ...process.env, SHELL: '/bin/sh' },
    })
    let shown = ''
    terminal.stdout.on('data', (data) => (shown += data))
    const first = await until('what becomes of the lock', () => /is held until|given back/.exec(shown)?.[0])
    process.kill(Number(readFileSync(file, 'utf8')), 'SIGTERM')
    await until('the end of its holder', () => shown.includes('given back'))
    terminal.stdin.end('\n')
    expect(first).toBe('is held until')
  },
)

/** Loaded into the holder: it dies as soon as its command runs. */
const DIES = `
const { prototype } = require('node:child_process').ChildProcess
const { spawn } = prototype
prototype.spawn = function (options) {
  const result = spawn.call(this, options)
  if (options.file !== 'sleep') return result
  require('node:fs').writeFileSync(__filename + '.pid', String(this.pid))
  process.kill(process.pid, 'SIGKILL')
}`

test.runIf(process.platform === 'linux')(
  'a command whose lock process is killed as it starts ends before the next holder starts',
  async () => {
    const file = join(dir, 'dies.cjs')
    writeFileSync(file, DIES)
    const args = ['--config', config, 'lock', 'early', '--ttl', '4s', '--', 'sleep', '30']
    await once(spawn(process.execPath, ['--require', file, COMMAND, ...args], { stdio: 'ignore' }), 'exit')
    expect(await runsBesideTheNext('early', { pid: Number(readFileSync(`${file}.pid`, 'utf8')) })).toBe(false)
  },
)

test('elect campaigns again after a loss, if its command has survived a hangup', async () => {
  const file = join(dir, 'reloads')
  const shell = `[ -e ${file} ] && exit 7; trap 'touch ${file}.read' HUP; touch ${file}; while :; do sleep 0.1; done`
  let holder!: ChildProcess
  const ran = runCommand(['--config', config, 'elect', 'reloads', '--ttl', SHORT_TTL, '--', 'sh', '-c', shell], {
    onStarted: (child) => (holder = child),
  })
  await until('the first leadership', () => existsSync(file))
  holder.kill('SIGHUP')
  await until('its settings to be read', () => existsSync(`${file}.read`))
  holder.kill('SIGSTOP')
  await db.withLock('reloads', () => holder.kill('SIGCONT'))
  expect((await ran).code).toBe(7)
})

test.skipIf(process.platform !== 'linux' || !existsSync('/usr/bin/script')).each([
  ['commandEndsRightBehindASigterm', 'trap "exit 6" TERM; kill $PPID; sleep 0.03; exit 6', 6],
  ['sigtermToTheWholeGroupIsIgnored', 'trap "" TERM; sleep 1; kill 0; exec sleep 60', 137],
])('lock ends on a terminal (%s)', async (lock, shell, code) => {
  const line = `exec ${process.execPath} ${COMMAND} --config ${config} lock ${lock} --grace 2s -- sh -c '${shell}'`
  const terminal = spawn('/usr/bin/script', ['-qec', line, '/dev/null'], { env: { ...process.env, SHELL: '/bin/sh' } })
  expect((await once(terminal, 'exit'))[0]).toBe(code)
})

test.each(['lock', 'elect'])('%s keeps waiting when it gets SIGUSR1', async (verb) => {
  const name = `waits-${verb}`
  const held = await db.lock(name)
  let waiter!: ChildProcess
  const ran = runCommand(['--config', config, verb, name, '--', 'sh', '-c', 'exit 7'], {
    onStarted: (child) => (waiter = child),
  })
  await until('its place in the queue', async () => (await db.locks({ prefix: name }).next()).value?.waiters === 1)
  waiter.kill('SIGUSR1')
  await held.release()
  const { code, err } = await ran
  expect(code).toBe(7)
  expect(err).not.toMatch(/debugger|inspector/i)
})

test.each([
  ['free', 'free'],
  ['expired', 'expired'],
])('if the command never ran and the lock was %s, the next holder finds it %s', async (was, next) => {
  const name = `never-ran-${was}`
  if (was === 'expired') await (await db.lock(name)).abandon()
  await giveBack(await db.lock(name), undefined)
  expect(await db.withLock(name, ({ taken }) => taken)).toBe(next)
})
