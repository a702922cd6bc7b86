// etcd's users and roles on a secured cluster: what the comparison with Debian's etcd cannot show.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { startEmbedded } from '@coppice/embedded'
import { userCertificateToken } from '@coppice/runtime'
import { serveReplica } from '@coppice/server'
import { connect } from '@coppice/vkv'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { freeAddress } from '../../kit/index.mjs'
import { b64, grpcClient, jsonClient } from '../../oracles/etcd/clients.mjs'
import { overHttp1 } from '../../runtime/support/http-kit.ts'
import { openJsonSocket } from '../support/json-socket-kit.ts'
import { addRoot, serverOptions, startSecured } from '../../system/support/secured-kit.ts'
import { TestCa, type Issued } from '../../runtime/support/tls-kit.ts'

const DENIED = { error: { code: 7, message: 'etcdserver: permission denied' } }
const INVALID_TOKEN = { error: { code: 16 } }
const OK = { header: expect.anything() }
const PATIENCE = { timeout: 60_000 }

let userCa: TestCa
let cluster: Awaited<ReturnType<typeof startSecured>>
/** One for each replica, including the spare. */
let clients: ReturnType<typeof grpcClient>[]

beforeAll(async () => {
  userCa = await TestCa.create('users')
  cluster = await startSecured({ etcdClientCa: userCa.pem })
  clients = cluster.addresses.map((address) => grpcClient(address, { tls: cluster.tls }))
  await addRoot(clients[3]!, cluster.adminToken)
}, 120_000)
afterAll(async () => {
  for (const client of clients) client.close()
  await cluster.close()
})

const call = (name: string, request: object, token?: string) => clients[1]!.call(name, request, token)
const manage = async (name: string, request: object) =>
  expect(await call(name, request, cluster.adminToken)).toMatchObject(OK)
const prefix = (name: string) => ({ key: b64(`${name}/`), range_end: b64(`${name}0`) })
const logIn = async (name: string, password: string): Promise<string> =>
  (await call('authenticate', { name, password })).token

/** Adds a user, and a role of the same name that may read and write the prefixes. Returns the user's token. */
async function addUser(name: string, ...prefixes: string[]): Promise<string> {
  await manage('roleAdd', { name })
  for (const each of prefixes) await manage('roleGrantPermission', { name, perm: { permType: 2, ...prefix(each) } })
  await manage('userAdd', { name, password: 'secret' })
  await manage('userGrantRole', { user: name, role: name })
  return logIn(name, 'secret')
}

const tlsOf = ({ key, chain }: Issued) => ({ ...cluster.tls, key: Buffer.from(key), cert: Buffer.from(chain) })

function clientWith(certificate: Issued, open: typeof jsonClient | typeof grpcClient = grpcClient) {
  const client = open(cluster.addresses[1], { tls: tlsOf(certificate) })
  onTestFinished(() => client.close())
  return client
}

test('a revoked permission cancels its watches at every replica, and leaves the other watches of the stream', async () => {
  const token = await addUser('watcher', 'kept', 'lost')
  const watches = clients.map((client) => client.watch({ create_request: prefix('kept') }, token))
  for (const { stream } of watches) stream.write({ create_request: prefix('lost') })
  for (const { responses } of watches) await expect.poll(() => responses.length, PATIENCE).toBe(2)
  await manage('roleRevokePermission', { role: 'watcher', ...prefix('lost') })
  for (const client of clients) expect(await client.call('range', prefix('lost'), token)).toMatchObject(DENIED)
  for (const key of ['lost/a', 'kept/a']) await manage('put', { key: b64(key) })
  for (const { responses } of watches) {
    await expect.poll(() => responses.length, PATIENCE).toBe(4)
    expect(responses.flatMap(({ events = [] }) => events)).toMatchObject([{ kv: { key: b64('kept/a') } }])
    expect(responses.find(({ canceled }) => canceled)).toMatchObject({
      watch_id: '1',
      cancel_reason: expect.stringContaining('PermissionDenied'),
    })
  }
  await manage('userDelete', { name: 'watcher' })
  for (const { responses } of watches) await expect.poll(() => responses[4], PATIENCE).toMatchObject(INVALID_TOKEN)
})

test('a new password ends the old logins at every replica, and keeps the leases', async () => {
  const before = await addUser('mover', 'mover')
  const { ID } = await call('grant', { TTL: 600 }, before)
  expect(await call('put', { key: b64('mover/a'), lease: ID }, before)).toMatchObject(OK)
  await manage('userChangePassword', { name: 'mover', password: 'another' })
  for (const client of clients) {
    expect(await client.call('range', prefix('mover'), before)).toMatchObject(INVALID_TOKEN)
    expect(await client.call('authenticate', { name: 'mover', password: 'secret' })).toMatchObject({
      error: { code: 3 },
    })
    const { token } = await client.call('authenticate', { name: 'mover', password: 'another' })
    expect(await client.call('keepAlive', { ID }, token)).toMatchObject({ TTL: '600' })
  }
})

test('all calls that share an old login are told that its token is invalid', async () => {
  const before = await addUser('sharer', 'sharer')
  const { ID } = await call('grant', { TTL: 600 }, before)
  const idle = clients[1]!.open('keepAlive', before)
  idle.write({ ID })
  await once(idle, 'data')
  await manage('userChangePassword', { name: 'sharer', password: 'another' })
  const requests = [
    ['put', { key: b64('sharer/a') }],
    ['range', { key: b64('sharer/a') }],
    ['range', prefix('sharer')],
    ['grant', { TTL: 600 }],
  ] as const
  const codes = new Set<unknown>()
  const ask = async (_: unknown, i: number): Promise<void> => {
    for (const [name, request] of [...requests.slice(i % 4), ...requests])
      codes.add((await call(name, request, before)).error?.code)
  }
  await Promise.all(Array.from({ length: 24 }, ask))
  idle.write({ ID })
  codes.add((await once(idle, 'error'))[0].code)
  expect([...codes]).toEqual([INVALID_TOKEN.error.code])
})

test('a WebSocket takes its token from a header or from its subprotocols, and ends with the login', async () => {
  const token = await addUser('socket', 'socket')
  const watch = async (options: object, protocols: string[] = []) => {
    const socket = await openJsonSocket(
      `wss://${cluster.addresses[1]}/v3/watch`,
      { ...cluster.tls, ...options },
      protocols,
    )
    socket.send({ create_request: prefix('socket') })
    return socket
  }
  const admitted = [await watch({ headers: { authorization: token } }), await watch({}, ['Bearer', token])]
  for (const { next } of admitted) expect(await next()).toMatchObject({ result: { created: true } })
  const refused = [
    await watch({}),
    await watch({}, ['Bearer', 'wrong']),
    await watch({ headers: { cookie: `token=${token}` } }),
  ]
  const errors = await Promise.all(refused.map(async ({ next }) => (await next()).error.grpc_code))
  expect(errors).toEqual([3, 16, 3])
  await manage('userChangePassword', { name: 'socket', password: 'another' })
  for (const { next } of admitted) expect(await next()).toMatchObject({ error: { grpc_code: 16 } })
  await Promise.all([...admitted, ...refused].map(({ closed }) => closed))
})

test('a user needs the permission for all keys of a lease, whoever has granted it', async () => {
  const [both, one] = [await addUser('both', 'a', 'c'), await addUser('one', 'a')]
  const { ID } = await call('grant', { TTL: 600 }, cluster.adminToken)
  const put = { key: b64('a/1'), lease: ID }
  const uses = {
    put,
    keepAlive: { ID },
    timeToLive: { ID, keys: true },
    txn: { failure: [{ request_txn: { success: [{ request_put: put }] } }] },
  }
  for (const [name, request] of Object.entries(uses)) expect(await call(name, request, one), name).toMatchObject(OK)
  expect(await call('put', { key: b64('c/1'), lease: ID }, both)).toMatchObject(OK)
  for (const [name, request] of Object.entries({ ...uses, leases: {}, revoke: { ID } }))
    expect(await call(name, request, one), name).toMatchObject(DENIED)
  expect(await call('revoke', { ID }, both)).toMatchObject(OK)
})

test('nested steps, previous values, open ranges and the native API do not get past the roles', async () => {
  const token = await addUser('narrow', 'narrow')
  await manage('roleGrantPermission', { name: 'narrow', perm: { permType: 1, key: b64('blind') } })
  const blind = { key: b64('blind') }
  expect(await call('put', blind, token)).toMatchObject(OK)
  for (const step of [
    { request_put: { ...blind, prev_kv: true } },
    { request_txn: { success: [{ request_range: blind }] } },
  ])
    expect(await call('txn', { success: [step] }, token)).toMatchObject(DENIED)
  expect(await call('compact', { revision: 1 }, token)).toMatchObject(DENIED)
  const { responses } = clients[0]!.watch({ create_request: { key: b64('narrow/'), range_end: b64('\0') } }, token)
  await expect.poll(() => responses[0], PATIENCE).toMatchObject({ canceled: true })
  expect(await call('lock', { name: b64('narrow') }, token)).toMatchObject(OK)
  const db = await connect(cluster.url, { token })
  onTestFinished(() => db.close())
  await expect(db.kv.get('blind')).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  await expect(db.kv.put('other', '')).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
})

test('a token with a prefix inspects its own leases, and cannot use those of a user', async () => {
  const { secret } = await cluster.admin.tokens.create({ scopes: ['write', 'lock'], prefixes: ['own/'] })
  expect(await logIn('root', secret)).toBe(secret)
  const { ID } = await call('grant', { TTL: 600 }, secret)
  const other = { ID: (await call('grant', { TTL: 600 }, await addUser('tenant'))).ID }
  await call('put', { key: b64('own/a'), lease: ID }, secret)
  expect(await call('timeToLive', { ID, keys: true }, secret)).toMatchObject({ keys: [b64('own/a')] })
  expect(await call('leases', {}, secret)).toMatchObject({ leases: [{ ID }] })
  expect(await call('timeToLive', { ...other, keys: true }, secret)).toMatchObject(DENIED)
  expect(await call('revoke', other, secret)).toMatchObject({ error: { code: 5 } })
  expect(await call('userList', {}, secret)).toMatchObject(DENIED)
})

test('a certificate of the named CA identifies its user, also after a renewal', async () => {
  await addUser('shop', 'shop')
  const first = clientWith(await userCa.issue('shop'))
  const { ID } = await first.call('grant', { TTL: 600 })
  expect(await first.call('put', { key: b64('shop/a'), lease: ID })).toMatchObject(OK)
  expect(await first.call('put', { key: b64('other') })).toMatchObject(DENIED)
  const renewed = await (await userCa.intermediate()).issue('shop')
  expect(await clientWith(renewed, jsonClient).call('keepAlive', { ID })).toMatchObject({ TTL: '600' })
  const expired = await userCa.issue('shop', { toMs: Date.now() - 60_000 })
  for (const refused of [expired, await (await TestCa.create('users')).issue('shop')])
    expect(await clientWith(refused).call('range', prefix('shop'))).toMatchObject(INVALID_TOKEN)
  expect(await call('range', prefix('shop'), userCertificateToken('shop'))).toMatchObject(INVALID_TOKEN)
  await manage('userDelete', { name: 'shop' })
  for (let i = 0; i < 2; i++) expect(await first.call('range', prefix('shop'))).toMatchObject(DENIED)
})

test('a user who is added again has neither the old logins nor the old roles, and its certificate works at once', async () => {
  const before = await addUser('again', 'again')
  const client = clientWith(await userCa.issue('again'))
  const put = { key: b64('again/a') }
  const addAgain = async () => {
    await manage('userDelete', { name: 'again' })
    await manage('userAdd', { name: 'again', password: 'secret' })
  }
  expect(await call('put', put, before)).toMatchObject(OK)
  expect(await client.call('put', put)).toMatchObject(OK)
  await addAgain()
  await manage('userGrantRole', { user: 'again', role: 'again' })
  expect(await call('put', put, before)).toMatchObject(INVALID_TOKEN)
  expect(await client.call('put', put)).toMatchObject(OK)
  await addAgain()
  expect(await client.call('grant', { TTL: 600 })).toMatchObject(OK)
  expect(await client.call('put', put)).toMatchObject(DENIED)
})

test('a watch can be opened again once its permission is back', async () => {
  const token = await addUser('back', 'back')
  const { stream, responses } = clients[1]!.watch({ create_request: prefix('back') }, token)
  await expect.poll(() => responses.length, PATIENCE).toBe(1)
  await manage('userRevokeRole', { name: 'back', role: 'back' })
  await expect.poll(() => responses[1], PATIENCE).toMatchObject({ canceled: true })
  await manage('userGrantRole', { user: 'back', role: 'back' })
  stream.write({ create_request: prefix('back') })
  await expect.poll(() => responses.length, PATIENCE).toBe(3)
  await manage('put', { key: b64('back/a') })
  await expect.poll(() => responses[3], PATIENCE).toHaveProperty('events')
})

test('a client whose certificate names no user can log in with a password', async () => {
  await addUser('both-ways', 'both-ways')
  const client = clientWith(await userCa.issue('some-host'), jsonClient)
  expect(await client.call('range', prefix('both-ways'))).toMatchObject({
    error: { message: 'etcdserver: user name is empty' },
  })
  const { token } = await client.call('authenticate', { name: 'both-ways', password: 'secret' })
  expect(await client.call('range', prefix('both-ways'), token)).toMatchObject(OK)
})

test("a certificate of the named CA never passes as a server's", async () => {
  // The intermediate CA has the name of the cluster's CA.
  for (const issuer of [userCa, await userCa.intermediate('test')]) {
    const issued = await issuer.issue('test/replica/r1')
    for (const chain of [issued.chain, issued.chain + cluster.tls.ca.toString()])
      for (const path of ['/audit', '/backup'])
        expect([401, 403]).toContain(
          (await overHttp1(cluster.addresses[0]!, { path }, tlsOf({ ...issued, chain }))).status,
        )
  }
})

test("a replica refuses to start if its own certificate would count as a user's", async () => {
  const root = await TestCa.create()
  const shared = await root.intermediate()
  const issued = await shared.issue('test/replica/r1', { ip: '127.0.0.1' })
  const start = async (roots: string) => {
    const options = await serverOptions('replica', 'r1', { ...issued, roots })
    const configServers = [{ id: 'c1', address: await freeAddress() }]
    const replica = await serveReplica({ ...options, configServers, etcdClientCa: shared.pem })
    onTestFinished(async () => void (await replica.stop()))
    return options.listen
  }
  await expect(start(root.pem)).rejects.toThrow('add that CA to the CA file of the servers')
  const address = await start(`${root.pem}\n${shared.pem}`)
  expect(await overHttp1(address, { path: '/audit' }, { ...tlsOf(issued), ca: root.pem })).toMatchObject({
    status: 200,
  })
})

test('a user without the role root gets no keys, locks, tokens or backups over HTTP', async () => {
  const headers = { authorization: `Bearer ${await addUser('viewer', 'viewer')}` }
  const statusOf = async (path: string) =>
    (await overHttp1(cluster.addresses[0]!, { path, headers }, cluster.tls)).status
  expect(await statusOf('/status')).toBe(200)
  const keys = ['list', 'head', 'value', 'history'].map((query) => `/keys?query=${query}&key=61&start=&limit=1`)
  for (const path of [...keys, '/locks', '/sessions', '/tokens', '/audit', '/backup', '/backup/code'])
    expect(await statusOf(path), path).toBe(403)
})

test('names, passwords and keys that are too long are refused', async () => {
  const longest = 'ü'.repeat(64)
  expect(await call('put', { key: b64('long/a') }, await addUser(longest, 'long'))).toMatchObject(OK)
  for (const [name, request] of [
    ['userAdd', { name: `${longest}x` }],
    ['userAdd', { name: 'x', password: 'x'.repeat(1_025) }],
    ['roleAdd', { name: 'x'.repeat(257) }],
    ['roleGrantPermission', { name: longest, perm: { key: b64('x'.repeat(1_025)) } }],
  ] as const)
    expect(await call(name, request, cluster.adminToken)).toMatchObject({ error: { code: 3 } })
})

test('a replica serves more than 1,024 tokens, and opens no connection to check them or to read', async () => {
  const secrets = await cluster.createReaders(1_100)
  let connections = 0
  const count = () => void connections++
  subscribe('net.server.socket', count)
  onTestFinished(() => void unsubscribe('net.server.socket', count))
  for (let at = 0; at < secrets.length; at += 10)
    for (const response of await Promise.all(
      secrets.slice(at, at + 10).map((each) => call('range', prefix('many'), each)),
    ))
      expect(response).toMatchObject(OK)
  for (const password of secrets.slice(0, 250))
    expect(await clients[3]!.call('authenticate', { password })).toMatchObject(OK)
  // After a stall of the host, the reads in flight also try the other members.
  expect(connections).toBeLessThan(secrets.length / 5)
}, 200_000)

test('a cluster that is held at the previous release has users', async () => {
  const held = await startSecured({ holdVersion: '0.11.0' })
  onTestFinished(held.close)
  const client = jsonClient(held.addresses[0], { tls: held.tls })
  onTestFinished(client.close)
  await addRoot(client, held.adminToken)
  await expect(addRoot(client, held.adminToken)).rejects.toThrow('already exists')
})

test('an unsecured cluster refuses users, and says how to secure it', async () => {
  const open = await startEmbedded({ listen: true })
  onTestFinished(() => open.close())
  const client = jsonClient((await open.connect()).clerk.configuration!.servers[0]!.address)
  onTestFinished(client.close)
  for (const name of ['userAdd', 'roleAdd', 'userList', 'authEnable'])
    expect(await client.call(name, { name: 'root' })).toMatchObject({
      error: { code: 9, message: expect.stringContaining('coppice secure') },
    })
})

test('logins, watches and writes continue at every replica when the primary is replaced', async () => {
  const token = await addUser('steady', 'steady')
  const watches = clients.map((client) => client.watch({ create_request: prefix('steady') }, token))
  for (const { responses } of watches) await expect.poll(() => responses.length, PATIENCE).toBe(1)
  const { members, servers } = await cluster.admin.getConfig()
  const spare = servers.find(({ id }) => !members.includes(id))!.id
  expect(await cluster.admin.reconfigure([spare, ...members.slice(1)], 'replace')).toMatchObject({ ok: true })
  await manage('put', { key: b64('steady/a') })
  for (const { responses } of watches) await expect.poll(() => responses[1], PATIENCE).toHaveProperty('events')
  for (const client of clients) {
    expect(await client.call('authenticate', { name: 'steady', password: 'secret' })).toMatchObject({ token })
    expect(await client.call('put', { key: b64('steady/b') }, token)).toMatchObject(OK)
  }
})
