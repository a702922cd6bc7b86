// No command can stop a group of real servers: not a new one, and not one that an earlier release has put into the log.
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { afterAll, expect, test, vi } from 'vitest'
import { COMMAND, runNode } from '../../kit/command.mjs'
import { pause, rounds, until } from '../../kit/index.mjs'
import { install, PREVIOUS } from '../support/released-packages.ts'
import { newGroup as newMachineGroup, withSetting } from '../support/machine-group.ts'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const MODULE = `import { readFileSync } from 'node:fs'
import { command, defineMachine, query } from '@coppice/machine'
const forever = () => { for (;;); }
const cpuMs = () => Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'utf8')) / 1e6
const compute = (ms) => { for (const end = cpuMs() + ms; cpuMs() < end; ); }
const hoard = (next) => { for (const all = []; ; ) all.push(next()) }
const isReplayLimited = process.env.COPPICE_REPLAY_TIME_LIMIT !== undefined
const { kill, pid } = process
let digits = 2
globalThis.loadedModules = (globalThis.loadedModules ?? 0) + 1
const recurse = (n) => recurse(n + 1) + 1
export const app = defineMachine({
  name: 'app',
  version: 1,
  timeLimit: '2s',
  initial: () => ({ count: 0, pages: [] }),
  commands: {
    count: command((s) => ++s.count),
    loop: command((s) => { s.count = -1; forever() }),
    poison: command((s) => { s.count = -1; if (isReplayLimited) forever() }),
    overflow: command((s) => { s.count = -1; recurse(0) }),
    reject: command((s) => { s.count = -1; Promise.reject(new Error('lost')) }),
    allocate: command((s) => { s.count = -1; hoard(() => new Array(100_000).fill(0.5)) }),
    allocateLater: command(() => { compute(300); hoard(() => ({ n: [0.5] })) }),
    buffers: command(() => hoard(() => Buffer.alloc(1_000_000, 1))),
    from: command(() => Array.from({ length: 2e9 }).length),
    fill: command(() => { try { new Array(2e9).fill(0) } catch {} }),
    repeat: command(() => '€'.repeat(4e8).indexOf('x')),
    double: command(() => { for (let all = [0.5]; ; ) all = all.concat(all) }),
    crash: command(() => kill(pid, 'SIGKILL')),
    crashLater: command((_, __, context) => context.after(1, 'crash')),
    fatal: command(() => { kill(process.ppid, 'SIGKILL'); kill(pid, 'SIGKILL') }),
    fatalLater: command((_, __, context) => void context.every('1s', 'fatal')),
    unfinished: command(() => { digits += 4; try { forever() } finally { digits -= 4 } }),
    parcels: command((_, __, context) => { for (const name of ['a', 'b']) context.emit(name, new Uint8Array(17e6)) }),
    print: command(() => console.error('.'.repeat(1e6) + '\\nthe last line')),
    short: command((s) => { compute(5); return ++s.count }),
    slow: command((s) => { compute(500); return ++s.count }),
    stall: command((s) => { Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2500); return ++s.count }),
    identity: command((s) => { const page = {}; s.pages.push(page); s.found = (s.found ?? 0) + s.pages.includes(page); return s.pages.includes(page) }),
    modules: command(() => globalThis.loadedModules),
    notData: command((s) => void (s.pages = [() => 1])),
    grow: command((s) => void s.pages.push(Array.from({ length: 40 }, () => Buffer.alloc(100_000, 'x').toString()))),
    shrink: command((s) => void (s.pages = [])),
  },
  queries: { total: query((s) => s.count), stare: query(forever), digits: query(() => digits), pid: query(() => pid) },
})`

// The limits count CPU time, of which a busy host gives each process only a small share.
vi.setConfig({ testTimeout: 400_000 })

const withReplayLimit = (limit: string) => withSetting('COPPICE_REPLAY_TIME_LIMIT', limit)

const dir = mkdtempSync(join(tmpdir(), 'coppice-machine-limits-'))
afterAll(() => rmSync(dir, { recursive: true, force: true }))
mkdirSync(join(dir, 'app'))
const TODAYS_PACKAGES = fileURLToPath(new URL('../../../node_modules', import.meta.url))

/** Gives the application the packages of one release, as an upgrade of its dependencies does. */
function usePackages(packages: string): void {
  rmSync(join(dir, 'app', 'node_modules'), { force: true })
  symlinkSync(packages, join(dir, 'app', 'node_modules'))
}
usePackages(TODAYS_PACKAGES)

function writeModule(name: string, text: string): string {
  writeFileSync(join(dir, 'app', name), text)
  return join(dir, 'app', name)
}
const module = writeModule('app.mjs', MODULE)
/** The same machine without a bundled copy of Coppice, which takes most of the time of each start of a process. */
const BARE = MODULE.replace(
  /^import .* from '@coppice.machine'/m,
  'const command = (run) => ({ run }), query = (look) => ({ look }), defineMachine = (it) => ({ versions: [it] })',
)
const bareModule = writeModule('bare.mjs', BARE)
const { app } = (await import(/* @vite-ignore */ pathToFileURL(module).href)) as Any
/** The logs of this release hold commands, and not their outcomes. */
const OLD = await install(join(dir, 'released'), '0.2.0')

async function newGroup(size: number, file = bareModule) {
  const group = await newMachineGroup(size, file)
  const callsOf = async (): Promise<{ calls: Any; work(): Promise<Any[]> }> => {
    const db = await group.connect()
    return { calls: db.machine(app), work: () => app.pendingWork(db) }
  }
  /** Starts the group with the old release, and makes these calls with its client. Resolves with their results. */
  const logOld = async (...names: string[]): Promise<unknown[]> => {
    usePackages(join(dir, 'released/node_modules'))
    await group.start(OLD.command).finally(() => usePackages(TODAYS_PACKAGES))
    const db = await OLD.client.connect([group.config], { timeout: '100s' })
    const stored = pathToFileURL(join(dir, 'released/node_modules/app.mjs'))
    writeFileSync(stored, MODULE)
    const calls: Any = db.machine((await import(/* @vite-ignore */ stored.href)).app)
    const results = []
    for (const name of names) results.push(await calls[name]())
    await db.close()
    return results
  }
  return { ...group, callsOf, logOld }
}

test('calls that exceed their limits under load fail with the reason, and no other call fails', async () => {
  const group = await newGroup(3)
  const servers = await group.start('--max-old-space-size=256', COMMAND)
  const [{ calls }, { calls: others }] = [await group.callsOf(), await group.callsOf()]
  let count = 0
  let isLoaded = true
  const countWith = (client: Any): Promise<unknown> => client.count().then(() => count++)
  const load = Array.from({ length: rounds(1, 4) }, async () => {
    for (; isLoaded; await pause(rounds(300, 50))) await countWith(others)
  })
  // The calls before and after the failing one share its slice.
  const failsWith = (name: string, fields: object) =>
    Promise.all([
      countWith(calls),
      expect(calls[name]()).rejects.toMatchObject({ message: expect.stringContaining(name), ...fields }),
      countWith(calls),
      countWith(others),
    ])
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
  await group.equalStates()
})

test('calls that exhaust or end their process fail by name, and the server continues with the same state', async () => {
  const group = await newGroup(1)
  const [, replica] = await group.start('--max-old-space-size=128', COMMAND)
  const { calls, work } = await group.callsOf()
  const manage = (...args: string[]) => group.coppice('work', ...args, '--timeout', '100s')
  expect(await calls.count()).toBe(1)
  for (const name of ['allocateLater', 'buffers', 'from', 'fill', 'repeat', 'double', 'crash', 'unfinished'])
    await expect(calls[name]()).rejects.toMatchObject({ name: 'LimitError', message: expect.stringContaining(name) })
  expect(await calls.digits()).toBe(2)
  // The text is more than a pipe holds.
  await until('the output', () => calls.print().then(() => replica!.err.includes('the last line')))
  // The next call is not to blame if somebody kills the process.
  process.kill(await calls.pid(), 'SIGKILL')
  expect(await calls.count()).toBe(2)
  // A process that stays stopped is replaced.
  process.kill(await calls.pid(), 'SIGSTOP')
  expect(await calls.total()).toBe(2)
  const id = await calls.crashLater()
  const timer = await until('the abort', async () => (await work()).find(({ tries }) => tries === 1))
  expect(timer).toMatchObject({ id, state: 'waiting', error: expect.stringContaining('LimitError: crash') })
  expect((await manage('list')).out).toMatch(`${id} `)
  expect(await manage('cancel', id)).toMatchObject({ code: 0 })
  expect(await manage('retry', id)).toMatchObject({ code: 4 })
  expect([await work(), await calls.count()]).toEqual([[], 3])
  // These effects do not fit into one reply.
  await calls.parcels()
  expect(await manage('list')).toMatchObject({ code: 0, err: expect.stringContaining('left out') })
  replica!.signal('SIGINT')
  expect(await replica!.ending).toEqual({ code: 0, signal: null })
})

test('an upgrade step that ends its process fails by name, and runs on one replica only', async () => {
  const runs = join(dir, 'upgrade-runs')
  const step = `upgrade: { 2: () => { appendFileSync(${JSON.stringify(runs)}, ppid + '\\n'); kill(pid, 'SIGKILL') } }`
  const imports = `import { appendFileSync } from 'node:fs'\nimport { ppid } from 'node:process'\n`
  const group = await newGroup(2, writeModule('upgraded.mjs', BARE))
  await group.start(COMMAND)
  const { calls } = await group.callsOf()
  expect(await calls.count()).toBe(1)
  writeModule('upgraded.mjs', imports + BARE.replace('version: 1', `version: 2, ${step}`))
  const replicas = await Promise.all([1, 2].map((i) => group.restart(i, COMMAND)))
  await until('the step', () => existsSync(runs))
  await until('the failed upgrade', async () => /app\/2 has failed/.test((await group.coppice('doctor')).out))
  expect(await calls.count()).toBe(2)
  await group.equalStates()
  expect(new Set(readFileSync(runs, 'utf8').trim().split('\n')).size).toBe(1)
  expect(replicas.filter(({ isRunning }) => !isRunning)).toEqual([])
})

test('a server whose machine cannot build its initial state names the error, and does not blame its store', async () => {
  const broken = BARE.replace('initial: () => ({', `initial: () => ({ ...JSON.parse('no state'),`)
  const group = await newGroup(1, writeModule('broken.mjs', broken))
  await group.restart(0, COMMAND)
  await expect(group.restart(1, COMMAND)).rejects.toThrow(
    /ready: [^\n/]*the state machine cannot be loaded: SyntaxError/,
  )
})

/** A soak run's burst needs 50 seconds of CPU time on the primary. */
const BURST = { timeout: rounds(300_000, 900_000) }

test('a slow command and a burst of short ones run once each, with replies on the way', BURST, async () => {
  const group = await newGroup(3)
  await group.start(COMMAND)
  const [{ calls }, { calls: others }] = [await group.callsOf(), await group.callsOf()]
  expect(await calls.stall()).toBe(1)
  expect(await others.count()).toBe(2)
  const length = rounds(100, 10_000)
  const burst = Array.from({ length }, () => calls.short(undefined, BURST))
  await burst[0]
  // Another client does not wait for the whole burst.
  expect(await others.count()).toBeLessThan(length)
  expect(new Set(await Promise.all(burst)).size).toBe(length)
  expect(await calls.count()).toBe(length + 4)
  await group.equalStates()
})

test('a server tells the config servers for how long short commands hold up its core', async () => {
  const printWaits = `const { stringify } = JSON
    JSON.stringify = (it, ...rest) => (it?.kind === 'machineWaits' && console.error('held', it.ms), stringify(it, ...rest))`
  const group = await newGroup(1)
  const [, replica] = await group.start('--import', `data:text/javascript,${encodeURIComponent(printWaits)}`, COMMAND)
  const { calls } = await group.callsOf()
  const reported = () => [...replica!.err.matchAll(/held (\d+)/g)].map(([, ms]) => Number(ms))
  // A duration from 350 ms on could come from the core's silence instead of from a measurement.
  await until('a measured duration', async () => (await calls.short(), reported().some((ms) => ms >= 5 && ms < 350)))
})

test('old entries replay with the old behavior, and new commands get the corrected one', async () => {
  const group = await newGroup(2, module)
  expect(await group.logOld('identity', 'count')).toEqual([false, 1])
  await group.start(COMMAND)
  const { calls } = await group.callsOf()
  expect([await calls.identity(), await calls.count()]).toEqual([true, 2])
  await group.equalStates()
})

test('a group of the previous release gets this release and a new version under load, and counts each call once', async () => {
  const group = await newGroup(2, writeModule('rolled.mjs', MODULE))
  await group.start((await install(join(dir, PREVIOUS), PREVIOUS)).command)
  const { calls } = await group.callsOf()
  const counts: number[] = [await calls.count()]
  const load = async (): Promise<void> => {
    for (; counts.at(-1)! < 1e6; await pause(100)) counts.push(await calls.count())
  }
  const roll = async (): Promise<void> => {
    writeModule('rolled.mjs', MODULE.replace('version: 1', 'version: 2, upgrade: { 2: (s) => void (s.count += 1e6) }'))
    for (const i of [0, 1, 2]) {
      await group.restart(i, COMMAND)
      await group.equalStates()
    }
  }
  await Promise.all([load(), roll()])
  expect(counts.map((count) => count % 1e6)).toEqual(counts.map((_, i) => i + 1))
  for (const id of ['r1', 'r2'])
    await until('the removal of the old code', () => !existsSync(join(group.dir, id, 'machine/app-1.mjs')))
  expect([await calls.modules(), await calls.count()]).toEqual([1, counts.at(-1)! + 1])
})

test('a timer that kills its whole server is dead after the second time', async () => {
  const group = await newGroup(1)
  const [, replica] = await group.start(COMMAND)
  const { calls, work } = await group.callsOf()
  await calls.fatalLater()
  for (let deaths = 0; deaths < 2; deaths++) {
    expect(await replica!.ending).toMatchObject({ signal: 'SIGKILL' })
    await replica!.start()
  }
  await expect.poll(work).toMatchObject([{ state: 'dead', error: expect.stringContaining('its server died') }])
  expect(await calls.count()).toBe(1)
})

test('a state that would fill the heap stops growing, and can shrink', async () => {
  const group = await newGroup(1)
  await group.start('--max-old-space-size=128', COMMAND)
  const { calls } = await group.callsOf()
  const growForever = async (): Promise<never> => {
    for (;;) await calls.grow()
  }
  await expect(growForever()).rejects.toMatchObject({ name: 'LimitError', message: expect.stringContaining('grow') })
  expect(await calls.count()).toBe(1)
  await calls.shrink()
  await until('room for the state', () => calls.grow().then(() => true))
})

test('doctor names an entry of an earlier release that never finishes, and one command skips it', async () => {
  const group = await newGroup(2, module)
  // The command hangs only in the replay. A server that hangs in it may or may not have written the entry before.
  await group.logOld('count', 'poison')
  await group.start(...withReplayLimit('1s'), COMMAND)
  const [, index] = await until('a finding', async () => {
    const { out } = await group.coppice('doctor')
    return /log entry (\d+) \(command poison\)[^]*coppice .*skip \1/.exec(out) ?? undefined
  })
  const { calls } = await group.callsOf()
  await expect(calls.count()).rejects.toThrow(`log entry ${index} (command poison)`)
  expect((await group.coppice('skip', '1')).err).toContain('not blocked by log entry 1')
  expect(await group.coppice('skip', index!)).toMatchObject({ code: 0 })
  expect(await calls.count()).toBe(2)
  await group.equalStates()
})

test('a slow entry of an earlier release that exceeds the replay limit replays with a higher limit', async () => {
  const group = await newGroup(1, module)
  expect(await group.logOld('slow')).toEqual([1])
  const [, replica] = await group.start(...withReplayLimit('100ms'), COMMAND)
  await until('the switch', () => replica!.events.some(({ event }) => event === 'versionSwitched'))
  const { calls } = await group.callsOf()
  await expect(calls.count()).rejects.toThrow('(command slow)')
  await group.start(COMMAND)
  expect(await calls.count()).toBe(2)
})

test('entries of old log formats replay as their release ran them', async () => {
  const project = join(dir, 'released')
  symlinkSync(join(project, 'node_modules/@coppice'), join(project, 'packages'))
  const script = fileURLToPath(new URL('../../oracles/machine/main.mjs', import.meta.url))
  const ran = await runNode([script, '--released', project, '--commands', '2000'])
  expect(ran.out + ran.err).toMatch(/^Node\.js .*"differences":0}\n$/)
})
