// Every row of the table of server settings reaches every command, the servers, the manual and the chart.
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { Command } from 'commander'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { followFlags, storeClientTrust } from '../../../packages/server/src/security/authority/settings/client-trust.ts'
import { settingsOf } from '../../../packages/cli/src/base/settings.ts'
import { newMachine } from '../../../packages/cli/src/host/new-machine.ts'
import { placeAt } from '../../../packages/cli/src/host/place.ts'
import { buildProgram } from '../../../packages/cli/src/program.ts'
import { hostSettingsOf } from '../../../packages/cli/src/settings/host-settings.ts'
import { configOptionsOf, replicaOptionsOf } from '../../../packages/cli/src/settings/server-options.ts'
import { SERVER_SETTINGS } from '../../../packages/cli/src/settings/table.ts'
import { readMachine } from '../../../packages/server/src/host/machine-file.ts'
import { addressesOf } from '../../../packages/server/src/start/options.ts'
import { filesWithTables } from '../../../scripts/doc-tables.mjs'
import { TestCa } from '../../runtime/support/tls-kit.ts'

let dir = ''
beforeEach(() => void (dir = mkdtempSync(join(tmpdir(), 'coppice-settings-'))))
afterEach(() => rmSync(dir, { recursive: true }))

const commandIn = (program: Command, path: string): Command =>
  path.split(' ').reduce((parent, name) => parent.commands.find((each) => each.name() === name)!, program)

/** Parses a command line without running the command. */
function parse(path: string, args: readonly string[], env = {}) {
  const program = buildProgram()
  const command = commandIn(program, path)
  command.action(() => undefined).configureOutput({ writeErr: () => undefined })
  program.parse([...path.split(' '), '--data', dir, '--listen', '127.0.0.1:7101', ...args], { from: 'user' })
  return { command, settings: settingsOf(command.optsWithGlobals(), env, dir) }
}

/** Does what `init` or `run` does with the settings, and returns those that the replica's process arrives at. */
async function start(line: string, env = {}) {
  const [name, ...args] = line.split(' ')
  const { command, settings } = parse(name!, args, env)
  const known = readMachine(dir)
  const { runOptions, save } = await hostSettingsOf(command, settings, known)
  save(known ?? newMachine(placeAt('127.0.0.1'), ['c1', 'r1']))
  const { configOptions, configFlags, replicaFlags } = runOptions.servers
  const inChild = parse('server configsvc', ['--id', 'c1', ...configFlags], env).settings
  expect(configOptionsOf(inChild)).toEqual(configOptions)
  return parse('server replica', ['--id', 'r1', ...replicaFlags], env).settings
}

test('every command that runs servers has the flag of every setting', () => {
  const program = buildProgram()
  for (const { flag, only } of SERVER_SETTINGS) {
    const servers = [only !== 'config' && 'server replica', only !== 'replica' && 'server configsvc']
    for (const path of ['dev', 'init', 'join', 'run', 'recover', ...servers.filter((each) => each !== false)])
      expect(
        [...program.options, ...commandIn(program, path).options].map(({ long }) => long),
        path,
      ).toContain(flag)
  }
})

test('every setting is passed on to the servers that use it', async () => {
  for (const [role, optionsOf] of Object.entries({ config: configOptionsOf, replica: replicaOptionsOf })) {
    // The log level reaches a server as its logger.
    const read = new Set<unknown>(['logLevel'])
    await optionsOf(
      new Proxy({ backupTo: dir }, { get: (values, name) => read.add(name) && Reflect.get(values, name) }),
      { id: 'r1', dataDir: dir },
    )
    expect(read).toEqual(new Set(SERVER_SETTINGS.filter(({ only = role }) => only === role).map(({ name }) => name)))
  }
})

test('the manual and the chart list the settings of the table', async () => {
  const files = await filesWithTables()
  const [manual, chart] = ['settings.md', 'values.schema.json'].map((name) =>
    files.find(({ path }) => path.endsWith(name)),
  )
  for (const { name, variable } of SERVER_SETTINGS) {
    expect(manual!.text).toContain(variable)
    expect(chart!.text).toContain(name)
  }
})

test('the command’s reference and the generated tables of the manual are up to date', async () => {
  for (const { path, text } of await filesWithTables()) {
    expect(readFileSync(path, 'utf8'), 'run "npm run docs:tables"').toBe(text)
    expect(text).not.toContain('{{ ')
  }
})

test('the chart has the version of the packages, so each release has a new one', () => {
  const read = (file: string): string => readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8')
  expect(read('deploy/helm/coppice/Chart.yaml')).toContain(`\nversion: ${JSON.parse(read('package.json')).version}\n`)
})

test('a host keeps its flags until they are replaced or unset', async () => {
  const lists = '--allow-origin https://a.test --allow-origin https://b.test'
  const kept = {
    allowOrigin: ['https://a.test', 'https://b.test'],
    bind: '127.0.0.1',
    adoptGroups: false,
    backupTo: resolve('copies'),
    history: 0,
    clockError: 50,
    zone: 'east',
    tlsMinVersion: '1.2',
  }
  const others = '--bind 127.0.0.1 --no-adopt-groups --backup-to copies --history 0 --clock-error 50ms --zone east'
  const first = await start(`init ${lists} ${others} --tls-min-version 1.2 --hold-version 0.11.0`)
  expect(first).toMatchObject({ ...kept, holdVersion: '0.11.0' })
  expect(await start('run')).toMatchObject({ ...kept, holdVersion: undefined })
  const changed = {
    ...kept,
    zone: 'west',
    history: 1024,
    backupTo: undefined,
    adoptGroups: undefined,
    clockError: undefined,
  }
  const line = 'run --zone west --history 1KiB --unset backup-to,no-adopt-groups --unset clock-error'
  expect(await start(line)).toMatchObject(changed)
  expect(await start('run')).toMatchObject(changed)
})

test('the environment overrides a stored setting for one start, unless that describes the host', async () => {
  await start('init --history 1KiB --machines /a', { COPPICE_ZONE: 'east', COPPICE_BACKUP_KEEP: '3' })
  const env = { COPPICE_HISTORY: '2KiB', COPPICE_ZONE: 'west', COPPICE_MACHINES: '/b', COPPICE_ADOPT_GROUPS: 'false' }
  expect(await start('run', env)).toMatchObject({ history: 2048, zone: 'east', machines: '/a', adoptGroups: false })
  expect(await start('run')).toMatchObject({ history: 1024, backupKeep: undefined })
})

test('a start that repeats its flags writes nothing', async () => {
  const inodes = () => readdirSync(dir).map((name) => statSync(join(dir, name)).ino)
  await start('init --history 1KiB --clock-error 1s')
  const before = inodes()
  await start('run --history 1KiB --clock-error 1s')
  expect(inodes()).toEqual(before)
})

test('a stored setting of a later release is kept, and an invalid one is reported with its file', async () => {
  const file = join(dir, 'settings.json')
  await start('init')
  writeFileSync(file, '{"later":"1"}')
  await start('run --history 0')
  expect(JSON.parse(readFileSync(file, 'utf8'))).toEqual({ later: '1', history: '0' })
  writeFileSync(file, '{"history":"much"}')
  await expect(start('run')).rejects.toThrow(/settings.json is damaged.*must be a size/)
})

test.each([
  ['init --bind 127.0.0.1:7101', 'without a port'],
  ['init --mergeables nowhere.mjs', 'does not exist'],
  ['init --backup-encrypt-to nonsense', 'age'],
  ['init --hold-version 0.10.0', 'must be 0.11.0'],
  ['run --unset log-level', 'A host stores only bind, '],
])('"%s" is refused before anything is stored', async (line, message) => {
  await expect(start(line)).rejects.toThrow(message)
  expect(readdirSync(dir)).toEqual([])
})

test('origins are spelled as browsers send them', () => {
  const env = { COPPICE_ALLOW_ORIGIN: 'HTTPS://Shop.test:443/, http://[::1]:8080,capacitor://localhost,null\n' }
  const origins = ['https://shop.test', 'http://[::1]:8080', 'capacitor://localhost', 'null']
  expect(settingsOf({}, env, dir).allowOrigin).toEqual(origins)
})

test('the address to bind changes neither the port nor the advertised address', () => {
  const options = { id: 'c1', dataDir: dir, listen: 'db.test:7101', bind: settingsOf({ bind: '::' }, {}, dir).bind }
  expect(addressesOf(options)).toEqual({ listen: '[::]:7101', advertise: 'db.test:7101' })
  expect(addressesOf(options, 'peer.test:1').advertise).toBe('peer.test:1')
  expect(addressesOf({ ...options, advertise: 'nat.test:2' }, 'peer.test:1').advertise).toBe('nat.test:2')
  expect(addressesOf({ ...options, listen: '0.0.0.0:7101' }).advertise).toBeUndefined()
})

test.each(['*', 'localhost:8080', 'https://a.test/shop'])('the origin "%s" is ignored with a warning', (item) => {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  onTestFinished(() => write.mockRestore())
  expect(settingsOf({}, { COPPICE_ALLOW_ORIGIN: `${item},https://b.test` }, dir).allowOrigin).toEqual([
    'https://b.test',
  ])
  expect(write.mock.calls.join()).toContain(`"${item}" is not an origin, and is ignored`)
})

test('a host starts with the stored CAs of users when their file is gone, but refuses a new name of a missing file', async () => {
  const [{ pem }, file] = [await TestCa.create(), join(dir, 'users.crt')]
  const replica = { id: 'r1', dataDir: join(dir, 'r1') }
  const casAfter = async (line: string, env = {}) =>
    (await replicaOptionsOf(await start(line, env), replica)).etcdClientCa?.trim()
  writeFileSync(file, pem)
  await start(`init --etcd-client-ca ${file}`)
  rmSync(file)
  await expect(casAfter('run')).rejects.toThrow('users.crt')
  storeClientTrust(replica.dataDir, followFlags([], 'r1', { cas: pem }).items)
  expect(await casAfter('run')).toBe(pem.trim())
  expect(await casAfter(`run --etcd-client-ca ${file}`)).toBe(pem.trim())
  expect(await casAfter('run', { COPPICE_ETCD_CLIENT_CA: file })).toBe(pem.trim())
  await expect(start(`run --etcd-client-ca ${file}.new`)).rejects.toThrow('users.crt.new')
})
