// A server's port over both versions of HTTP, and over both versions of TLS. Node's HTTP/1.1 server is the oracle.
import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { connect, constants } from 'node:http2'
import { connect as connectTls, type ConnectionOptions } from 'node:tls'
import { startEmbedded } from '@coppice/embedded'
import { plainTransport, secureTransport, type ListenOptions } from '@coppice/runtime/server'
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { rateLimited } from '../../../../packages/runtime/src/network/websocket/refusal-log.ts'
import { rounds } from '../../../kit/index.mjs'
import { onSession, overHttp1, overHttp2, type Answer, type Question } from '../../support/http-kit.ts'
import { TestCa } from '../../support/tls-kit.ts'
import { Inbox, startReplicaWire, stopAllWires } from '../../support/wire-kit.ts'
import { seeded } from '../../../kit/random.mjs'

afterEach(stopAllWires)

/** Starts a server that echoes the body at /echo, and leaves the requests for /held to the test. */
async function start() {
  const held = new Inbox<ServerResponse>()
  const requests: ListenOptions['requests'] = (request, response, asker) => {
    if (request.headers.authorization !== undefined) asker.authenticated!()
    if (request.url === '/echo') request.pipe(response)
    else if (request.url === '/held') held.push(response)
    else return false
    return true
  }
  const server = await startReplicaWire('a', { transport: plainTransport({ requests }) })
  const session = connect(`http://${server.address}`).on('error', () => undefined)
  onTestFinished(() => session.destroy())
  return { ...server, held, session }
}

describe.each([
  ['HTTP/1.1', overHttp1],
  ['HTTP/2', overHttp2],
])('over %s', (_, ask) => {
  test('a body that is larger than every window arrives whole, in both directions', async () => {
    const body = 'é0123456'.repeat(600_000)
    expect((await ask((await start()).address, { path: '/echo', body })).body === body).toBe(true)
  })

  test('headers above 16 KiB get the status 431', async () => {
    const { address } = await start()
    const statusWith = async (bytes: number) =>
      (await ask(address, { path: '/echo', headers: { cookie: 'x'.repeat(bytes) } })).status
    expect([await statusWith(16_000), await statusWith(17_000)]).toEqual([200, 431])
  })

  test('a response that is cut off does not look complete', async () => {
    const { address, held } = await start()
    const asking = ask(address, { path: '/held' })
    const response = await held.next()
    response.write('half', () => response.destroy())
    await expect(asking).rejects.toThrow(/aborted|INTERNAL_ERROR/)
  })
})

test('an upgrade to anything but WebSocket is ignored, and a whole URL is accepted as the target', async () => {
  const { address } = await start()
  for (const upgrade of ['h2c', 'TLS/1.2'])
    for (const more of [{}, { 'transfer-encoding': 'chunked' }]) {
      const question = {
        path: '/echo',
        headers: { connection: 'Upgrade', upgrade, ...more },
        body: 'x'.repeat(200_000),
      }
      expect((await overHttp1(address, question)).body).toHaveLength(200_000)
    }
  expect(await overHttp1(address, { path: `http://${address}/echo`, body: 'a' })).toMatchObject({ body: 'a' })
})

test('a route waits for an HTTP/2 client that does not read, and learns when it has left', async () => {
  const { session, held } = await start()
  const stream = session.request({ ':path': '/held' })
  const response = await held.next()
  expect(response.write(Buffer.alloc(1_000_000))).toBe(false)
  expect(await onSession(session, { path: '/echo', body: 'other' })).toMatchObject({ body: 'other' })
  expect(response.writableNeedDrain).toBe(true)
  stream.resume()
  await once(response, 'drain')
  expect(response.writableNeedDrain).toBe(false)
  stream.close(constants.NGHTTP2_CANCEL)
  await Promise.all([once(response, 'close'), once(response.req.socket, 'close')])
})

test('an HTTP/2 client that expects 100 Continue gets it', async () => {
  const stream = (await start()).session.request({ ':path': '/echo', ':method': 'POST', expect: '100-continue' })
  await once(stream, 'continue')
  expect(String(await once(stream.end('late'), 'data'))).toBe('late')
})

test('a late body ends only its own request, and only an admitted caller gains time by sending', async () => {
  const { session } = await start()
  const post = (headers = {}) => session.request({ ':path': '/echo', ':method': 'POST', ...headers }).resume()
  const [admitted, stalled, anonymous] = [post({ authorization: 'a' }), post({ authorization: 'a' }), post()]
  for (const stream of [admitted, anonymous]) stream.write(Buffer.alloc(2_000))
  await Promise.all([stalled, anonymous].map((stream) => once(stream, 'error')))
  expect(String(await once(admitted.end('last'), 'data'))).toBe('last')
})

test('gRPC over HTTP/1.1 is logged, and a server without the etcd API says so', async () => {
  const { address, log } = await start()
  const call = { path: '/etcdserverpb.KV/Put', headers: { 'content-type': 'application/grpc' }, body: '' }
  expect((await overHttp2(address, call)).headers['grpc-message']).toContain('no etcd API')
  await overHttp1(address, call)
  expect(await log.next()).toMatchObject({ code: 'GRPC_OVER_HTTP1' })
})

test(
  'random requests to the routes of a cluster get the same answers over both versions',
  { timeout: 3_600_000 },
  async () => {
    const cluster = await startEmbedded({ listen: true, replicas: 1 })
    onTestFinished(() => cluster.close())
    const { address } = (await cluster.connect()).clerk.configuration!.servers[0]!
    const session = connect(`http://${address}`)
    onTestFinished(() => session.destroy())
    const paths = `/ /livez /health /version /status /stats /metrics /events /history /audit /clients /formats /groups
    /backup/code /page/main.js /page/do /page/../x /succession /v3/kv/range /v3/kv/put /v3/kv/txn /v3/lease/timetolive
    /v3/auth/authenticate /v3/auth/enable /keys /keys/change /page/keys /page/keys/change /nothing // /%`.split(/\s+/)
    const headers = [
      ...[{}, {}, {}, { origin: 'http://foreign.test' }, { origin: `http://${address}` }, { host: 'foreign.test' }],
      ...[{ authorization: 'Basic !' }, { 'content-type': 'application/json' }, { constructor: 'x' }],
    ] as Record<string, string>[]
    const bodies = ['', '{}', '{"key":"YQ=="}', '{"key":', '['.repeat(600), ' '.repeat(9_000)]
    const random = seeded(1)
    const pick = <T>(values: readonly T[]): T => values[Math.floor(random() * values.length)]!
    const essence = ({ status, headers, body }: Answer) => [
      status,
      headers['content-type'],
      status < 400 ? body === '' : body,
    ]
    const statuses = new Set<number>()
    for (let round = 0; round < rounds(300, 30_000); round++) {
      const method = pick(['GET', 'GET', 'POST', 'POST', 'HEAD', 'PUT', 'BREW'])
      const path =
        pick(['', '', '/via/config', `/via/${address}`]) + pick(paths) + pick(['', '', '?group=none', '?after=x'])
      const question: Question = {
        method,
        path,
        headers: pick(headers),
        body: method.startsWith('P') ? pick(bodies) : undefined,
      }
      // Another caller on the same connection gives up at some point.
      const abandoned = session.request({ ':method': pick(['GET', 'POST']), ':path': path }, { endStream: false })
      abandoned.on('error', () => undefined).write(pick(bodies))
      if (pick([true, false])) abandoned.destroy()
      const [first, second] = [await overHttp1(address, question), await onSession(session, question)]
      abandoned.destroy()
      expect(essence(second), `round ${round}: ${method} ${path}`).toEqual(essence(first))
      statuses.add(first.status)
    }
    expect([...statuses]).toEqual(expect.arrayContaining([200, 400, 403, 404, 405, 426]))
  },
)

async function startSecure(options: ListenOptions) {
  const credentials = await (await TestCa.create()).credentials('one/replica/a')
  const { address, log } = await startReplicaWire('a', { transport: secureTransport(credentials, options) })
  const negotiate = async (more: ConnectionOptions) => {
    const socket = connectTls(Number(address.split(':')[1]), '127.0.0.1', { rejectUnauthorized: false, ...more })
    await once(socket, 'secureConnect')
    const agreed = `${socket.getProtocol()} ${socket.alpnProtocol}`
    socket.destroy()
    return agreed
  }
  return { credentials, log, negotiate }
}

test('TLS 1.2 is refused by default, with one log line that names the client and the setting', async () => {
  const { log, negotiate } = await startSecure({})
  for (let i = 0; i < 3; i++) await expect(negotiate({ maxVersion: 'TLSv1.2' })).rejects.toThrow(/version/)
  expect(await negotiate({ ALPNProtocols: ['h2', 'http/1.1'] })).toBe('TLSv1.3 h2')
  expect(log.all).toMatchObject([
    { from: expect.stringMatching(/^127.0.0.1:\d+$/), reason: expect.stringContaining('--tls-min-version 1.2') },
  ])
})

test('with the setting, clients may use TLS 1.2 with modern ciphers, also after a renewal, and servers may not', async () => {
  const { credentials, log, negotiate } = await startSecure({ tlsMinVersion: '1.2' })
  credentials.replace({})
  expect(await negotiate({ maxVersion: 'TLSv1.2', ALPNProtocols: ['h2'] })).toBe('TLSv1.2 h2')
  await expect(negotiate({ maxVersion: 'TLSv1.2', ciphers: 'ECDHE-ECDSA-AES128-SHA256' })).rejects.toThrow(/handshake/)
  expect((await log.next())['reason']).toContain('no shared cipher')
  expect(await negotiate({ secureContext: credentials.context })).toBe('TLSv1.3 false')
  expect(credentials.contextOptions.minVersion).toBe('TLSv1.3')
})

test('refusals are logged at a limited rate, and the omitted ones are counted', () => {
  let now = 0
  const log = vi.fn()
  const report = rateLimited(log, () => now)
  for (let i = 0; i < 100; i++) report('client', `reason ${i >> 1}`)
  expect(log).toHaveBeenCalledTimes(16)
  now = 30_000
  report('client', 'reason 0', 'CODE')
  expect(log).toHaveBeenLastCalledWith('client', 'reason 0 (84 earlier refusals were not logged)', 'CODE')
})
