// Clients outside the cluster's network. The servers advertise names that only they can resolve.
import dns from 'node:dns'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect as connectTls, createServer as createTlsServer } from 'node:tls'
import { Authority, newRequest } from '@coppice/server/authority'
import { connectAdmin } from '@coppice/clerk'
import { connect, type Db, type DbOptions } from '@coppice/vkv'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { Host } from '../../kit/host.ts'
import '../support/cluster-names.mjs'
import { runCommand } from '../../kit/command.mjs'
import { freePort, until } from '../../kit/index.mjs'
import { forward } from '../support/forwarder.ts'

const scratch = mkdtempSync(join(tmpdir(), 'coppice-forwarded-'))
const NAMES = new URL('../support/cluster-names.mjs', import.meta.url).href
const OUTSIDE = { NODE_OPTIONS: `--import=${NAMES}` }
afterAll(() => rmSync(scratch, { recursive: true, force: true }))

async function open(url: string, options: DbOptions = {}): Promise<Db> {
  const db = await connect(url, { timeout: '60s', ...options })
  onTestFinished(() => db.close())
  return db
}

/** Writes, reads, a large value, a watch and a lock. */
async function expectEveryCall(db: Db): Promise<void> {
  const { version } = await db.kv.put('key', 'small')
  const large = 'x'.repeat(2_000_000)
  await db.kv.put('key', large)
  expect(await db.kv.get('key')).toBe(large)
  for await (const event of db.kv.watch('key', { from: version + 1 })) {
    if (event.type !== 'put') continue
    expect(event.value).toBe(large)
    break
  }
  await (await db.lock('lock')).release()
}

describe('an open cluster', () => {
  const ports: Record<string, number> = {}
  const servers: Host[] = []
  const advertised = (id: string) => `${id}.cluster.test:${ports[id]}`
  const urlOf = (...forwarders: { address: string }[]) => `coppice://${forwarders.map((each) => each.address).join()}`

  beforeAll(async () => {
    for (const id of ['c1', 'c2', 'c3', 'r1', 'r2']) ports[id] = await freePort()
    const peers = ['c1', 'c2', 'c3'].map((id) => `${id}=${advertised(id)}`).join()
    const node = [
      process.execPath,
      '--import',
      'data:text/javascript,process.env.TEST_INSIDE_CLUSTER=1',
      '--import',
      NAMES,
    ]
    for (const id of Object.keys(ports)) {
      const role = id[0] === 'c' ? ['--peers', peers, '--wanted', '2'] : ['--config', peers]
      servers.push(
        Host.server(scratch, id, `127.0.0.1:${ports[id]}`, [...role, '--advertise', advertised(id)], { node }),
      )
    }
    await Promise.all(servers.map((server) => server.start()))
    for (const { address } of servers)
      await until('readiness', async () => (await fetch(`http://${address}/readyz`)).ok)
  }, 180_000)
  afterAll(() => Promise.all(servers.map((server) => server.kill())))

  test('with every port forwarded, each server is reached at its own port', async () => {
    const forwarders = await Promise.all(Object.values(ports).map((port) => forward([port])))
    await expectEveryCall(await open(urlOf(...forwarders)))
    for (const replica of forwarders.slice(3))
      await expect.poll(() => replica.requests, { timeout: 60_000 }).toContain('GET / HTTP/1.1')
  })

  test('an address map replaces the advertised addresses', async () => {
    const addressMap = Object.fromEntries(Object.keys(ports).map((id) => [advertised(id), `127.0.0.1:${ports[id]}`]))
    await expectEveryCall(await open(`coppice://${advertised('c1')}`, { addressMap }))
    const map = Object.entries(addressMap).map((pair) => pair.join('='))
    await expectEveryCall(await open(`coppice://${advertised('c1')}?map=${map.join()}`))
  })

  test('a map that leads to the wrong replica is noticed by its hello', async () => {
    const addressMap = {
      [advertised('r1')]: `127.0.0.1:${ports['r2']}`,
      [advertised('r2')]: `127.0.0.1:${ports['r1']}`,
    }
    await expectEveryCall(await open(`coppice://127.0.0.1:${ports['c1']}`, { addressMap }))
  })

  test.each(['c1', 'c2', 'r1', 'r2'])('the port of %s alone serves every call, and a handover', async (id) => {
    const url = urlOf(await forward([ports[id]!]))
    const db = await open(url)
    await expectEveryCall(db)
    const admin = connectAdmin(url, { timeout: '60s' })
    onTestFinished(() => admin.close())
    const [, backup] = (await admin.getConfig()).members
    expect(
      await runCommand(['--config', url, '--timeout', '60s', 'handover', backup!], { env: OUTSIDE }),
    ).toMatchObject({ code: 0 })
    await expectEveryCall(db)
  })

  test('a load balancer over all servers serves every call', async () => {
    const url = urlOf(await forward(Object.values(ports)))
    for (let i = 0; i < 3; i++) await expectEveryCall(await open(url))
  })

  test('a client continues through another entry when its relay is gone', async () => {
    const forwarders = await Promise.all(['c1', 'c2'].map((id) => forward([ports[id]!])))
    const db = await open(urlOf(...forwarders))
    await expectEveryCall(db)
    forwarders.find(({ requests }) => requests.some((line) => line.includes('/via/r')))!.close()
    await expectEveryCall(db)
  })

  test('advertised addresses that never answer are given up, and used once they do', async () => {
    const { lookup } = dns
    const waiting: (() => void)[] = []
    const spy = vi.spyOn(dns, 'lookup').mockImplementation(((name: string, options: never, done: never) => {
      const answer = () => lookup('127.0.0.1', options, done)
      if (name.endsWith('.cluster.test') && !isReachable) waiting.push(answer)
      else answer()
    }) as never)
    let isReachable = false
    onTestFinished(() => spy.mockRestore())
    // Nothing but the mock may answer.
    const direct = vi.spyOn(dns.promises.Resolver.prototype, 'resolve4').mockResolvedValue([])
    const direct6 = vi.spyOn(dns.promises.Resolver.prototype, 'resolve6').mockResolvedValue([])
    onTestFinished(() => [direct, direct6].forEach((each) => each.mockRestore()))
    const entry = await forward([ports['c1']!])
    const db = await open(urlOf(entry))
    await expectEveryCall(db)
    const isRelayed = () => entry.openRequests().some((request) => request.includes('/via/'))
    expect(isRelayed()).toBe(true)
    isReachable = true
    for (const answer of waiting) answer()
    await until('the end of the relayed links', () => !isRelayed())
    await expectEveryCall(db)
  })

  test('a server relays to servers of its cluster only', async () => {
    let requests = 0
    const other = createHttpServer((_, response) => response.end(String(++requests)))
    await once(other.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => void other.close())
    const statusOf = async (path: string) => (await fetch(`http://127.0.0.1:${ports['c1']}${path}`)).status
    expect(await statusOf(`/via/${advertised('r1')}/livez`)).toBe(200)
    expect(await statusOf(`/via/127.0.0.1:${(other.address() as AddressInfo).port}/`)).toBe(404)
    expect(await statusOf(`/via/${advertised('r1')}/via/${advertised('r2')}/livez`)).toBe(400)
    expect(requests).toBe(0)
  })

  test('the command shows the status and takes a backup through one port', async () => {
    const config = ['--config', urlOf(await forward([ports['c1']!])), '--timeout', '60s']
    const status = await runCommand([...config, 'status', '-o', 'json'], { env: OUTSIDE })
    expect(JSON.parse(status.out)).toMatchObject({
      unreachable: [],
      processes: Array(5).fill({ authMode: 'disabled' }),
    })
    expect(await runCommand([...config, 'backup', join(scratch, 'backup')], { env: OUTSIDE })).toMatchObject({
      code: 0,
    })
  })
})

describe('a secured cluster', () => {
  const host = new Host({ env: { TEST_INSIDE_CLUSTER: '1', NODE_OPTIONS: OUTSIDE.NODE_OPTIONS } })
  let port: number
  let printed: { url: string; token: string }

  beforeAll(async () => {
    port = await freePort()
    printed = JSON.parse(await host.start(['init', '--listen', `one.cluster.test:${port}`, '-o', 'json']))
  }, 180_000)
  afterAll(() => host.remove())

  test('one forwarded port serves every call, with the rights of the token only', async () => {
    const url = printed.url.replace(`one.cluster.test:${port}`, (await forward([port])).address)
    await expectEveryCall(await open(url, { token: printed.token }))
    const admin = connectAdmin(url, { timeout: '30s' })
    onTestFinished(() => admin.close())
    await expect(admin.status(`one.cluster.test:${port + 10}`, 'replica')).rejects.toMatchObject({
      code: 'UNAUTHORIZED',
    })
  })

  test('a proxy that terminates TLS is verified by its name, and is the only address that is dialed', async () => {
    const authority = await Authority.create(join(scratch, 'proxy'), 'proxy')
    const { key, request } = await newRequest()
    const cert = await authority.issue(request, { role: 'client', id: 'proxy' }, ['localhost'])
    const ca = readFileSync(join(host.dataDir, 'c1/tls/roots.crt'))
    const proxy = await forward([port], {
      serve: (onSocket) => createTlsServer({ key, cert }, onSocket),
      dial: (to) => connectTls({ host: '127.0.0.1', port: to, ca, servername: 'one.cluster.test' }),
    })
    const url = `coppice+wss://${proxy.address.replace('127.0.0.1', 'localhost')}`
    const options = { token: printed.token, ca: authority.roots }
    const lookup = vi.spyOn(dns, 'lookup')
    onTestFinished(() => lookup.mockRestore())
    await expectEveryCall(await open(url, options))
    expect(lookup.mock.calls.filter(([name]) => name.endsWith('.cluster.test'))).toEqual([])
    await expect(open(url, { token: printed.token })).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    await expect(open(`coppice+wss://${proxy.address}`, options)).rejects.toMatchObject({ code: 'UNAUTHORIZED' })

    writeFileSync(join(scratch, 'proxy.crt'), authority.roots)
    const env = {
      ...OUTSIDE,
      COPPICE_URL: url,
      COPPICE_TOKEN: printed.token,
      NODE_EXTRA_CA_CERTS: join(scratch, 'proxy.crt'),
    }
    expect(await runCommand(['backup', join(scratch, 'secured-backup'), '--timeout', '60s'], { env })).toMatchObject({
      code: 0,
    })
  })
})
