// `coppice doctor` reports one fault after the other in real clusters, each with its cause and its remedy. Where a fault
// lasts, the tests poll, because doctor waits only briefly for a server on a busy host.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connectAdmin } from '@coppice/clerk'
import { Credentials, secureDial } from '@coppice/runtime'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type IssueOptions, TestCa } from '../../runtime/support/tls-kit.ts'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { freeAddress, until } from '../../kit/index.mjs'
import { flip } from '../support/flip.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS

const dir = mkdtempSync(join(tmpdir(), 'coppice-doctor-'))
/** Servers that are not part of `cluster`. */
const others: Host[] = []
async function startOther(name: string, id: string, address: string, flags: string[]): Promise<Host> {
  const server = Host.server(join(dir, name), id, address, flags)
  others.push(server)
  await server.start()
  return server
}
let cluster: Cluster
beforeAll(async () => {
  cluster = await Cluster.start({ replicas: 2, wanted: 2 })
}, 180_000)
afterAll(async () => {
  await Promise.all(others.map((server) => server.kill()))
  await cluster?.stop()
  rmSync(dir, { recursive: true, force: true })
})

interface Found {
  readonly name: string
  readonly cause: string
  readonly next: string
}

async function doctor(...args: string[]): Promise<Found[]> {
  const { code, out, err } = await runCommand([...args, '-o', 'json', 'doctor'])
  expect(err).toBe('')
  const { healthy, findings } = JSON.parse(out) as { healthy: boolean; findings: Found[] }
  expect(code).toBe(healthy ? 0 : 4)
  // Other tests may leave the processes here little time.
  return findings.filter(({ name }) => name !== 'stall')
}

const fromAfar = (...more: string[]): Promise<Found[]> => doctor('--config', [...cluster.addresses, ...more].join())
/** Runs doctor on the host of a server. */
const besides = ({ dataDir }: Host): Promise<Found[]> => doctor('--config', cluster.addresses.join(), '--data', dataDir)

const finding = (name: string, cause: string, next: string) =>
  expect.objectContaining({
    name: expect.stringMatching(name),
    cause: expect.stringMatching(cause),
    next: expect.stringMatching(next),
  })

test('doctor finds nothing in a healthy cluster', async () => {
  // On a busy host, a new cluster may have an election, a failover or a slow disk write to report at first.
  await expect.poll(() => fromAfar(), { timeout: 90_000 }).toEqual([])
})

test('doctor reports a client that never ends its watches', async () => {
  const db = await cluster.connect()
  const watches = Array.from({ length: 1_100 }, (_, i) => db.kv.watch(`user/${i}/`))
  await Promise.all(watches.map((watch) => watch.ready))
  await expect.poll(() => fromAfar()).toContainEqual(finding('watches', 'one client has 1100 of the', 'end each watch'))
  await db.close()
})

test('doctor reports a backup replica that is paused, has exited or has corrupt data', async () => {
  const db = await cluster.connect()
  await db.kv.put('key', 'a value to be damaged')
  await cluster.whole()
  const [, backup] = await cluster.members()
  const { id, pid } = backup!
  backup!.signal('SIGSTOP')
  expect(await besides(backup!)).toContainEqual(
    finding('members|spares', `${id}\\b.*: its process ${pid} was stopped by a signal`, `kill -CONT ${pid}`),
  )
  await backup!.kill()
  const [host, port] = backup!.address.split(':')
  const stranger = createServer((socket) => socket.destroy())
  await new Promise<void>((resolve) => stranger.listen(Number(port), host, resolve))
  await backup!.runToEnd()
  expect(await besides(backup!)).toContainEqual(
    finding('members|spares', `${id}\\b.*: .* port ${port} of ${host} is taken by another process`, `ss -ltnp`),
  )
  await new Promise((resolve) => stranger.close(resolve))
  expect(flip(backup!.dataDir, 'a value to be damaged')).toBeGreaterThan(0)
  await backup!.runToEnd()
  expect(await besides(backup!)).toContainEqual(
    finding(
      'members|spares',
      `${id}\\b.*: .* log record \\d+ is damaged.* move this data directory elsewhere`,
      'start it again',
    ),
  )
})

test('doctor reports that the config service has no quorum', async () => {
  const two = cluster.configServers.slice(1)
  await Promise.all(two.map((server) => server.kill()))
  // A firewall refuses connections too, so the finding is `no-answer` until the survivor misses its leader.
  await expect
    .poll(() => fromAfar())
    .toContainEqual(
      finding(
        'config-servers',
        'the config service is stopped.* Missing: c2, c3',
        'at least 1 of them again: coppice server configsvc',
      ),
    )
  await Promise.all(two.map((server) => server.start()))
})

test('doctor reports addresses of another cluster, of no server and of a removed config server', async () => {
  const address = await freeAddress()
  const other = await startOther('other', 'c1', address, ['--peers', `c1=${address}`])
  await until('a cluster of its own', () => other.events.some(({ event }) => event === 'formed'))
  const removed = cluster.configServers[2]!
  const change = { add: null, remove: removed.id }
  // The change is refused until the restarted servers answer the leader, and a refusal is stored under its request id.
  let requests = 0
  await until(
    'one config server less',
    async () => (await cluster.admin.changeConfigServers(change, `less-${++requests}`)).ok,
  )
  expect(await fromAfar(address)).toEqual(
    expect.arrayContaining([
      finding('address', `to two clusters: c1 .* answers at ${address}`, `Remove ${address} from --config`),
      finding('removed', `^${removed.id} was removed`, `Stop ${removed.id}`),
    ]),
  )
  await other.kill()
  expect(await doctor('--config', address)).toEqual([
    finding('config-servers', `nothing listens at ${address}`, 'Correct the address'),
  ])
})

test('a replica that only this client cannot reach is not reported as failed', async () => {
  // The replica reaches the config server, but advertises an address at which nothing listens.
  const [config, listen, advertised] = [await freeAddress(), await freeAddress(), await freeAddress()]
  await startOther('cut-off', 'c1', config, ['--peers', `c1=${config}`, '--wanted', '1'])
  const replica = await startOther('cut-off', 'r1', listen, ['--config', config, '--advertise', advertised])
  await until('the group', () => replica.events.some(({ event }) => event === 'activated'))
  const found = await doctor('--config', config)
  expect(found).toContainEqual(
    finding('client-cut-off', 'this host cannot reach r1, although', 'between this host and r1'),
  )
  expect(found.map(({ name }) => name)).not.toContain('members')
  expect((await runCommand(['status', '--check', '--config', config])).code).toBe(4)
})

/** A closed cluster of one config server and one replica. */
async function closedCluster(name: string, ca: TestCa, options: IssueOptions): Promise<Host[]> {
  const c1 = await freeAddress()
  const server = async (kind: 'config' | 'replica', id: string, address: string, more: string[]) => {
    const issued = await ca.issue(
      `${name}/${kind}/${id}`,
      kind === 'replica' ? options : { toMs: Date.now() + 30 * DAY_MS },
    )
    const files = { ca: issued.roots, cert: issued.chain, key: issued.key }
    const flags = Object.entries(files).flatMap(([flag, text]) => {
      const path = join(dir, `${name}-${id}.${flag}`)
      writeFileSync(path, text)
      return [`--${flag}`, path]
    })
    return startOther(name, id, address, [...flags, ...more])
  }
  return [
    await server('config', 'c1', c1, ['--peers', `c1=${c1}`, '--wanted', '1']),
    await server('replica', 'r1', await freeAddress(), ['--config', `c1=${c1}`]),
  ]
}

test('doctor reports a missing token, a revoked token and a certificate that expires soon', async () => {
  const ca = await TestCa.create()
  const [c1] = await closedCluster('shop', ca, { toMs: Date.now() + HOUR_MS })
  const url = `coppice://${c1!.address}?ca=${ca.fingerprint}`
  await expect
    .poll(() => doctor('--config', url))
    .toContainEqual(finding('token', 'requires a token', 'coppice token create'))
  const files = { ca: join(dir, 'shop-c1.ca'), cert: join(dir, 'shop-c1.cert'), key: join(dir, 'shop-c1.key') }
  const admin = connectAdmin([c1!.address], { timeout: '30s' }, secureDial({ credentials: Credentials.ofFiles(files) }))
  const { secret } = await until('a token', () => admin.tokens.create({ id: 'app', scopes: ['read'] }))
  await expect
    .poll(() => doctor('--config', url, '--token', secret))
    .toContainEqual(finding('certificate', 'the certificate of r1 expires on', '--cert'))
  await admin.tokens.revoke('app')
  admin.close()
  await expect
    .poll(() => doctor('--config', url, '--token', secret))
    .toContainEqual(finding('token', 'token', 'coppice token ls'))
})
