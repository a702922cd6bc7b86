// How the etcd API treats a connection: cancelled calls, large responses, costly requests, a lost quorum, and the
// clients of nghttp2.
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { connect, constants, type ClientHttp2Session, type OutgoingHttpHeaders } from 'node:http2'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { startEmbedded } from '@coppice/embedded'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { encodeFrame, FrameReader } from '../../../packages/etcd-api/src/grpc/frames.ts'
import { StatusResponse } from '../../../packages/etcd-api/src/schema/cluster.ts'
import * as pb from '../../../packages/etcd-api/src/schema/kv.ts'
import { b64, grpcClient, jsonClient } from '../../oracles/etcd/clients.mjs'
import { isInstalled, run } from '../../kit/servers.mjs'
import { onSession } from '../../runtime/support/http-kit.ts'

type Json = any // oxlint-disable-line typescript/no-explicit-any

const MiB = 1024 * 1024
const LARGE = { key: b64('large/'), range_end: b64('large0') }
const SMALL = { key: b64('small/'), range_end: b64('small0') }
const key = Buffer.from('key')
const PUT = encodeFrame(pb.PutRequest, { key })
const LIST = encodeFrame(pb.RangeRequest, { key: Buffer.from('large/'), rangeEnd: Buffer.from('large0') })
const watchOf = (name: string) => encodeFrame(pb.WatchRequest, { createRequest: { key: Buffer.from(name) } })

async function started(replicas: number) {
  const cluster = await startEmbedded({ listen: true, replicas })
  const { members, servers } = (await cluster.connect()).clerk.configuration!
  return { cluster, id: members.at(-1)!, address: servers.find(({ id }) => id === members.at(-1))!.address }
}

let shared: Awaited<ReturnType<typeof started>>
let client: Json
beforeAll(async () => {
  shared = await started(1)
  client = grpcClient(shared.address)
  for (let i = 0; i < 10; i++) await client.call('put', { key: b64(`large/${i}`), value: Buffer.alloc(MiB, i) })
  await client.call('txn', {
    success: Array.from({ length: 200 }, (_, i) => ({ request_put: { key: b64(`small/${i}`) } })),
  })
}, 60_000)
afterAll(() => (client.close(), shared.cluster.close()))

function dial(address = shared.address): ClientHttp2Session {
  const session = connect(`http://${address}`, { maxSessionMemory: 1_000 })
  onTestFinished(() => session.destroy())
  return session
}

/** The response is not read until `outcome` is called, which returns its status and its data. */
function open(session: ClientHttp2Session, method: string, request: Buffer, headers: OutgoingHttpHeaders = {}) {
  const stream = session.request({
    ':method': 'POST',
    ':path': `/etcdserverpb.${method}`,
    'content-type': 'application/grpc',
    ...headers,
  })
  const fields: Record<string, string> = {}
  for (const event of ['response', 'trailers']) stream.on(event, (more) => Object.assign(fields, more))
  if (method.endsWith('Watch') || method.endsWith('KeepAlive')) stream.write(request)
  else stream.end(request)
  const outcome = async () => {
    const chunks: Buffer[] = []
    await once(
      stream.on('data', (chunk: Buffer) => chunks.push(chunk)),
      'end',
    )
    return { status: `${fields['grpc-status']} ${fields['grpc-message'] ?? ''}`.trim(), data: Buffer.concat(chunks) }
  }
  return { stream, outcome }
}

test('1,500 cancelled calls leave the other calls of their connection running', async () => {
  const session = dial()
  const streams = Array.from({ length: 1_501 }, (_, i) => open(session, 'Watch/Watch', watchOf(`w${i}`)).stream)
  await Promise.all(streams.map((stream) => once(stream, 'data')))
  for (const stream of streams.slice(1)) stream.close(constants.NGHTTP2_CANCEL)
  const event = once(streams[0]!, 'data')
  await open(session, 'KV/Put', encodeFrame(pb.PutRequest, { key: Buffer.from('w0') })).outcome()
  expect(pb.WatchResponse.decode((await event)[0].subarray(5)).events).toHaveLength(1)
})

test('requests whose frames are cut between two reads of the socket are all served', async () => {
  const put = (i: number) => client.call('put', { key: b64('cut'), value: Buffer.alloc(9_000 + i) })
  await Promise.all(Array.from({ length: 100 }, (_, i) => put(i)))
  expect((await client.call('range', { key: b64('cut') })).kvs[0].version).toBe('100')
})

const SMALL_LIST = encodeFrame(pb.RangeRequest, { key: Buffer.from('small/'), rangeEnd: Buffer.from('small0') })
/** The form of the transaction with which etcd's clients take a lock. */
const LOCK = encodeFrame(pb.TxnRequest, {
  success: [
    { requestPut: { key } },
    { requestRange: { key, rangeEnd: Buffer.from('kez'), limit: 1, sortOrder: 1, sortTarget: 2 } },
  ],
} as never)

async function expectSmallCallsAnswered(session: ClientHttp2Session): Promise<void> {
  const calls = [open(session, 'KV/Range', SMALL_LIST), open(session, 'KV/Txn', LOCK), open(session, 'KV/Put', PUT)]
  for (const { outcome } of calls) expect((await outcome()).status).toBe('0')
}

test('lists that are not read delay no small list and no lock, and end with the keys of their revision', async () => {
  const session = dial()
  const begun = Array.from({ length: 16 }, () => open(session, 'KV/Range', LIST))
  await Promise.all(begun.map(({ stream }) => once(stream, 'readable')))
  // Sixteen lists have used up the memory. The others wait for it, and a cancelled list gives it back.
  const waiting = Array.from({ length: 20 }, () => open(session, 'KV/Range', LIST))
  await Promise.all(waiting.map(({ stream }) => once(stream, 'response')))
  await expectSmallCallsAnswered(session)
  const addition = { key: Buffer.from('large/99') }
  await client.call('put', addition)
  onTestFinished(() => client.call('deleteRange', addition))
  for (const { stream } of [...waiting.splice(2), ...begun.splice(1)]) stream.close(constants.NGHTTP2_CANCEL)
  const responses = await Promise.all([...begun, ...waiting].map(({ outcome }) => outcome()))
  const counts = responses.map(({ status, data }) => [status, pb.RangeResponse.decode(data.subarray(5)).kvs.length])
  expect(counts).toEqual([10, 11, 11].map((count) => ['0', count]))
})

test('streamed lists that are not read delay no other call, and are complete although their pages become short', async () => {
  const names = Array.from({ length: 150 }, (_, i) => `medium/${100 + i}`)
  await client.call('txn', {
    success: names.map((name) => ({ request_put: { key: b64(name), value: Buffer.alloc(10_000) } })),
  })
  const request = encodeFrame(pb.RangeRequest, { key: Buffer.from('medium/'), rangeEnd: Buffer.from('medium0') })
  const session = dial()
  const streams = Array.from({ length: 80 }, () => open(session, 'KV/RangeStream', request))
  await Promise.all(streams.map(({ stream }) => once(stream, 'readable')))
  await expectSmallCallsAnswered(session)
  expect((await open(session, 'KV/Range', LIST).outcome()).status).toBe('0')
  const chunksOf = async ({ outcome }: (typeof streams)[number]) => {
    const { status, data } = await outcome()
    const chunks = new FrameReader(Infinity).push(data).map((each) => pb.RangeStreamResponse.decode(each as Buffer))
    expect([status, chunks.flatMap(({ rangeResponse }) => rangeResponse!.kvs.map((kv) => String(kv.key)))]).toEqual([
      '0',
      names,
    ])
    return chunks.length
  }
  expect(await chunksOf(streams.at(-1)!)).toBeGreaterThan(20)
  await chunksOf(streams[0]!)
  for (const { stream } of streams) stream.close(constants.NGHTTP2_CANCEL)
  await expect.poll(() => chunksOf(open(session, 'KV/RangeStream', request))).toBe(2)
})

test('large JSON responses wait for the memory of their HTTP/2 connection, up to their deadline', async () => {
  const session = dial()
  const path = '/v3/kv/range'
  const range = (request: object, headers = {}) => onSession(session, { path, headers, body: JSON.stringify(request) })
  const value = { key: b64('large/3') }
  const unread = Array.from({ length: 16 }, () =>
    session.request({ ':method': 'POST', ':path': path }).end(JSON.stringify({ ...LARGE, limit: 5 })),
  )
  await Promise.all(unread.map((stream) => once(stream, 'response')))
  const waiting = [{ ...LARGE, limit: 2 }, value].map((request) => range(request))
  expect((await range({ ...SMALL, limit: 20 })).status).toBe(200)
  expect((await range(value, { 'grpc-timeout': '300m' })).status).toBe(504)
  unread[0]!.close(constants.NGHTTP2_CANCEL)
  expect((await Promise.all(waiting)).map(({ body }) => JSON.parse(body).kvs.length)).toEqual([2, 1])
})

test('more gets of large values than a connection has memory for are all answered', async () => {
  const session = dial()
  const get = encodeFrame(pb.RangeRequest, { key: Buffer.from('large/3') })
  const responses = await Promise.all(Array.from({ length: 80 }, () => open(session, 'KV/Range', get).outcome()))
  for (const { data } of responses)
    expect(Buffer.alloc(MiB, 3).equals(pb.RangeResponse.decode(data.subarray(5)).kvs[0]!.value)).toBe(true)
})

test('gets beyond the 64 that a connection runs at once are answered too', async () => {
  const session = dial()
  const get = encodeFrame(pb.RangeRequest, { key: Buffer.from('small/1') })
  const responses = await Promise.all(Array.from({ length: 200 }, () => open(session, 'KV/Range', get).outcome()))
  expect(responses.map(({ data }) => pb.RangeResponse.decode(data.subarray(5)).count)).toEqual(Array(200).fill(1))
})

test('without memory for unread responses, at most 64 writes hold a previous value, and other calls go on', async () => {
  const session = dial()
  await Promise.all(Array.from({ length: 16 }, () => once(open(session, 'KV/Range', LIST).stream, 'readable')))
  const swapped = Buffer.from('swapped')
  const version = async () => (await client.call('range', { key: swapped })).kvs[0].version
  await client.call('put', { key: swapped, value: Buffer.alloc(300_000) })
  const swap = encodeFrame(pb.PutRequest, { key: swapped, prevKv: true, ignoreValue: true })
  const swaps = Array.from({ length: 100 }, () => open(session, 'KV/Put', swap))
  await Promise.all(swaps.map(({ stream }) => once(stream, 'response')))
  expect((await open(session, 'KV/Put', PUT).outcome()).status).toBe('0')
  expect(await version()).toBe('65')
  const responses = await Promise.all(swaps.map(({ outcome }) => outcome()))
  expect(new Set(responses.map(({ data }) => pb.PutResponse.decode(data.subarray(5)).prevKv!.version)).size).toBe(100)
})

test('large results inside a nested transaction are the same over gRPC and as JSON', async () => {
  const nested = {
    success: [{ request_range: { ...LARGE, limit: 6, sort_order: 2 } }, { request_range: { ...SMALL, limit: 1 } }],
  }
  const txn = { success: [{ request_range: { ...LARGE, limit: 5 } }, { request_txn: nested }] }
  const json = jsonClient(shared.address)
  onTestFinished(json.close)
  const describe = ({ response_range: range, response_txn: inner }: Json): unknown =>
    inner?.responses.map(describe) ?? [
      range.kvs.map(({ value = '' }) => atob(value).charCodeAt(MiB - 1) || 0),
      range.more,
      range.count,
    ]
  for (const each of [client, json])
    expect((await each.call('txn', txn)).responses.map(describe)).toEqual([
      [[0, 1, 2, 3, 4], true, '10'],
      [
        [[9, 8, 7, 6, 5, 4], true, '10'],
        [[0], true, '200'],
      ],
    ])
})

test('a small transaction that would produce or scan too much is refused', async () => {
  const times = (count: number, part: object) => Array(count).fill(part)
  const tooLarge = await client.call('txn', { success: times(2_000, { request_range: LARGE }) })
  expect(tooLarge.error).toEqual({
    code: 8,
    message: expect.stringMatching(/^the response would have more than 256 MiB/),
  })
  const refusal = { code: 8, message: expect.stringContaining('cover 400000 keys') }
  expect((await client.call('txn', { success: times(2_000, { request_range: SMALL }) })).error).toEqual(refusal)
  const write = {
    compare: times(2_000, { ...SMALL, result: 'Greater' }),
    success: [{ request_put: { key: b64('never') } }],
  }
  expect((await client.call('txn', write)).error).toEqual(refusal)
  expect(await client.call('range', { key: b64('never') })).not.toHaveProperty('kvs')
  expect(
    (await client.call('txn', { success: times(2_000, { request_range: { ...SMALL, limit: 1 } }) })).responses,
  ).toHaveLength(2_000)
})

test.each([
  ['['.repeat(1_000_000), 'the body is nested more than 512 levels deep'],
  [`{"a":[${'0,'.repeat(1_000_000)}0]}`, 'the body has more than 300000 elements'],
  [`{"a":"${'\\"'.repeat(1_000_000)}"}`, 'the body has more than 300000 elements'],
])('JSON with too many levels or elements is refused before it is parsed (%#)', async (body, message) => {
  const response = await fetch(`http://${shared.address}/v3/kv/range`, { method: 'POST', body })
  expect([response.status, await response.json()]).toMatchObject([400, { message }])
})

const GZIP = { 'grpc-encoding': 'gzip' }
function gzipped(frame: Buffer): Buffer {
  const packed = Buffer.concat([Buffer.alloc(5, 1), gzipSync(frame.subarray(5))])
  packed.writeUInt32BE(packed.length - 5, 1)
  return packed
}

test('gzip requests are served, in unary calls and in streams', async () => {
  const session = dial()
  const { stream } = open(session, 'Watch/Watch', gzipped(watchOf('packed')), GZIP)
  await once(stream, 'data')
  const event = once(stream, 'data')
  const value = Buffer.alloc(5_000, 'v')
  const put = gzipped(encodeFrame(pb.PutRequest, { key: Buffer.from('packed'), value }))
  expect((await open(session, 'KV/Put', put, GZIP).outcome()).status).toBe('0')
  expect(value.equals(pb.WatchResponse.decode((await event)[0].subarray(5)).events[0]!.kv!.value)).toBe(true)
  expect((await open(session, 'KV/Put', PUT, GZIP).outcome()).status).toBe('0')
})

test('a gzip request is refused if it is damaged, or too large after decompression', async () => {
  const session = dial()
  const statusOf = async (method: string, request: Buffer, headers = GZIP) =>
    (await open(session, method, request, headers).outcome()).status
  expect(await statusOf('KV/Put', gzipped(Buffer.alloc(17 * MiB)))).toMatch(/^8 .*after decompression larger/)
  expect(await statusOf('Auth/Authenticate', gzipped(Buffer.alloc(5_000)))).toMatch(/^8 .*\(4096\)/)
  expect(await statusOf('KV/Put', gzipped(PUT).fill(7, 16))).toMatch(/^13 .*failed to decompress/)
  expect(await statusOf('KV/Put', gzipped(PUT), { 'grpc-encoding': 'snappy' })).toMatch(/^12 .*gzip/)
})

test('decompressed requests share the memory budget of arriving requests', () => {
  const readers = Array.from({ length: 10 }, () => new FrameReader(16 * MiB, 'gzip'))
  onTestFinished(() => readers.forEach((reader) => reader.release()))
  const large = gzipped(Buffer.alloc(15 * MiB))
  const read = (i: number, frame = large) => readers[i]!.open(readers[i]!.push(frame)[0]!).length + 5
  for (let i = 0; i < 8; i++) read(i)
  expect(() => read(8)).toThrow('too many requests')
  expect(read(9, gzipped(PUT))).toBe(PUT.length)
  readers[0]!.release()
  expect(read(8)).toBe(15 * MiB)
})

test('a binary request with too many values is refused', async () => {
  const request = encodeFrame(pb.WatchRequest, { createRequest: { key, filters: Array(200_000).fill(1) } })
  expect((await open(dial(), 'Watch/Watch', request).outcome()).status).toBe(
    '3 create_request: the request has more than 131072 values',
  )
})

test('a watch catches up on large values in several responses, each of which a client can resume after', async () => {
  const { responses, close } = client.watch({ create_request: { ...LARGE, start_revision: 1 } })
  onTestFinished(close)
  await expect.poll(() => responses.length).toBeGreaterThan(10)
  for (const [i, { header, events }] of responses.slice(1, 10).entries())
    expect(events.map(({ kv }: Json) => [atob(kv.key), kv.mod_revision])).toEqual([[`large/${i}`, header.revision]])
})

// Kubernetes tries a new method whatever the version, and falls back only after this status.
test('an unknown method fails as unimplemented', async () => {
  expect((await open(dial(), 'KV/Unknown', encodeFrame(pb.Empty, {})).outcome()).status).toMatch(/^12 /)
})

test('Hash returns the hash of the current keys over both protocols', async () => {
  const before = await client.call('hash', {})
  await client.call('put', { key: b64('hashed') })
  const { hash } = await client.call('hashKv', {})
  expect(hash).not.toBe(before.hash)
  for (const each of [client, jsonClient(shared.address)])
    expect(await each.call('hash', {})).toEqual({ header: expect.anything(), hash })
})

test('h2load and nghttp get their answers', async ({ skip }) => {
  skip(!isInstalled('h2load'), 'h2load is not installed; Debian has it as nghttp2-client')
  const dir = mkdtempSync(join(tmpdir(), 'h2-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const args = (method: string, body: Buffer) => {
    writeFileSync(join(dir, method), body)
    return [
      '-H',
      'content-type: application/grpc',
      '-d',
      join(dir, method),
      `http://${shared.address}/etcdserverpb.KV/${method}`,
    ]
  }
  const put = encodeFrame(pb.PutRequest, { key: Buffer.from('h2load') })
  expect(await run('h2load', ['-n', '2000', '-c', '4', '-m', '50', ...args('Put', put)])).toContain('2000 succeeded')
  expect((await client.call('range', { key: b64('h2load') })).kvs[0].version).toBe('2000')
  const options = ['-vn', '--padding=200', '--window-bits=14', '--header-table-size=0', '--trailer=a: b']
  const log = await run('nghttp', [...options, ...args('Range', LIST)])
  expect(log).toContain('grpc-status: 0')
  expect(log).not.toMatch(/INVALID|error_code=(?!NO_ERROR)/)
})

test('a replica that is cut off says "no leader" to those who ask, answers Status, and recovers', async () => {
  const { cluster, id, address } = await started(3)
  onTestFinished(() => cluster.close())
  const session = dial(address)
  const required = { hasleader: 'true' }
  const put = async () => (await open(session, 'KV/Put', PUT, required).outcome()).status
  await expect.poll(put).toBe('0')
  const watch = open(session, 'Watch/Watch', watchOf('quiet'), required)
  await once(watch.stream, 'data')
  const others = ['c1', 'r1', 'r2', 'r3'].filter((each) => each !== id)
  for (const each of others) await cluster.pause(each)
  const noLeader = '14 etcdserver: no leader'
  expect((await watch.outcome()).status).toBe(noLeader)
  for (const method of ['KV/Put', 'KV/Range', 'Watch/Watch', 'Lease/LeaseKeepAlive', 'Cluster/MemberList'])
    expect((await open(session, method, encodeFrame(pb.Empty, {}), required).outcome()).status).toBe(noLeader)
  const headers = { 'grpc-metadata-hasleader': 'true' }
  const json = await fetch(`http://${address}/v3/kv/range`, { method: 'POST', headers, body: '{}' })
  expect([json.status, await json.json()]).toMatchObject([503, { message: 'etcdserver: no leader' }])
  const { data } = await open(session, 'Maintenance/Status', encodeFrame(pb.Empty, {})).outcome()
  const status = StatusResponse.decode(data.subarray(5))
  expect(status).toMatchObject({ leader: 0n, errors: ['etcdserver: no leader'], storageVersion: '3.7.0' })
  expect(Math.min(status.dbSize, status.dbSizeQuota)).toBeGreaterThan(0)
  const liveness = [
    '/livez',
    '/health?serializable=true',
    '/readyz?exclude=linearizable_read',
    '/readyz/serializable_read',
  ]
  const readiness = ['/health', '/health?serializable=false', '/readyz', '/readyz/linearizable_read']
  const probe = async (path: string) => (await fetch(`http://${address}${path}`)).status
  await expect.poll(() => Promise.all(readiness.map(probe))).toEqual([503, 503, 503, 503])
  expect(await Promise.all(liveness.map(probe))).toEqual([200, 200, 200, 200])
  for (const each of others) await cluster.resume(each)
  await expect.poll(put).toBe('0')
})

test('a replica that stops lets lists finish, be they streamed or JSON, and ends watches', async () => {
  const { cluster, address } = await started(1)
  const json = jsonClient(address)
  onTestFinished(json.close)
  for (let i = 0; i < 5; i++) await json.call('put', { key: b64(`large/${i}`), value: b64('v'.repeat(MiB)) })
  const session = dial(address)
  const lists = [open(session, 'KV/Range', LIST), open(session, 'KV/RangeStream', LIST, { hasleader: 'true' })]
  const asJson = session.request({ ':method': 'POST', ':path': '/v3/kv/range' }).end(JSON.stringify(LARGE))
  const watch = open(session, 'Watch/Watch', watchOf('quiet'))
  await Promise.all([asJson, ...[...lists, watch].map(({ stream }) => stream)].map((each) => once(each, 'readable')))
  const stopped = cluster.close()
  expect((await watch.outcome()).status).toBe('14 etcdserver: server stopped')
  const [text, ...outcomes] = await Promise.all([asJson.toArray(), ...lists.map(({ outcome }) => outcome())])
  expect(outcomes.map(({ status, data }) => [status, data.length > 5 * MiB])).toEqual(Array(2).fill(['0', true]))
  expect(JSON.parse(String(Buffer.concat(text))).kvs).toHaveLength(5)
  await stopped
})
