// Restores and recoveries of a secured host whose first group is a user's state machine, without the key of the CA.
import { copyFileSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { currentNames, readNames } from '@coppice/server/authority'
import { Credentials } from '@coppice/runtime'
import { readMachine } from '@coppice/server/internal/host'
import { connect } from '@coppice/vkv'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { overHttp2 } from '../../runtime/support/http-kit.ts'
import { runCommand } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { freeAddress, rounds, until } from '../../kit/index.mjs'
import { interrupt } from '../support/interrupt.ts'

const MODULE = fileURLToPath(new URL('../../drill/ledger.mjs', import.meta.url))
const dir = mkdtempSync(join(tmpdir(), 'coppice-restore-host-'))
const file = join(dir, 'monday.backup')
const [first, second, third] = [new Host(), new Host(), new Host()]
let listen: string[]
let token: string
let url: string

afterAll(async () => {
  await Promise.all([first, second, third].map((host) => host.remove()))
  rmSync(dir, { recursive: true, force: true })
})

/** Adds an entry to the ledger, and returns all entries. */
async function add(n: number): Promise<number[]> {
  const { ledger } = await import(/* @vite-ignore */ MODULE)
  const db = await connect(url, { token, timeout: '60s' })
  const calls = db.machine(ledger) as unknown as Record<string, (input: object) => Promise<[number, number][]>>
  await calls['add']!({ n })
  const entries = await calls['confirmations']!({}).finally(() => db.close())
  return entries.map(([entry]) => entry)
}

/** Rejects unless both servers of the host serve a client that verifies this name. */
async function reachAs(servername: string, { dataDir }: Host, maxVersion = 'TLSv1.3'): Promise<true> {
  const { configServer, replica } = readMachine(dataDir)!
  const ca = Credentials.open(join(dataDir, replica.id))!.roots
  for (const { address } of [configServer, replica])
    expect(await overHttp2(address, { path: '/livez' }, { ca, servername, maxVersion })).toMatchObject({ status: 200 })
  return true
}

test('init --restore takes the state machine from the file, and says that the URL changes', async () => {
  listen = ['--listen', await freeAddress(), '-o', 'json']
  ;({ url, token } = JSON.parse(await first.start(['init', ...listen, '--machine', MODULE, '--tls-san', 'lb.test'])))
  await reachAs('lb.test', first)
  await add(1)
  const saved = await first.coppice(['backup', file])
  expect(saved).toMatchObject({ code: 0, err: expect.stringContaining('URL of every application will change') })
  await first.stop()

  const before = url
  ;({ url } = JSON.parse(await second.start(['init', ...listen, '--restore', file, '--tls-min-version', '1.2'])))
  await reachAs('lb.test', second, 'TLSv1.2')
  expect(second.err).toContain('URL of every application will change')
  expect(url).not.toBe(before)
  expect(await add(2)).toEqual([1, 2])
})

test('after "restore", the certificates have their names again once the cluster is secured', async () => {
  const dev = Host.dev(join(dir, 'dev'))
  onTestFinished(() => dev.remove())
  await dev.succeed('restore', file)
  expect(currentNames(readNames(join(dev.dataDir, 'r1')))).toEqual(['lb.test'])
  await dev.start(['--replicas', '1', '--spares', '0', '--config-servers', '1', '--machine', MODULE])
  await dev.succeed('--timeout', '60s', 'secure')
  const tls = { ca: Credentials.open(join(dev.dataDir, 'c1'))!.roots, servername: 'lb.test' }
  for (const { address } of dev.servers) await until('the name', () => overHttp2(address, { path: '/livez' }, tls))
})

test('a backup replaces an earlier backup, but never the private key', async () => {
  const [key, latest] = [join(dir, 'backup.key'), join(dir, 'latest.backup')]
  await runCommand(['backup', 'keygen', key])
  const before = readFileSync(key, 'utf8')
  expect(await second.coppice(['backup', key])).toMatchObject({ code: 4, err: expect.stringContaining('not a backup') })
  expect(readFileSync(key, 'utf8')).toBe(before)
  copyFileSync(file, latest)
  expect(await second.coppice(['backup', latest])).toMatchObject({ code: 0 })
})

test('recover on a host without the key of the CA creates a new CA, and says so', async () => {
  await second.stop()
  for (const name of ['authority.key', 'authority.crt']) rmSync(join(second.dataDir, 'c1', 'tls', name))
  const ran = await second.coppice(['recover', '--yes', '--no-start', '-o', 'json'])
  expect(ran).toMatchObject({ code: 0, err: expect.stringContaining('URL of every application will change') })
  const before = url
  ;({ url } = JSON.parse(ran.out))
  expect(url).not.toBe(before)
  await second.start(['run', '--tls-san', 'later.test'])
  await reachAs('lb.test', second, 'TLSv1.2')
  await until('the name from the command line', () => reachAs('later.test', second))
  expect(await add(3)).toEqual([1, 2, 3])
})

test('a restore that is killed at any step can be repeated in the same directory', async () => {
  await second.stop()
  const restore = ['init', ...listen, '--restore', file]
  // The last step removes the fence.
  expect(await interrupt(third, restore, 'r1/FENCED')).toBe(false)
  expect(await third.coppice(['run'])).toMatchObject({
    code: 4,
    err: expect.stringContaining('Run "coppice init --restore" again'),
  })
  // Each run has to clear up after the previous one.
  let step = 1
  while (!(await interrupt(third, restore, step))) step += rounds(14, 1)
  expect(step).toBeGreaterThan(20)
  await until('the end of the killed servers', async () => third.start(['run']))
  ;({ url } = JSON.parse((await third.coppice(['invite', '--timeout', '60s', '-o', 'json'])).out))
  expect(await add(4)).toEqual([1, 4])
})

test('a restore that fails, or that is repeated after it has served, deletes nothing', async () => {
  await third.stop()
  const restore = ['init', ...listen, '--restore', file]
  expect(await third.coppice(restore)).toMatchObject({ code: 4, err: expect.stringContaining('already set up') })
  for (const path of ['machine.json', 'c1', 'r1/LOCK']) rmSync(join(third.dataDir, path), { recursive: true })
  for (const attempt of [1, 2]) expect((await third.coppice(restore)).err, `${attempt}`).toContain('already holds')
  expect(existsSync(join(third.dataDir, 'r1/replica.lmdb'))).toBe(true)
})
