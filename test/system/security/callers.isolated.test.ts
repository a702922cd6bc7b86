// The identity, the rights and the log records of a caller at each API of a secured cluster.
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { createServer } from 'node:tls'
import { changeClientTrust } from '@coppice/server/internal/authority'
import { clientDialers } from '@coppice/clerk'
import { userCertificateToken } from '@coppice/runtime'
import { secureTransport } from '@coppice/runtime/server'
import { connect } from '@coppice/vkv'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { b64, grpcClient, jsonClient } from '../../oracles/etcd/clients.mjs'
import { overHttp1, overHttp2 } from '../../runtime/support/http-kit.ts'
import { startSecured } from '../support/secured-kit.ts'
import { TestCa } from '../../runtime/support/tls-kit.ts'

const OK = { header: expect.anything() }
const PATIENCE = { timeout: 60_000 }

const lines: string[] = []
let userCa: TestCa
let cluster: Awaited<ReturnType<typeof startSecured>>
/** One for each replica, including the spare. */
let clients: ReturnType<typeof grpcClient>[]
/** The config server, a backup and the spare. */
let servers: string[]

const call = (name: string, request: object, token?: string) => clients[1]!.call(name, request, token)
const manage = async (name: string, request: object) =>
  expect(await call(name, request, cluster.adminToken)).toMatchObject(OK)
const logIn = async (name: string, password: string): Promise<string> =>
  (await call('authenticate', { name, password })).token
const basic = (pair: string) => ({ authorization: `Basic ${Buffer.from(pair).toString('base64')}` })
const get = (address: string, path: string, headers = {}, tls: object = cluster.tls) =>
  overHttp1(address, { path, headers }, tls)
const hex = (text: string) => Buffer.from(text).toString('hex')

async function certified(name: string, ca = userCa) {
  const { key, chain } = await ca.issue(name)
  return { ...cluster.tls, key: Buffer.from(key), cert: Buffer.from(chain) }
}

beforeAll(async () => {
  userCa = await TestCa.create('users')
  cluster = await startSecured({ etcdClientCa: userCa.pem }, { log: (line) => lines.push(line) })
  clients = cluster.addresses.map((address) => grpcClient(address, { tls: cluster.tls }))
  servers = [cluster.configAddress, ...[1, 3].map((i) => cluster.addresses[i]!)]
  await manage('roleAdd', { name: 'shop' })
  await manage('roleGrantPermission', {
    name: 'shop',
    perm: { permType: 2, key: b64('shop/'), range_end: b64('shop0') },
  })
  await manage('userAdd', { name: 'shop', password: ' a: b ' })
  await manage('userGrantRole', { user: 'shop', role: 'shop' })
  await manage('userAdd', { name: 'root', password: 'top' })
  await manage('authEnable', {})
  for (const key of ['shop/a', 'other']) await manage('put', { key: b64(key), value: b64('1') })
}, 120_000)
afterAll(async () => {
  for (const client of clients) client.close()
  await cluster.close()
})

test('enabling authentication gives the user root the role root, as it does with etcdctl and etcd', async () => {
  expect(await call('roleList', {}, await logIn('root', 'top'))).toMatchObject({ roles: ['root', 'shop'] })
})

test('no log or file has a password or one of its plain digests, whichever entrance and field it was sent to', async () => {
  const passwords = ['Winter-2026', 'cop_Winter2026', 'user.V2ludGVyMjAyNg']
  for (const [i, password] of passwords.entries()) {
    const name = `typist${i}`
    await manage('userAdd', { name, password })
    await manage('userChangePassword', { name, password })
    const pairs = [`${name}:${password}`, `root:${password}`, `:${password}`, `${password}:x`, password]
    const shown = [...pairs.map(basic), { authorization: password }, { authorization: `Bearer ${password}` }]
    // Each server records only 30 refusals a minute, so each password goes to other servers.
    for (const address of [cluster.addresses[i]!, ...(i === 0 ? [cluster.configAddress, cluster.addresses[3]!] : [])]) {
      for (const headers of [...shown, { 'coppice-for': password }]) {
        await get(address, '/', headers)
        await overHttp2(address, { path: '/v3/kv/range', headers, body: '{"key":"YQ=="}' }, cluster.tls)
      }
    }
    await clients[i]!.call('range', { key: b64('a') }, password)
    for (const login of [
      { name, password },
      { name: 'root', password },
      { name: password, password: name },
    ])
      await clients[i]!.call('authenticate', login)
    await expect(connect(cluster.url, { token: password }).then((db) => db.kv.get('a'))).rejects.toThrow()
  }
  const files = cluster.dataDirs.flatMap((dir) =>
    readdirSync(dir).flatMap((name) => (/\.(log|json)$/.test(name) ? readFileSync(join(dir, name), 'utf8') : [])),
  )
  const output = [...lines, ...files].join('\n')
  expect(output).toContain('"outcome":"denied"')
  const digestsOf = (text: string) =>
    ['md5', 'sha1', 'sha256', 'sha512'].flatMap((algorithm) => {
      const digest = createHash(algorithm).update(text).digest()
      return [digest.toString('hex').slice(0, 12), digest.toString('base64').slice(0, 10)]
    })
  const traces = passwords.flatMap((each) => [each, hex(each), b64(each).slice(0, 12), ...digestsOf(each)])
  expect([...traces, 'Winter'].filter((trace) => output.includes(trace))).toEqual([])
})

test("every server accepts a user's password or certificate over HTTP, with that user's rights", async () => {
  const callers = [
    { name: 'shop', headers: basic('shop: a: b ') },
    { name: 'shop', tls: await certified('shop') },
    { name: 'root', headers: basic('root:top') },
    { name: 'root', tls: await certified('root') },
    // A blank password is no token, and must not turn the certificate into the server's.
    { name: 'nobody', headers: basic('shop: '), tls: await certified('root') },
  ]
  await expect.poll(async () => (await get(servers[0]!, '/metrics', {}, callers[1]!.tls)).status, PATIENCE).toBe(200)
  const paths = [
    '/',
    '/metrics',
    `/page/keys?query=value&key=${hex('shop/a')}`,
    `/page/keys?query=list&start=&key=${hex('shop/')}`,
  ]
  const ofRoot = [
    '/clients',
    `/page/keys?query=value&key=${hex('other')}`,
    '/page/keys?query=list&start=&key=',
    '/page/locks',
  ]
  for (const address of servers)
    for (const { name, headers, tls } of callers)
      for (const path of address === cluster.configAddress
        ? [...paths, ...ofRoot, '/audit']
        : ['/metrics', '/clients']) {
        const isAllowed = paths.includes(path) || (name === 'root' && ofRoot.includes(path))
        const { status } = await get(address, path, headers, tls)
        expect(status, `${name} ${address}${path}`).toBe(name === 'nobody' ? 401 : isAllowed ? 200 : 403)
      }
  const rights = await get(servers[0]!, '/page/keys?query=rights&key=', callers[0]!.headers)
  expect(JSON.parse(rights.body)).toEqual({ scopes: ['view'], prefixes: ['shop/'] })
  const { clients: known } = JSON.parse((await get(servers[0]!, '/clients', basic('root:top'))).body)
  for (const name of ['root', 'shop'])
    expect(known).toContainEqual(expect.objectContaining({ actor: expect.objectContaining({ kind: 'user', name }) }))
  const forged = userCertificateToken('root')
  for (const headers of [{ 'coppice-for': forged }, { authorization: `Bearer ${forged}` }, basic(`root:${forged}`)])
    expect((await get(servers[1]!, '/metrics', headers, callers[1]!.tls)).status).toBe(401)
})

test('every member gives its backup to an administrator, and to nobody else', async () => {
  const { secret } = await cluster.admin.tokens.create({ scopes: ['read', 'write'] })
  for (const address of cluster.addresses.slice(0, 3)) {
    expect((await get(address, '/backup', { authorization: `Bearer ${cluster.adminToken}` })).status).toBe(200)
    expect((await get(address, '/backup', { authorization: `Bearer ${secret}` })).status).toBe(403)
    expect((await get(address, '/backup', {}, await certified('shop'))).status).toBe(403)
  }
})

test('setting the same password again keeps the logins', async () => {
  const token = await logIn('shop', ' a: b ')
  await manage('userChangePassword', { name: 'shop', password: ' a: b ' })
  expect(await call('range', { key: b64('shop/a') }, token)).toMatchObject(OK)
})

test("a token renews another's lease at every replica if it may write all of its keys, and cannot revoke it", async () => {
  const user = await logIn('root', 'top')
  const leaseWith = async (...keys: string[]): Promise<string> => {
    const { ID } = await call('grant', { TTL: 600 }, user)
    for (const key of keys) await call('put', { key: b64(key), lease: ID }, user)
    return ID
  }
  const leases = [await leaseWith(), await leaseWith('jobs/a'), await leaseWith('jobs/b', 'secret/b'), '77']
  const cases = [
    { scopes: ['write', 'lock'], prefixes: [], ttls: [600, 600, 600, 0] },
    { scopes: ['write', 'lock'], prefixes: ['jobs/'], ttls: [0, 600, 0, 0] },
    { scopes: ['read', 'lock'], prefixes: [], ttls: [0, 0, 0, 0] },
  ] as const
  for (const { ttls, ...rights } of cases) {
    const { secret } = await cluster.admin.tokens.create(rights)
    for (const client of clients) {
      const renewed = await Promise.all(leases.map((ID) => client.call('keepAlive', { ID }, secret)))
      expect(renewed.map(({ error, TTL = 0 }) => error ?? Number(TTL))).toEqual(ttls)
    }
    expect(await call('revoke', { ID: leases[1] }, secret)).toMatchObject({ error: { code: 5 } })
  }
})

test('a token without the scope lock renews only leases that have keys, all of which it may write', async () => {
  const user = await logIn('root', 'top')
  const [empty, used] = [await call('grant', { TTL: 600 }, user), await call('grant', { TTL: 600 }, user)]
  await call('put', { key: b64('jobs/c'), lease: used.ID }, user)
  const denied = { error: { code: 7 } }
  const cases = [
    { scopes: ['write'], prefixes: [], outcome: { TTL: '600' } },
    { scopes: ['write'], prefixes: ['jobs/'], outcome: { TTL: '600' } },
    { scopes: ['write'], prefixes: ['secret/'], outcome: denied },
    { scopes: ['read'], prefixes: [], outcome: denied },
  ] as const
  for (const { outcome, ...rights } of cases) {
    const { secret, token } = await cluster.admin.tokens.create(rights)
    expect(await call('keepAlive', { ID: used.ID }, secret)).toMatchObject(outcome)
    for (const ID of [empty.ID, '77']) expect(await call('keepAlive', { ID }, secret)).toMatchObject(denied)
    await cluster.admin.tokens.revoke(token.id)
    expect(await call('keepAlive', { ID: used.ID }, secret)).toMatchObject({ error: { code: 16 } })
  }
})

test('a burst of changes and logins at a spare does not open a connection for each', async () => {
  const closed = () => lines.filter((line) => line.includes('client gone')).length
  const before = closed()
  const calls = Array.from({ length: 50 }, (_, i) => [
    clients[3]!.call('roleAdd', { name: `burst${i}` }, cluster.adminToken),
    clients[3]!.call('authenticate', { name: 'root', password: 'top' }),
  ])
  for (const answer of await Promise.all(calls.flat())) expect(answer).toMatchObject(OK)
  expect(closed() - before).toBeLessThan(50)
})

test("a change of the users' CAs is in the audit log, and an exchange that changes nothing is not", async () => {
  const ca = await TestCa.create('audited')
  const { state } = await cluster.admin.getGroup()
  const changes = () => lines.filter((line) => line.includes('"client-ca.change"') && line.includes(ca.fingerprint))
  const add = () => changeClientTrust(cluster.credentials, state, () => ({ add: { cas: ca.pem }, remove: {} }))
  await add()
  await expect.poll(() => changes().length, PATIENCE).toBeGreaterThan(0)
  const count = changes().length
  await add()
  expect(changes()).toHaveLength(count)
})

test("a caller's link to a server of an earlier release has no server certificate", async () => {
  const { key, chain: cert, roots: ca } = await cluster.ca.issue('test/replica/r9')
  const older = createServer({
    key,
    cert,
    ca,
    requestCert: true,
    rejectUnauthorized: false,
    ALPNProtocols: ['h2', 'http/1.1'],
  })
  older.on('secureConnection', (socket) => {
    socket.on('error', () => socket.destroy()).once('data', () => older.emit('used', socket.getPeerX509Certificate()))
  })
  await once(older.listen(0, '127.0.0.1'), 'listening')
  const { replicaDialer } = clientDialers('main', 'cop_any', secureTransport(cluster.credentials).dialForCallers)
  const link = replicaDialer.dial(`127.0.0.1:${(older.address() as AddressInfo).port}`)
  onTestFinished(() => (link.close(), void older.close()))
  expect(await once(older, 'used')).toEqual([undefined])
})

test('when a certificate is required, a password or a login alone opens nothing, and tokens still work', async () => {
  const token = await logIn('root', 'top')
  const { state } = await cluster.admin.getGroup()
  await changeClientTrust(cluster.credentials, state, () => ({ add: { requiresCertificate: true }, remove: {} }))
  const tls = await certified('any-host')
  const [login, read] = [{ name: 'root', password: 'top' }, { key: b64('other') }]
  for (const open of [grpcClient, jsonClient]) {
    const [without, withOne] = [open(servers[1], { tls: cluster.tls }), open(servers[1], { tls })]
    onTestFinished(() => [without, withOne].forEach((each) => each.close()))
    const refused = { error: { code: 16, message: expect.stringContaining('client certificate') } }
    expect(await without.call('authenticate', login)).toMatchObject(refused)
    expect(await without.call('range', read, token)).toMatchObject(refused)
    expect(await without.call('range', read, cluster.adminToken)).toMatchObject(OK)
    expect(await withOne.call('range', read, (await withOne.call('authenticate', login)).token)).toMatchObject(OK)
    expect(await withOne.call('put', read, token)).toMatchObject(OK)
    const limited = (await withOne.call('authenticate', { name: 'shop', password: ' a: b ' })).token
    expect(await withOne.call('put', read, limited)).toMatchObject({ error: { code: 7 } })
  }
  await expect(connect(cluster.url, { token }).then((db) => db.close())).rejects.toMatchObject({
    code: 'UNAUTHORIZED',
    message: expect.stringContaining('client certificate'),
  })
  for (const address of servers)
    for (const headers of [basic('root:top'), { authorization: `Bearer ${token}` }, { 'coppice-for': token }]) {
      expect((await get(address, '/metrics', headers)).status).toBe(401)
      expect((await get(address, '/metrics', headers, tls)).status).toBe(200)
    }
  const asked = { path: '/client-trust', body: '{"items":[["certificate required",2]]}' }
  expect((await overHttp1(servers[1]!, asked, await certified('root'))).status).toBe(403)
})
