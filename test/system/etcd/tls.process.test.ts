// etcd's gRPC API on a secured cluster: client certificates that stand for tokens, passwords, and snapshots.
import { createPublicKey } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, statSync } from 'node:fs'
import { connect as connectHttp2 } from 'node:http2'
import { request } from 'node:https'
import { join } from 'node:path'
import { connect as connectTls, type ConnectionOptions } from 'node:tls'
import type { AuditEntry } from '@coppice/protocol/internal/routes'
import { certificateToken } from '@coppice/runtime'
import grpc from '@grpc/grpc-js'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { connect } from '@coppice/vkv'
import { encodeFrame } from '../../../packages/etcd-api/src/grpc/frames.ts'
import { RangeRequest } from '../../../packages/etcd-api/src/schema/kv.ts'
import { METHODS } from '../../../packages/etcd-api/src/services/index.ts'
import { Host } from '../../kit/host.ts'
import { b64, grpcClient } from '../../oracles/etcd/clients.mjs'
import { etcdctlAt } from '../../oracles/etcd/etcdctl.mjs'
import { isInstalled, startCoppice } from '../../kit/servers.mjs'
import { onSession, overHttp1, overHttp2 } from '../../runtime/support/http-kit.ts'

let cluster: Awaited<ReturnType<typeof startCoppice>>
beforeAll(async () => void (cluster = await startCoppice({ tls: true })), 300_000)
afterAll(() => cluster.close())

const createToken = async (...args: string[]) =>
  JSON.parse(await cluster.command('token', 'create', ...args, '-o', 'json'))

function clientWith({ certFile, keyFile, token }: { certFile?: string; keyFile?: string; token?: string }) {
  const [ca, key, cert] = [cluster.certificate.caFile, keyFile, certFile].map((file) =>
    file ? readFileSync(file) : null,
  )
  // grpc-js would send the IP address as the server name, which Node deprecates.
  const options = { 'grpc.ssl_target_name_override': 'localhost' }
  const credentials = grpc.credentials.createSsl(ca, key, cert, { checkServerIdentity: () => undefined })
  const client = grpcClient(cluster.addresses[1], { credentials, token, options })
  onTestFinished(() => client.close())
  return client
}

test('a client certificate has the scopes and prefixes of its token, until that is revoked', async () => {
  const files = await createToken(
    'app',
    '--scope',
    'read,write',
    '--prefix',
    'app/',
    '--certificate',
    join(cluster.dir, 'app'),
  )
  expect(statSync(files.keyFile).mode & 0o077).toBe(0)
  const client = clientWith(files)
  const { responses, stream } = client.watch({ create_request: { key: b64('other') } })
  stream.write({ create_request: { key: b64('app/a') } })
  await expect.poll(() => responses.length, { timeout: 60_000 }).toBe(2)
  expect(responses[0]).toMatchObject({ canceled: true, cancel_reason: expect.stringContaining('PermissionDenied') })
  expect(await client.call('put', { key: b64('app/a') })).toHaveProperty('header')
  await expect.poll(() => responses[2], { timeout: 60_000 }).toHaveProperty('events')
  expect(await client.call('put', { key: b64('other') })).toMatchObject({ error: { code: 7 } })
  expect(await client.call('grant', { TTL: 5 })).toMatchObject({ error: { code: 7 } })
  expect(await client.call('hashKv', {})).toMatchObject({ error: { code: 7 } })
  await cluster.command('token', 'revoke', 'app')
  await expect.poll(() => responses[3], { timeout: 60_000 }).toMatchObject({ error: { code: 16 } })
  expect(await client.call('range', { key: b64('app/a') })).toMatchObject({ error: { code: 16 } })
})

test('the token of a certificate grants nothing without its private key', async () => {
  const token = certificateToken(createPublicKey(readFileSync(cluster.certificate.certFile)))
  const range = { key: b64('a') }
  expect(await clientWith(cluster.certificate).call('range', range)).toHaveProperty('header')
  expect(await clientWith({ token }).call('range', range)).toMatchObject({ error: { code: 16 } })
  expect(await clientWith({}).call('range', range)).toMatchObject({
    error: { message: 'etcdserver: user name is empty' },
  })
  const { url } = await createToken('--scope', 'read')
  await expect(connect(url, { token })).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  const plain = grpcClient(cluster.addresses[0])
  onTestFinished(() => plain.close())
  expect(await plain.call('range', range)).toMatchObject({ error: { message: expect.stringContaining('TLS') } })
})

test('etcdctl with a token as its password saves a snapshot that can be restored', async ({ skip }) => {
  skip(!isInstalled('etcdctl'), 'etcdctl is not installed; Debian has it as etcd-client')
  const { token } = await createToken('--scope', 'read,write,admin')
  const flags = [`--cacert=${cluster.certificate.caFile}`, `--user=anyone:${token}`]
  await etcdctlAt(cluster.addresses, ...flags)(['put', 'saved', 'by etcdctl'])
  const file = join(cluster.dir, 'snapshot')
  const { primary } = JSON.parse(await cluster.command('status', '-o', 'json'))
  await etcdctlAt([cluster.addresses[Number(primary.slice(1)) - 1]], ...flags)(['snapshot', 'save', file])
  const restored = Host.dev()
  onTestFinished(() => restored.remove())
  await restored.start(['--restore', file, '--replicas', '1', '--spares', '0', '--config-servers', '1'])
  expect((await restored.coppice(['kv', 'get', 'saved'])).out.trim()).toBe('by etcdctl')
})

function dial(options: object = {}) {
  const session = connectHttp2(`https://${cluster.addresses[1]}`, {
    ca: readFileSync(cluster.certificate.caFile),
    servername: '',
    ...options,
  })
  onTestFinished(() => session.destroy())
  /** Sends a message, or only its beginning, and returns the gRPC status. */
  const call = async (path: string, token: string, message = Buffer.alloc(5)) => {
    const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc', token })
    const [headers] = await once(stream.end(message), 'response')
    return Number(headers['grpc-status'] ?? (await once(stream.resume(), 'trailers'))[0]['grpc-status'])
  }
  return { session, call }
}

test('every method refuses a wrong token, and only connections that have called without a valid one are closed', async () => {
  const { token } = await createToken('--scope', 'read,write')
  const { certFile, keyFile } = cluster.certificate
  const [loggedIn, certified] = [dial(), dial({ cert: readFileSync(certFile), key: readFileSync(keyFile) })]
  // The first call is larger than the window of a connection that has not authenticated.
  const put = Buffer.concat([Uint8Array.of(0, 0, 2, 0, 7, 10, 1, 97, 18, 0x80, 0x80, 8), Buffer.alloc(2 ** 17)])
  expect(await loggedIn.call('/etcdserverpb.KV/Put', token, put)).toBe(0)
  // Behind a proxy, the next call on the same connection is another caller's.
  expect(await loggedIn.call('/etcdserverpb.KV/Range', 'wrong')).toBe(16)
  const [wrong, idle] = [dial(), dial()]
  const closed = once(wrong.session, 'close')
  const names = METHODS.map(({ name }) => name).filter((name) => !/Health|Authenticate/.test(name))
  expect(await Promise.all(names.map((name) => wrong.call(name, 'wrong')))).toEqual(names.map(() => 16))
  await closed
  // A gRPC client keeps an unused connection to each endpoint, and would dial it again.
  expect(await idle.call('/etcdserverpb.Maintenance/Status', token)).toBe(0)
  expect(await loggedIn.call('/etcdserverpb.Maintenance/Status', token)).toBe(0)
  expect(await certified.call('/etcdserverpb.Cluster/MemberList', '')).toBe(0)
})

test('lists that one caller of a proxy does not read delay neither its other lists nor those of other callers', async () => {
  const [slow, other] = [(await createToken('--scope', 'read')).token, (await createToken('--scope', 'read')).token]
  await clientWith(cluster.certificate).call('put', { key: b64('list/a'), value: Buffer.alloc(200_000) })
  const { session, call } = dial()
  const path = '/etcdserverpb.KV/Range'
  const list = encodeFrame(RangeRequest, { key: Buffer.from('list/'), rangeEnd: Buffer.from('list0') })
  const head = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc', token: slow }
  await Promise.all(Array.from({ length: 16 }, () => once(session.request(head).end(list), 'response')))
  const body = JSON.stringify({ key: b64('list/'), range_end: b64('list0') })
  const json = (headers: Record<string, string>) => onSession(session, { path: '/v3/kv/range', headers, body })
  expect((await json({ authorization: slow })).status).toBe(200)
  expect((await json({ authorization: other })).status).toBe(200)
  expect(await call(path, other, Buffer.from(list))).toBe(0)
})

test('every kind of caller gets the same answers over HTTP/1.1 and HTTP/2, at replicas and config servers', async () => {
  const [ca, cert, key] = ['caFile', 'certFile', 'keyFile'].map((name) => readFileSync(cluster.certificate[name]))
  const tokenOf = async (scope: string): Promise<string> => (await createToken('--scope', scope)).token
  const [replica, config] = [cluster.addresses[0], cluster.dev.clusterJson.configServers[0].address]
  const body = JSON.stringify({ key: b64('table') })
  const routes = [
    [replica, { path: '/livez' }],
    [replica, { path: '/metrics' }],
    [replica, { path: '/audit' }],
    [replica, { path: '/v3/kv/range', body }],
    [replica, { path: '/v3/kv/put', body }],
    [replica, { path: `/via/${config}/status` }],
    [config, { path: '/status' }],
    [config, { path: '/close', body: '{}' }],
  ] as const
  const ofServer = (extension: string) => readFileSync(join(cluster.dev.dataDir, 'c1', 'tls', `server.${extension}`))
  const callers = [
    ['no token', '', {}, '200 401 401 400 400 401 401 403'],
    ['a wrong token', 'wrong', {}, '200 401 401 401 401 401 401 403'],
    ['metrics', await tokenOf('metrics'), {}, '200 200 403 403 403 200 200 403'],
    ['read', await tokenOf('read'), {}, '200 200 403 200 403 200 200 403'],
    ['admin', await tokenOf('read,write,admin'), {}, '200 200 403 200 200 200 200 403'],
    ['a client certificate', '', { cert, key }, '200 200 403 200 200 401 200 403'],
    ["a server's certificate", '', { cert: ofServer('crt'), key: ofServer('key') }, '200 200 200 400 400 401 200 200'],
    ['no TLS', '', undefined, '403 403 403 403 403 403 403 403'],
  ] as const
  for (const [caller, token, tls, expected] of callers)
    for (const ask of [overHttp1, overHttp2]) {
      const headers = token === '' ? {} : { authorization: `Bearer ${token}` }
      const answers = await Promise.all(
        routes.map(([at, route]) => ask(at, { ...route, headers }, tls && { ca, ...tls })),
      )
      for (const answer of answers) expect('www-authenticate' in answer.headers).toBe(answer.status === 401)
      expect.soft(answers.map(({ status }) => status).join(' '), `${caller} ${ask.name}`).toBe(expected)
    }
})

test('a request without a valid token is answered before its body has arrived', async () => {
  const ca = readFileSync(cluster.certificate.caFile)
  const statusOf = async (path: string, authorization: string) => {
    const headers = { authorization, 'content-length': 20_000_000 }
    const posting = request(`https://${cluster.addresses[1]}${path}`, { method: 'POST', ca, headers, agent: false })
    posting.write('['.repeat(8_000))
    const [response] = await once(posting, 'response')
    response.destroy()
    return response.statusCode
  }
  const statuses = [
    statusOf('/v3/kv/range', ''),
    statusOf('/v3/kv/txn', 'wrong'),
    statusOf('/v3/auth/authenticate', ''),
  ]
  expect(await Promise.all(statuses)).toEqual([400, 401, 400])
  expect(await dial().call('/etcdserverpb.Auth/Authenticate', '', Buffer.from([0, 0, 1, 0, 0]))).toBe(8)
})

test('TLS negotiates h2 and never h2c, and refuses versions below 1.3 (RFC 9113, sections 3.2 and 9.2)', async () => {
  const [host, port] = cluster.addresses[0]!.split(':')
  const negotiate = async (options: ConnectionOptions) => {
    const socket = connectTls({ host, port: Number(port), rejectUnauthorized: false, ...options })
    onTestFinished(() => void socket.destroy())
    await once(socket, 'secureConnect')
    return socket.alpnProtocol
  }
  expect(await negotiate({ ALPNProtocols: ['h2c', 'h2'], servername: 'localhost' })).toBe('h2')
  await expect(negotiate({ ALPNProtocols: ['h2'], maxVersion: 'TLSv1.2' })).rejects.toThrow(/version/)
  expect((await cluster.dev.coppice(['doctor'])).out).toContain('--tls-min-version')
})

test('the audit log names the token and the address of a caller that is refused', async () => {
  const { token } = await createToken('by-secret', '--scope', 'read')
  const files = await createToken('by-certificate', '--scope', 'read', '--certificate', join(cluster.dir, 'reader'))
  const from = { localAddress: '127.0.0.9' }
  const put = Buffer.from([0, 0, 0, 0, 3, 10, 1, 97])
  expect(await dial(from).call('/etcdserverpb.KV/Put', token, put)).toBe(7)
  const certified = dial({ ...from, cert: readFileSync(files.certFile), key: readFileSync(files.keyFile) })
  expect(await certified.call('/etcdserverpb.KV/Put', '', put)).toBe(7)
  const entries = (await cluster.command('audit', '-o', 'json'))
    .trim()
    .split('\n')
    .map((line: string) => JSON.parse(line))
  const actors = entries.flatMap(({ outcome, actor }: AuditEntry) =>
    outcome === 'denied' ? `${actor.kind} ${actor.name} ${actor.address.replace(/:\d+$/, '')}` : [],
  )
  expect(actors).toEqual(expect.arrayContaining(['token by-secret 127.0.0.9', 'token by-certificate 127.0.0.9']))
  expect(actors.filter((actor: string) => actor.startsWith('server'))).toEqual([])
})
