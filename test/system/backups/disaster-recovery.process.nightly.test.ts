// Runs the commands of docs/operating/recovery.md, in the order of the page, through a shell. The hosts are
// ports on loopback, and `systemctl stop` is a signal.
import { spawn, type ChildProcess } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { askHttp, Credentials, secureConnect } from '@coppice/runtime'
import { adminOf, readMachine } from '@coppice/server/internal/host'
import { connect, type Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { runbook } from '../../drill/runbook.mjs'
import { COMMAND, endOf, type Ran, runCommand, withoutSettings } from '../../kit/command.mjs'
import { freeAddress, pause, until } from '../../kit/index.mjs'

const LONG = { timeout: 400_000 }
const dir = mkdtempSync(join(tmpdir(), 'coppice-runbooks-'))

interface Host {
  readonly dataDir: string
  process?: ChildProcess
  ended?: Promise<Ran>
}
const addresses = new Map<string, string>()
const hosts = new Map<string, Host>()
const started: Host[] = []
let url: string
let token: string
let clusterLabel: string

/** Commands that run servers are left running; they count as done when their host answers. */
async function run({ ip, isNew, line }: ReturnType<typeof runbook>[number]): Promise<string> {
  if (isNew) hosts.set(ip, { dataDir: mkdtempSync(join(dir, 'host-')) })
  const host = hosts.get(ip)!
  if (line === 'systemctl stop coppice') return stop(host).then(() => '')
  const script = line
    .replace(/^coppice /, `exec "${process.execPath}" "${COMMAND}" `)
    .replaceAll('/var/lib/coppice', host.dataDir)
    .replace(/--listen (\S+)/, (_, name: string) => `--listen ${addresses.get(name)}`)
  const file = /> (\S+)$/.exec(line)?.[1]
  if (file !== undefined) rmSync(join(dir, file), { force: true })
  const child = spawn('sh', ['-c', script], { cwd: dir, env: { ...withoutSettings(), NO_COLOR: '1' } })
  const ended = endOf(child)
  if (!isNew && !line.includes('recover --yes')) {
    const ran = await ended
    expect(ran, `${line}\n${ran.err}`).toMatchObject({ code: 0 })
    return ran.out
  }
  started.push(Object.assign(host, { process: child, ended }))
  let out = ''
  child.stdout.on('data', (data) => (out += data))
  const output = () => (file === undefined ? out : readFileSync(join(dir, file), 'utf8'))
  const failed = ended.then(({ err }) => Promise.reject(new Error(`${line}\n${err}`)))
  return Promise.race([until(`output of ${line}`, () => output().includes('\n') && output(), 120_000), failed])
}

async function runAll(steps: ReturnType<typeof runbook>): Promise<string[]> {
  expect(steps.length).toBeGreaterThan(0)
  const outputs = []
  for (const step of steps) outputs.push(await run(step))
  return outputs
}

const on = (ip: string, line: string, isNew = false) =>
  run({ ip, isNew, line: `coppice ${line} --data /var/lib/coppice` })

async function stop(host: Host): Promise<void> {
  host.process!.kill('SIGTERM')
  await host.ended
}

/** The servers stop without handing over when their supervisor is gone. */
async function lose(...ips: string[]): Promise<Host[]> {
  const lost = ips.map((ip) => hosts.get(ip)!)
  for (const host of lost) host.process!.kill('SIGKILL')
  await Promise.all(lost.map(({ ended }) => ended))
  return lost
}

function untilWhole(ip: string): Promise<unknown> {
  const isWhole = async () => {
    await pause(500)
    const { dataDir } = hosts.get(ip)!
    const admin = await adminOf(dataDir, readMachine(dataDir)!)
    const { leader, state } = await admin.getGroup().finally(() => admin.close())
    const at = state.configServers.find(({ id }) => id === leader)!.address
    const metrics = JSON.parse(await pageOf([...addresses].find(([, address]) => address === at)![0], '/stats'))
    const groups: { serving: number; hasPrimary: number }[] = Object.values(metrics.config.groups)
    const areWhole = groups.length > 0 && groups.every(({ serving, hasPrimary }) => serving === 3 && hasPrimary === 1)
    return areWhole && state.configServers.length === 3
  }
  return until('three members in every group, and three config servers', isWhole, 180_000)
}

async function asApplication<T>(work: (db: Db) => Promise<T>, credentials = { url, token }): Promise<T> {
  const db = await connect(credentials.url, { token: credentials.token, timeout: '60s' })
  return work(db).finally(() => db.close())
}

/** One page of a host's config server, requested with the certificate of its replica. */
async function pageOf(ip: string, path: string): Promise<string> {
  const { dataDir } = hosts.get(ip)!
  const credentials = Credentials.open(join(dataDir, readMachine(dataDir)!.replica.id))!
  const connectTo = (address: string) => secureConnect(address, { credentials })
  return (await askHttp(addresses.get(ip)!, path, connectTo, { withinMs: 30_000 })).body
}

const labelInMetrics = (ip: string) =>
  until('metrics', async () => /cluster="([^"]+)/.exec(await pageOf(ip, '/metrics'))?.[1])

beforeAll(async () => {
  for (let i = 1; i <= 6; i++) {
    addresses.set(`10.0.0.${i}`, await freeAddress())
    // A host's replica listens ten ports above its config server.
    for (let skipped = 0; skipped < 10; skipped++) await freeAddress()
  }
  await on('10.0.0.1', 'init --listen 10.0.0.1', true)
  await run({ ip: '10.0.0.1', isNew: false, line: 'coppice invite --data /var/lib/coppice > join-line' })
  for (const ip of ['10.0.0.2', '10.0.0.3']) await on(ip, `join --listen ${ip} --from join-line`, true)
  await untilWhole('10.0.0.1')
  await on('10.0.0.1', 'group create billing')
  await on('10.0.0.1', '--group billing kv put total 7')
  ;({ url, token } = JSON.parse(await on('10.0.0.1', 'token create shop --scope read,write,lock -o json')))
  await asApplication((db) => Promise.all([db.kv.put('orders/1', 'paid'), db.kv.put('invoices/1', 'sent')]))
  clusterLabel = await labelInMetrics('10.0.0.1')
}, 400_000)

afterAll(async () => {
  for (const host of started) host.process!.kill('SIGKILL')
  await Promise.all(started.map(({ ended }) => ended))
  rmSync(dir, { recursive: true, force: true })
})

test('an encrypted backup holds all groups and the key of the CA, and a plain one lacks the key', LONG, async () => {
  const verified = (await runAll(runbook('Before the day'))).at(-1)
  expect(verified).toMatch(/group main.*group billing.*the key of the cluster's CA/s)
  const plain = JSON.parse(await on('10.0.0.1', 'backup plain.backup -o json'))
  expect(plain).toMatchObject({
    caKey: false,
    warnings: [expect.stringContaining('URL of every application will change')],
  })
})

test('a lost host is replaced in all groups', LONG, async () => {
  await lose('10.0.0.3')
  await runAll(runbook('A lost host'))
  await untilWhole('10.0.0.1')
})

test('the recovery of a lost majority loses no write, and fences the old hosts', LONG, async () => {
  const db = await connect(url, { token, timeout: '60s' })
  const { version } = await db.kv.put('last', 'acknowledged')
  await untilWhole('10.0.0.2')
  const dead = await lose('10.0.0.1', '10.0.0.4')
  const [, plan] = await runAll(runbook('A lost majority'))
  expect(plan).toMatch(/group main: member.*group billing: member.*No acknowledged write is lost/s)
  await expect(db.kv.get('last')).rejects.toMatchObject({ code: 'WRONG_CLUSTER' })
  await db.close()
  await untilWhole('10.0.0.2')

  for (const ran of await Promise.all(dead.map(({ dataDir }) => runCommand(['run', '--data', dataDir]))))
    expect(ran).toMatchObject({ code: 4, err: expect.stringContaining('is fenced') })
  const onFenced = (...args: string[]) => runCommand([...args, '--data', dead[0]!.dataDir], { cwd: dir })
  expect(JSON.parse((await onFenced('doctor', '-o', 'json')).out)).toMatchObject({ findings: [{ name: 'fenced' }] })
  expect(await onFenced('join', '--listen', addresses.get('10.0.0.1')!, '--from', 'join-line')).toMatchObject({
    code: 4,
    err: expect.stringContaining('is fenced'),
  })
  expect(await asApplication((anew) => anew.kv.get('last'))).toBe('acknowledged')
  expect((await asApplication((anew) => anew.kv.put('last', 'again'))).version).toBeGreaterThan(version)
  expect((await on('10.0.0.5', '--group billing kv get total')).trim()).toBe('7')
  expect(await labelInMetrics('10.0.0.2')).toBe(clusterLabel)
})

test('a lost cluster is restored with its URL and its tokens', LONG, async () => {
  const [{ dataDir }] = (await lose('10.0.0.2', '10.0.0.5', '10.0.0.6')) as [Host]
  await until('advice to start or to recover this host', async () => {
    const { out } = await runCommand(['doctor', '--data', dataDir])
    if (!/(coppice run|systemctl start).*coppice recover --data \//.test(out)) throw new Error(out)
    return true
  })
  await runAll(runbook('A lost cluster'))
  await untilWhole('10.0.0.1')
  expect(await asApplication((db) => db.kv.getMany(['orders/1', 'last']))).toEqual(['paid', undefined])
  expect((await on('10.0.0.3', '--group billing kv get total')).trim()).toBe('7')
  expect(await labelInMetrics('10.0.0.1')).toBe(clusterLabel)
})

test('deleted keys come back from the key history and from a backup', LONG, async () => {
  const { version } = await asApplication((db) => db.kv.put('orders/2', 'open'))
  await asApplication((db) => Promise.all(['orders/1', 'orders/2', 'invoices/1'].map((key) => db.kv.delete(key))))
  // This cluster is younger than ten minutes.
  await runAll(runbook('Deleted keys').map((step) => ({ ...step, line: step.line.replace('10m', String(version)) })))
  const values = await asApplication((db) => db.kv.getMany(['orders/1', 'orders/2', 'invoices/1']))
  expect(values).toEqual(['paid', 'open', 'sent'])
})

test('a revoked token and a dropped CA give no access', LONG, async () => {
  const outputs = await runAll(runbook('A leaked key'))
  const fresh = { url: JSON.parse(await on('10.0.0.1', 'invite -o json')).url, token: outputs[1]!.trim() }
  const get = (db: Db) => db.kv.get('orders/1')
  expect(await asApplication(get, fresh)).toBe('paid')
  await expect(asApplication(get, { ...fresh, token })).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  await expect(asApplication(get, { ...fresh, url })).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  expect(await on('10.0.0.1', 'backup inspect tuesday.backup --identity backup-2.key')).toContain("the cluster's CA")
})
