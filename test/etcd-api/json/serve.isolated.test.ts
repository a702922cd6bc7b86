// The API of etcd, against what etcd itself answers to the same requests (test/oracles/etcd/check-json-api.mjs asks it), and
// where it must be more than that: over several servers, through failovers, beside the store's own clients.
import { connect } from 'node:net'
import { startEmbedded, type EmbeddedCluster, type EmbeddedOptions } from '@coppice/embedded'
import { afterEach, expect, test } from 'vitest'
import { stories, play } from '../../oracles/etcd/json-stories.mjs'

const open: EmbeddedCluster[] = []
afterEach(async () => {
  for (const cluster of open.splice(0)) await cluster.close()
})

async function started(options: EmbeddedOptions = {}) {
  const cluster = await startEmbedded({ listen: true, ...options })
  open.push(cluster)
  const { servers } = (await cluster.connect()).clerk.configuration!
  const urlOf = (id: string): string => `http://${servers.find((server) => server.id === id)!.address}/v3`
  return { cluster, urlOf }
}

async function ask(url: string, of: object) {
  const response = await fetch(url, { method: 'POST', body: JSON.stringify(of) })
  return { status: response.status, reply: JSON.parse(await response.text()) }
}

const b64 = (text: string): string => Buffer.from(text).toString('base64')

test('recorded sequences of requests get the same responses as from etcd', async () => {
  const { urlOf } = await started()
  for (const story of stories) expect(await play(story, urlOf('r2')), story.story).toEqual([])
})

test('the store and the etcd API read and write the same keys', async () => {
  const { cluster, urlOf } = await started()
  const { kv } = await cluster.connect()
  const created = (await ask(`${urlOf('r1')}/kv/put`, { key: b64('a'), value: b64('of the api') })).reply.header
    .revision
  expect(await kv.get('a')).toBe('of the api')
  const { version } = await kv.put('a', 'of the store')
  const { reply } = await ask(`${urlOf('r3')}/kv/range`, { key: b64('a') })
  const revision = String(version)
  expect(reply.kvs).toEqual([
    { key: b64('a'), value: b64('of the store'), create_revision: created, mod_revision: revision, version: '2' },
  ])
  const all = { key: 'AA==', range_end: 'AA==' }
  expect((await ask(`${urlOf('r3')}/kv/range`, all)).reply).toMatchObject({ count: '1', kvs: reply.kvs })
})

test('of many concurrent transactions only one creates a key, and counters lose nothing', async () => {
  const { urlOf } = await started()
  const urls = ['r1', 'r2', 'r3'].map(urlOf)
  const create = (who: string) => ({
    compare: [{ key: b64('leader'), target: 'CREATE', create_revision: 0 }],
    success: [{ request_put: { key: b64('leader'), value: b64(who) } }],
  })
  const taken = await Promise.all(Array.from({ length: 30 }, (_, i) => ask(`${urls[i % 3]}/kv/txn`, create(String(i)))))
  expect(taken.filter(({ reply }) => reply.succeeded === true)).toHaveLength(1)
  // Blind puts: each is a version of its own.
  await Promise.all(Array.from({ length: 30 }, (_, i) => ask(`${urls[i % 3]}/kv/put`, { key: b64('n') })))
  const { reply } = await ask(`${urls[0]}/kv/range`, { key: b64('n') })
  expect(reply.kvs[0].version).toBe('30')
})

test('a lease that is renewed at any server survives a failover, and ends with its keys', async () => {
  const { cluster, urlOf } = await started({ spares: 1 })
  const { primary, members } = await cluster.status()
  const [first, second] = members.filter((id) => id !== primary)
  const { ID } = (await ask(`${urlOf(primary)}/lease/grant`, { TTL: 2 })).reply
  await ask(`${urlOf(primary)}/kv/put`, { key: b64('m/1'), lease: ID })
  await cluster.crash(primary)
  expect((await ask(`${urlOf(first!)}/lease/keepalive`, { ID })).reply.result.TTL).toBe('2')
  const range = { key: b64('m/1') }
  expect((await ask(`${urlOf(second!)}/kv/range`, range)).reply.count).toBe('1')
  await expect.poll(async () => (await ask(`${urlOf(second!)}/kv/range`, range)).reply.count).toBeUndefined()
  expect((await ask(`${urlOf(first!)}/lease/keepalive`, { ID })).reply.result).not.toHaveProperty('TTL')
})

test('a watch reports every version of a key through a failover', async () => {
  const { cluster, urlOf } = await started({ spares: 1 })
  const { primary, members } = await cluster.status()
  const [first, second] = members.filter((id) => id !== primary).map(urlOf)
  const gone = new AbortController()
  const create_request = { key: b64('n'), start_revision: 1, prev_kv: true }
  const body = JSON.stringify({ create_request })
  // Node ends the body of an answer that nobody holds any more.
  const answer = await fetch(`${first}/watch`, { method: 'POST', body, signal: gone.signal })
  const write = async () => {
    for (let i = 0; i < 20; i++) await ask(`${second}/kv/put`, { key: b64('n'), value: b64(String(i)) })
  }
  await Promise.all([write(), write(), write(), cluster.crash(primary)])
  const events: { kv: { version: string }; prev_kv?: { version: string } }[] = []
  let text = ''
  for await (const part of answer.body!.pipeThrough(new TextDecoderStream())) {
    const lines = (text + part).split('\n')
    text = lines.pop()!
    for (const line of lines) events.push(...(JSON.parse(line).result.events ?? []))
    if (events.length >= 60) break
  }
  gone.abort()
  const versions = Array.from({ length: 60 }, (_, i) => String(i + 1))
  expect(events.map(({ kv }) => kv.version)).toEqual(versions)
  expect(events.map(({ prev_kv }) => prev_kv?.version)).toEqual([undefined, ...versions.slice(0, -1)])
})

test('the response of a watch does not close its connection', async () => {
  const { urlOf } = await started()
  const gone = new AbortController()
  const body = JSON.stringify({ create_request: { key: b64('a') } })
  const { headers } = await fetch(`${urlOf('r1')}/watch`, { method: 'POST', body, signal: gone.signal })
  expect(headers.get('connection')).toBe('keep-alive')
  gone.abort()
})

test('each watch counts in the metrics until its caller leaves, although watches of one key share a feed', async () => {
  const { urlOf } = await started()
  const watchers = async () =>
    /^coppice_watchers\{.*\} (\d+)$/m.exec(await (await fetch(new URL('/metrics', urlOf('r1')))).text())![1]
  const body = JSON.stringify({ create_request: { key: b64('a') } })
  const watches = await Promise.all([1, 2, 3].map(() => fetch(`${urlOf('r1')}/watch`, { method: 'POST', body })))
  await expect.poll(watchers).toBe('3')
  for (const watch of watches) await watch.body!.cancel()
  await expect.poll(watchers).toBe('0')
})

test('a lock passes to the second caller when the first unlocks', async () => {
  const { urlOf } = await started()
  const name = b64('job')
  const { key } = (await ask(`${urlOf('r1')}/lock/lock`, { name })).reply
  const second = ask(`${urlOf('r2')}/lock/lock`, { name })
  await expect
    .poll(async () => (await ask(`${urlOf('r1')}/kv/range`, { key: name, range_end: b64('job0') })).reply.count)
    .toBe('2')
  await ask(`${urlOf('r3')}/lock/unlock`, { key })
  expect((await second).reply.key).not.toBe(key)
})

test('an abandoned lock request leaves the queue', async () => {
  const { urlOf } = await started()
  const name = b64('job')
  const places = async () =>
    (await ask(`${urlOf('r1')}/kv/range`, { key: b64('job/'), range_end: b64('job0') })).reply.count
  await ask(`${urlOf('r1')}/lock/lock`, { name })
  const gone = new AbortController()
  const second = fetch(`${urlOf('r2')}/lock/lock`, {
    method: 'POST',
    body: JSON.stringify({ name }),
    signal: gone.signal,
  })
  await expect.poll(places).toBe('2')
  gone.abort()
  await expect(second).rejects.toThrow()
  await expect.poll(places).toBe('1')
})

test('deleteRange deletes more keys than fit into one transaction', async () => {
  const { cluster, urlOf } = await started()
  const { kv } = await cluster.connect()
  const keys = Array.from({ length: 17_000 }, (_, i) => `many/${i}`)
  for (let i = 0; i < keys.length; i += 8_000)
    await kv.putMany(keys.slice(i, i + 8_000).map((key) => ({ key, value: '' })))
  const span = { key: b64('many/'), range_end: b64('many0') }
  expect((await ask(`${urlOf('r1')}/kv/range`, { ...span, limit: 3 })).reply).toMatchObject({
    count: '17000',
    more: true,
  })
  expect((await ask(`${urlOf('r1')}/kv/deleterange`, span)).reply.deleted).toBe('17000')
  expect(await kv.count({ prefix: 'many/' })).toBe(0)
})

test('a lock that one lease has requested twice is not released when one request ends', async () => {
  const { urlOf } = await started()
  const [r1, r2, r3] = ['r1', 'r2', 'r3'].map(urlOf) as [string, string, string]
  const name = b64('job')
  const held = (await ask(`${r1}/lock/lock`, { name })).reply
  const { ID: lease } = (await ask(`${r1}/lease/grant`, { TTL: 60 })).reply
  const range = { key: b64('job/'), range_end: b64('job0'), sort_target: 'CREATE' }
  const last = async () => (await ask(`${r1}/kv/range`, range)).reply.kvs.at(-1)
  const asked = (url: string, signal: AbortSignal) =>
    fetch(`${url}/lock/lock`, { method: 'POST', body: JSON.stringify({ name, lease }), signal })
  const [first, third] = [new AbortController(), new AbortController()]
  const gone = [expect(asked(r2, first.signal)).rejects.toThrow()]
  await expect.poll(async () => (await last()).version).toBe('1')
  await expect.poll(async () => (await last()).lease).toBe(lease)
  const second = ask(`${r3}/lock/lock`, { name, lease })
  await expect.poll(async () => (await last()).version).toBe('2')
  gone.push(expect(asked(r1, third.signal)).rejects.toThrow())
  await expect.poll(async () => (await last()).version).toBe('3')
  first.abort()
  third.abort()
  await Promise.all(gone)
  await ask(`${r1}/lock/unlock`, { key: held.key })
  const { key } = (await second).reply
  expect(await last()).toMatchObject({ key, lease })
})

/** A lock that is held, and a lease that does not hold it. */
async function contendedLock() {
  const { urlOf } = await started()
  const [r1, r2] = [urlOf('r1'), urlOf('r2')]
  const name = b64('job')
  const held = (await ask(`${r1}/lock/lock`, { name })).reply.key
  const { ID: lease } = (await ask(`${r1}/lease/grant`, { TTL: 600 })).reply
  const range = { key: b64('job/'), range_end: b64('job0'), sort_target: 'CREATE' }
  const queue = async () => (await ask(`${r1}/kv/range`, range)).reply.kvs
  const versions = async () => (await queue()).map(({ version }: { version: string }) => version)
  return { r1, r2, name, held, lease, queue, versions }
}

test.each([
  [0, 1],
  [1, 0],
])('overlapping lock requests of one lease leave the queue when request %i ends, and then %i', async (...order) => {
  const { r1, r2, name, lease, versions } = await contendedLock()
  const requests = []
  for (const url of [r1, r2]) {
    const caller = new AbortController()
    const { signal } = caller
    const response = fetch(`${url}/lock/lock`, { method: 'POST', body: JSON.stringify({ name, lease }), signal })
    requests.push({ caller, ended: expect(response).rejects.toThrow() })
    await expect.poll(versions).toEqual(['1', String(requests.length)])
  }
  for (const i of order) {
    requests[i]!.caller.abort()
    await requests[i]!.ended
  }
  await expect.poll(versions, { timeout: 10_000 }).toEqual(['1'])
})

test('a waiter whose key somebody has deleted fails as in etcd', async () => {
  const { r1, name, held, lease, queue, versions } = await contendedLock()
  const waiter = ask(`${r1}/lock/lock`, { name, lease })
  await expect.poll(versions).toEqual(['1', '1'])
  await ask(`${r1}/kv/deleterange`, { key: (await queue())[1].key })
  await ask(`${r1}/lock/unlock`, { key: held })
  expect((await waiter).reply.error).toBe('mutex: session is expired')
})

test('the list of leases omits native sessions', async () => {
  const { cluster, urlOf } = await started()
  const db = await cluster.connect()
  for (const name of ['etcd lease', 'etcd lease 8', 'etcd lease of mine']) await db.session({ ttl: '2500ms', name })
  const { ID } = (await ask(`${urlOf('r1')}/lease/grant`, { ID: '7', TTL: 60 })).reply
  expect((await ask(`${urlOf('r1')}/lease/leases`, {})).reply.leases).toEqual([{ ID }])
})

test('malformed requests are refused with the reason', async () => {
  const { urlOf } = await started()
  const url = `${urlOf('r1')}/kv/range`
  const wrong = async (body: string) => (await fetch(url, { method: 'POST', body })).json()
  expect(await wrong('{"key":5}')).toMatchObject({ code: 3, error: expect.stringContaining('key: ') })
  expect(await wrong('{"key":"Y"}')).toMatchObject({ error: 'key: must be base64' })
  expect(await wrong('{bad')).toMatchObject({ error: expect.stringContaining('the body is not valid JSON') })
  expect(await wrong('{"key":"YQ==","limit":1.5}')).toMatchObject({ error: expect.stringContaining('limit: ') })
  expect((await fetch(url)).status).toBe(405)
  expect((await fetch(`${urlOf('r1')}/kv/nosuch`, { method: 'POST' })).status).toBe(426)
  const { reply } = await ask(`${urlOf('r1')}/cluster/member/add`, {})
  expect(reply).toMatchObject({ code: 12, error: expect.stringContaining('coppice replica add') })
  const success = Array.from({ length: 2_049 }, (_, i) => ({ request_put: { key: b64(String(i)) } }))
  const many = await ask(`${urlOf('r1')}/kv/txn`, { success })
  expect(many.reply).toMatchObject({ code: 3, error: 'etcdserver: too many operations in txn request' })
  expect((await ask(`${urlOf('r1')}/kv/txn`, { success: success.slice(1) })).reply).toMatchObject({ succeeded: true })
  const reserved = await ask(`${urlOf('r1')}/kv/put`, { key: b64('\0etcd/key/a') })
  expect(reserved).toMatchObject({ status: 400, reply: { code: 3 } })
})

test('each response of a JSON watch is one HTTP chunk, whatever its size', async () => {
  const { urlOf } = await started()
  const sizes = [1, 1, 1, 1_400_000, 1, 1]
  for (const size of sizes) await ask(`${urlOf('r1')}/kv/put`, { key: b64('w'), value: b64('v'.repeat(size)) })
  const body = JSON.stringify({ create_request: { key: b64('w'), start_revision: 1, prev_kv: true } }).repeat(2)
  const socket = connect(Number(new URL(urlOf('r2')).port), '127.0.0.1')
  socket.write(`POST /v3/watch HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-length: ${body.length}\r\n\r\n${body}`)
  let text = ''
  for await (const bytes of socket) if ((text += bytes).endsWith('\r\n') && text.split(']}}\n').length > 12) break
  const chunks = [...text.slice(text.indexOf('\r\n\r\n') + 4).matchAll(/([\da-f]+)\r\n([^\r]*)\r\n/gy)]
  expect(chunks.map(([, size, chunk]) => parseInt(size!, 16) - chunk!.length)).toEqual(Array(14).fill(0))
  expect(chunks.flatMap(([, , chunk]) => JSON.parse(chunk!).result.events ?? [])).toHaveLength(12)
})

test('a lease survives an outage that is longer than its TTL, and a native ttl does not', async () => {
  const { cluster, urlOf } = await started()
  const { kv, clerk } = await cluster.connect()
  const [primary, ...backups] = clerk.configuration!.members
  await ask(`${urlOf(primary!)}/lease/grant`, { ID: 1, TTL: 3 })
  await kv.put('native', '', { ttl: 3_000 })
  for (const id of backups) await cluster.pause(id)
  await expect(kv.put('other', '', { timeout: 3_500 })).rejects.toThrow()
  for (const id of backups) await cluster.resume(id)
  expect((await ask(`${urlOf(primary!)}/lease/keepalive`, { ID: 1 })).reply.result.TTL).toBe('3')
  expect(await kv.get('native')).toBeUndefined()
})
