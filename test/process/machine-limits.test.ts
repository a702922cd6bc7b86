// No command can stop a group of real servers: not a new one, and not one that an earlier release has put into the log.
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { connect } from '@coppice/vkv'
import { afterEach, expect, test } from 'vitest'
import { unpackPackages } from '../released/archive.mjs'
import { runCommand, runNode } from './support/command.js'
import { freeAddress } from './support/ports.js'
import { COMMAND, ServerProcess } from './support/server-process.js'
import { until } from './support/wait.js'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const MODULE = `import { command, defineMachine, query } from '@coppice/machine'
const forever = () => { for (;;); }
const recurse = (n) => recurse(n + 1) + 1
export const app = defineMachine({
  name: 'app',
  version: 1,
  initial: () => ({ count: 0, pages: [] }),
  commands: {
    count: command((s) => ++s.count),
    loop: command((s) => { s.count = -1; forever() }),
    overflow: command((s) => { s.count = -1; recurse(0) }),
    reject: command((s) => { s.count = -1; Promise.reject(new Error('lost')) }),
    allocate: command((s) => { s.count = -1; for (const all = []; ; ) all.push(new Array(100_000).fill(0.5)) }),
    grow: command((s) => void s.pages.push(new Array(1_000_000).fill(0.5))),
    shrink: command((s) => void (s.pages = [])),
  },
  queries: { total: query((s) => s.count), stare: query(forever) },
})`

const cleanups: (() => unknown)[] = []
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
})

/** A config server and `size` replicas. `start` restarts them all with the given command. */
async function newGroup(size: number) {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-machine-limits-'))
  cleanups.push(() => rmSync(dir, { recursive: true, force: true }))
  const module = join(dir, 'app', 'app.mjs')
  mkdirSync(join(dir, 'app'))
  symlinkSync(fileURLToPath(new URL('../../node_modules', import.meta.url)), join(dir, 'app', 'node_modules'))
  writeFileSync(module, MODULE)
  const ids = ['c1', ...Array.from({ length: size }, (_, i) => `r${i + 1}`)]
  const addresses: string[] = []
  for (const _ of ids) addresses.push(await freeAddress())
  const config = addresses[0]!
  let servers: ServerProcess[] = []
  const kill = () => Promise.all(servers.map((server) => server.kill()))
  cleanups.push(kill)
  const start = async (...command: string[]): Promise<ServerProcess[]> => {
    await kill()
    servers = ids.map((id, i) => {
      const where = {
        id,
        kind: i === 0 ? 'config' : 'replica',
        address: addresses[i]!,
        dataDir: join(dir, id),
      } as const
      const role =
        i === 0
          ? ['configsvc', '--peers', `c1=${config}`, '--wanted', `${size}`]
          : ['replica', '--config', config, '--machine', module]
      return new ServerProcess(where, [
        ...command,
        'server',
        ...role,
        '--id',
        id,
        '--listen',
        where.address,
        '--data',
        where.dataDir,
      ])
    })
    await Promise.all(servers.map((server) => server.start()))
    return servers
  }
  const callsOf = async (): Promise<{ calls: Any; close(): Promise<void> }> => {
    const { app } = (await import(/* @vite-ignore */ pathToFileURL(module).href)) as Any
    const db = await connect(`coppice://${config}`, { timeout: '100s' })
    cleanups.push(() => db.close())
    return { calls: db.machine(app), close: () => db.close() }
  }
  return { dir, config, start, callsOf }
}

test('runawayCalls_underLoad_failByName_andNoOtherCallFails', async () => {
  const group = await newGroup(3)
  const servers = await group.start('--max-old-space-size=512', COMMAND)
  const [{ calls }, { calls: others }] = [await group.callsOf(), await group.callsOf()]
  let count = 0
  let isLoaded = true
  const load = Array.from({ length: 4 }, async () => {
    while (isLoaded) await others.count().then(() => count++)
  })
  const failsWith = (name: string, fields: object) =>
    expect(calls[name]()).rejects.toMatchObject({ message: expect.stringContaining(name), ...fields })
  await failsWith('loop', { code: 'TIME_LIMIT' })
  await failsWith('stare', { code: 'TIME_LIMIT' })
  await failsWith('overflow', { name: 'RangeError' })
  await failsWith('reject', { name: 'NoDataError' })
  await failsWith('allocate', { code: 'MEMORY_LIMIT' })
  isLoaded = false
  await Promise.all(load)
  expect(servers.filter(({ isRunning }) => !isRunning)).toEqual([])
  await group.start(COMMAND)
  expect(await calls.count()).toBe(count + 1)
  await until('equal states', async () => (await runCommand(['verify', '--config', group.config])).code === 0)
})

test('state_thatWouldFillTheHeap_stopsGrowing_andCanShrink', async () => {
  const group = await newGroup(1)
  await group.start('--max-old-space-size=256', COMMAND)
  const { calls } = await group.callsOf()
  const growForever = async (): Promise<never> => {
    for (;;) await calls.grow()
  }
  await expect(growForever()).rejects.toMatchObject({ name: 'LimitError', message: expect.stringContaining('grow') })
  expect(await calls.count()).toBe(1)
  await calls.shrink()
  await until('room for the state', () => calls.grow().then(() => true))
})

test('logThatAReleaseHasPoisoned_isNamedByDoctor_andSkippedByOneCommand', async () => {
  const group = await newGroup(2)
  await group.start(join(unpackPackages(join(group.dir, 'released'), '7b201c16'), '@coppice/cli/bin/coppice.js'))
  const before = await group.callsOf()
  await before.calls.count()
  await expect(before.calls.loop(undefined, { timeout: '5s' })).rejects.toMatchObject({ outcome: 'unknown' })
  await group.start('--import', 'data:text/javascript,process.env.COPPICE_REPLAY_TIME_LIMIT="1s"', COMMAND)
  const [, index] = await until('a finding', async () => {
    const { out } = await runCommand(['doctor', '--config', group.config])
    return /log entry (\d+) \(command loop\)[^]*coppice .*skip \1/.exec(out) ?? undefined
  })
  const { calls } = await group.callsOf()
  await expect(calls.count()).rejects.toThrow(`log entry ${index} (command loop)`)
  expect((await runCommand(['skip', '1', '--config', group.config])).err).toContain('not blocked by log entry 1')
  expect(await runCommand(['skip', index!, '--config', group.config])).toMatchObject({ code: 0 })
  expect(await calls.count()).toBe(2)
  await until('equal states', async () => (await runCommand(['verify', '--config', group.config])).code === 0)
})

test('entriesOfOldLogFormats_replayAsTheReleaseRanThem', async () => {
  const project = mkdtempSync(join(tmpdir(), 'coppice-machine-replay-'))
  cleanups.push(() => rmSync(project, { recursive: true, force: true }))
  symlinkSync(join(unpackPackages(project, '7b201c16'), '@coppice'), join(project, 'packages'))
  const script = fileURLToPath(new URL('../../scripts/machine-oracle.mjs', import.meta.url))
  const ran = await runNode([script, '--released', project, '--commands', '2000'])
  expect(ran.out + ran.err).toMatch(/^Node\.js .*"differences":0}\n$/)
})
