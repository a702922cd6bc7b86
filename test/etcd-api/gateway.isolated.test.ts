// What many callers, streams and watches cost a gateway of a secured cluster, and what it reports about them.
import { once } from 'node:events'
import { connect } from 'node:http2'
import { Agent, request } from 'node:https'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ReplyOf } from '@coppice/protocol/internal/routes'
import { watchMemory } from '@coppice/runtime/internal/helpers'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { encodeFrame } from '../../packages/etcd-api/src/grpc/frames.ts'
import { WatchRequest } from '../../packages/etcd-api/src/schema/kv.ts'
import { b64, grpcClient, jsonClient } from '../oracles/etcd/clients.mjs'
import { overHttp1 } from '../runtime/support/http-kit.ts'
import { startSecured } from '../system/support/secured-kit.ts'
import { TestCa } from '../runtime/support/tls-kit.ts'

const PATIENCE = { timeout: 60_000 }
const OK = { header: expect.anything() }
const key = b64('key')

let userCa: TestCa
let cluster: Awaited<ReturnType<typeof startSecured>>
let backup: string
let client: ReturnType<typeof grpcClient>

beforeAll(async () => {
  userCa = await TestCa.create('users')
  cluster = await startSecured({ etcdClientCa: userCa.pem })
  backup = cluster.addresses[1]!
  client = grpcClient(backup, { tls: cluster.tls, token: cluster.adminToken })
  await client.call('put', { key })
}, 120_000)
afterAll(() => (client.close(), cluster.close()))

async function get(address: string, path: string) {
  const headers = { authorization: `Bearer ${cluster.adminToken}` }
  return JSON.parse((await overHttp1(address, { path, headers }, cluster.tls)).body)
}

function dial(more = {}) {
  const session = connect(`https://${backup}`, { ...cluster.tls, servername: '', maxSessionMemory: 1_000, ...more })
  onTestFinished(() => session.destroy())
  return session
}

test("the callers of a spare keep their own rights on one connection, and do not stop a CA's rotation", async () => {
  const spare = grpcClient(cluster.addresses[3], { tls: cluster.tls })
  onTestFinished(() => spare.close())
  for (const name of 'abcde') {
    const { secret } = await cluster.admin.tokens.create({ scopes: ['write'], prefixes: [name] })
    expect(await spare.call('put', { key: b64(name) }, secret)).toMatchObject(OK)
    expect(await spare.call('put', { key }, secret)).toMatchObject({ error: { code: 7 } })
  }
  const value = Buffer.alloc(9_000_000, 'large').toString('base64')
  expect(await spare.call('put', { key: b64('large'), value }, cluster.adminToken)).toMatchObject(OK)
  expect((await spare.call('range', { key: b64('large') }, cluster.adminToken)).kvs[0].value === value).toBe(true)
  const { clients }: ReplyOf<'/clients'> = await get(cluster.addresses[0]!, '/clients')
  expect(clients.length).toBeGreaterThan(5)
  // The backup, the spare and this request.
  expect(new Set(clients.map(({ actor }) => actor.address)).size).toBeLessThanOrEqual(3)
  expect(clients.filter(({ isConnected }) => isConnected)).toEqual([])
})

test('a connection gets GOAWAY before its certificate expires', async () => {
  const issued = await userCa.issue('brief', { toMs: Date.now() + 6_000 })
  const [code, , reason] = await once(dial({ key: issued.key, cert: issued.chain }), 'goaway')
  expect([code, String(reason)]).toEqual([0, 'the client certificate is about to expire'])
})

test('an HTTP/1.1 connection is not kept alive until its certificate expires', async () => {
  const issued = await userCa.issue('brief', { toMs: Date.now() + 6_000 })
  const agent = new Agent({ ...cluster.tls, servername: '', keepAlive: true, key: issued.key, cert: issued.chain })
  onTestFinished(() => agent.destroy())
  const options = { agent, method: 'POST', headers: { authorization: cluster.adminToken } }
  const seen = new Set<string>()
  while ([...seen].every((answer) => answer === '200 keep-alive')) {
    const asking = request(`https://${backup}/v3/kv/range`, options).end(JSON.stringify({ key }))
    const [response] = await once(asking, 'response')
    seen.add(`${response.resume().statusCode} ${response.headers.connection}`)
    await sleep(100)
  }
  expect([...seen]).toEqual(['200 keep-alive', '200 close'])
})

test('a replica reports a renewal that it has refused to a caller without an identity', async () => {
  const proxy = jsonClient(backup, { tls: cluster.tls })
  onTestFinished(() => proxy.close())
  await proxy.call('range', { key })
  await proxy.call('keepAlive', { ID: 1 }, 'cop_revoked')
  expect((await get(backup, '/process')).replica.refusedRenewal).toBeUndefined()
  await proxy.call('keepAlive', { ID: 1 })
  const { refusedRenewal, limits } = (await get(backup, '/process')).replica
  expect(refusedRenewal.from).toMatch(/^127\.0\.0\.1:/)
  expect(limits).toContainEqual({ name: 'lockWaiters', used: 0, limit: 100_000 })
})

test('without memory, new watches fail with the reason, and open watches, writes and renewals go on', async () => {
  const { limitBytes } = watchMemory
  const { ID } = await client.call('grant', { TTL: 600 })
  const first = client.watch({ create_request: { key } })
  await expect.poll(() => first.responses, PATIENCE).toHaveLength(1)
  watchMemory.usedBytes += limitBytes
  const reason = expect.stringContaining('no memory for more watches')
  first.stream.write({ create_request: { key } })
  await expect.poll(() => first.responses[1], PATIENCE).toMatchObject({ canceled: true, cancel_reason: reason })
  const second = client.watch({ create_request: { key } })
  await expect.poll(() => second.responses, PATIENCE).toMatchObject([{ error: { code: 8, message: reason } }])
  expect(await client.call('keepAlive', { ID })).toMatchObject({ TTL: '600' })
  await client.call('put', { key })
  await expect.poll(() => first.responses[2], PATIENCE).toHaveProperty('events')
  first.close()
  watchMemory.usedBytes -= limitBytes
  await expect.poll(() => watchMemory.usedBytes, PATIENCE).toBe(0)
})

test('without memory for watches, a candidate still waits for its turn, and an observer sees each leader', async () => {
  const name = b64('election')
  const seen: string[] = []
  const observer = client.open('observe')
  observer.on('data', ({ kv }) => seen.push(atob(kv.value))).on('error', ({ message }) => seen.push(message))
  observer.end({ name })
  const { leader } = await client.call('campaign', { name, value: b64('first') })
  await expect.poll(() => seen, PATIENCE).toEqual(['first'])
  watchMemory.usedBytes += watchMemory.limitBytes
  onTestFinished(() => {
    watchMemory.usedBytes -= watchMemory.limitBytes
    observer.cancel()
  })
  const second = client.call('campaign', { name, value: b64('second') })
  const candidates = () => client.call('range', { key: b64('election/'), range_end: b64('election0') })
  await expect.poll(candidates, PATIENCE).toMatchObject({ count: '2' })
  await client.call('resign', { leader })
  expect(await second).toMatchObject(OK)
  await expect.poll(() => seen, PATIENCE).toEqual(['first', 'second'])
})

test.each([
  ['/etcdserverpb.Watch/Watch', 'grpc', encodeFrame(WatchRequest, { createRequest: { key: Buffer.from('quiet') } })],
  ['/v3/watch', 'json', Buffer.from(JSON.stringify({ create_request: { key: b64('quiet') } }))],
])('one connection can have more than 4,096 streams of %s', { timeout: 120_000 }, async (path, type, body) => {
  const session = dial()
  const head = { ':method': 'POST', ':path': path, 'content-type': `application/${type}` }
  const watch = () => once(session.request({ ...head, authorization: cluster.adminToken }).end(body), 'data')
  for (let i = 0; i < 42; i++) await Promise.all(Array.from({ length: 100 }, watch))
  expect((await get(backup, '/stats')).replica.watchers).toBe(4_200)
  session.destroy()
  await expect.poll(() => watchMemory.usedBytes, PATIENCE).toBe(0)
})
