// A closed cluster as its users meet it, over real TLS: what tokens allow, how the command makes and
// ends them, and that each refusal says why.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CoppiceError, type TokenInfo } from '@coppice/protocol'
import { Credentials, askHttp, openHttp, secureConnect, type Connect } from '@coppice/runtime'
import { createLogger, secureTransport } from '@coppice/runtime/server'
import { connect, type Db, type DbOptions } from '@coppice/vkv'
import { withEtcdApi } from '@coppice/etcd-api'
import { startConfigServer } from '@coppice/server/configsvc'
import { startReplica } from '@coppice/server/replica'
import { vkvParts } from '@coppice/vkv/server'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { TestCa } from '../../runtime/support/tls-kit.ts'
import { type Ran, runCommand } from '../../kit/command.mjs'
import { freeAddress } from '../../kit/index.mjs'

const dir = mkdtempSync(join(tmpdir(), 'coppice-closed-'))
const servers: { stop(): Promise<void> }[] = []
const open: Db[] = []
let ca: TestCa
let url: string
let replica: string

beforeAll(async () => {
  ca = await TestCa.create()
  replica = await freeAddress()
  const peers = [{ id: 'c1', address: await freeAddress() }]
  const common = async (role: 'config' | 'replica', id: string) => {
    const dataDir = join(dir, id)
    const credentials = Credentials.write(dataDir, { ...(await ca.issue(`one/${role}/${id}`)), authMode: 'closed' })
    return { id, dataDir, transport: secureTransport(credentials), logger: createLogger({ id, role, level: 'silent' }) }
  }
  servers.push(
    await startConfigServer({ ...(await common('config', 'c1')), listen: peers[0]!.address, peers, wanted: 1 }),
    await startReplica({
      ...withEtcdApi(vkvParts({})),
      ...(await common('replica', 'r1')),
      listen: replica,
      group: 'main',
      configServers: peers,
    }),
  )
  url = `coppice://${peers[0]!.address}?ca=${ca.fingerprint}`
})
afterAll(async () => {
  await Promise.all(open.map((db) => db.close()))
  await Promise.all(servers.map((server) => server.stop()))
  rmSync(dir, { recursive: true, force: true })
})

/** On a machine of the cluster: by the certificate of its config server. */
const asOperator = (...args: string[]): Promise<Ran> =>
  runCommand(['--data', join(dir, 'c1'), '--config', url, ...args])

/** A new token's secret. */
async function newToken(...args: string[]): Promise<string> {
  const { code, out, err } = await asOperator('token', 'create', ...args, '--timeout', '60s')
  expect({ code, err }).toMatchObject({ code: 0 })
  return out.trim()
}

async function client(token: string, options: DbOptions = {}): Promise<Db> {
  const db = await connect(url, { token, ...options })
  open.push(db)
  return db
}

const overTls: Connect = (address) => secureConnect(address, { ca: [ca.fingerprint] })
const bearing = (token?: string): Record<string, string> =>
  token === undefined ? {} : { authorization: `Bearer ${token}` }

function askWith(token: string | undefined, address: string, path: string, question?: object) {
  return askHttp(address, path, overTls, { question, headers: bearing(token), withinMs: 30_000 })
}

async function all<T>(values: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = []
  for await (const value of values) found.push(value)
  return found
}

async function refusal(work: Promise<unknown>): Promise<string> {
  const error = await work.then(
    () => undefined,
    (reason: unknown) => reason,
  )
  expect(error).toBeInstanceOf(CoppiceError)
  expect(error).toMatchObject({ code: 'UNAUTHORIZED', retryable: false })
  return (error as CoppiceError).message
}

test('a client with no token or an unknown token is refused', async () => {
  expect(await refusal(connect(url))).toContain('token')
  expect(await refusal(connect(url, { token: 'cop_nobody' }))).toContain('token')
})

test('a connection without TLS or to another CA fails before the token is sent', async () => {
  const stranger = await TestCa.create('stranger')
  expect(await refusal(connect(url.split('?')[0]))).toContain('TLS only')
  expect(await refusal(connect(url, { ca: stranger.fingerprint }))).toContain('a CA that is not trusted here')
})

test('a token with prefixes reaches only the keys, locks and watches under them', async () => {
  const db = await client(await newToken('orders', '--scope', 'read,write,lock', '--prefix', 'orders/'))
  await db.kv.put('orders/1', 'tea')
  expect(await db.kv.get('orders/1')).toBe('tea')
  await db.withLock('orders/lock', async (lock) => lock.kv.put('orders/2', 'milk'))
  expect(await all(db.kv.keys({ prefix: 'orders/' }))).toEqual(['orders/1', 'orders/2'])
  const names = 'this token allows only names that begin with "orders/"'
  expect(await refusal(db.kv.put('bills/1', 'x'))).toBe(`put "bills/1": ${names}`)
  expect(await refusal(db.kv.get('bills/1'))).toBe(`get "bills/1": ${names}`)
  expect(await refusal(all(db.kv.keys()))).toContain(names)
  expect(await refusal(db.lock('bills'))).toContain(names)
  expect(await refusal(all(db.kv.watch('bills/1')))).toContain('does not allow this watch')
  await db.kv.put('orders/3', 'still served')
})

test('the transaction of a read-only token is refused for its third step', async () => {
  const db = await client(await newToken('--scope', 'read'))
  const txn = db.kv.txn().get('a').get('b').put('c', 'x')
  expect(await refusal(txn.commit())).toContain('step 3 of a transaction needs the scope write')
})

test('revoking ends a token that is in use, and rotating keeps the previous secret valid', async () => {
  const first = await newToken('app', '--scope', 'read,write')
  const db = await client(first)
  await db.kv.put('a', '1')
  const second = (await asOperator('token', 'rotate', 'app')).out.trim()
  expect(second).not.toBe(first)
  await (await client(second)).kv.put('a', '2')
  await db.kv.put('a', '3')
  const watched = refusal(all(db.kv.watch('a')))
  expect(await asOperator('token', 'revoke', 'app')).toMatchObject({ code: 0, out: 'token app is revoked\n' })
  expect(await refusal(db.kv.put('a', '4'))).toContain('revoked')
  expect(await refusal(db.kv.get('a'))).toContain('revoked')
  expect(await watched).toMatch(/revoked/)
  expect(await refusal(connect(url, { token: second }))).toContain('revoked')
})

test('the state of a client is refused after its token is revoked, but not after a call beyond its scope', async () => {
  const secret = await newToken('viewer', '--scope', 'read', '--prefix', 'a')
  const [writer, reader, follower] = [await client(secret), await client(secret), await client(secret)]
  const idle = await client(secret)
  const states: string[] = []
  for (const db of [writer, reader, follower]) db.onState((state) => states.push(state))
  await Promise.all([refusal(writer.kv.put('a', '1')), refusal(reader.kv.get('b'))])
  const watch = follower.kv.watch('a')
  await watch.ready
  expect(states).not.toContain('refused')
  await asOperator('token', 'revoke', 'viewer')
  await Promise.all([refusal(writer.kv.put('a', '1')), refusal(reader.kv.get('a')), refusal(all(watch))])
  await expect.poll(() => [writer.state, reader.state, follower.state]).toEqual(['refused', 'refused', 'refused'])
  await expect.poll(() => idle.state).toBe('refused')
})

test('HTTP accepts a token from programs and from browsers', async () => {
  const token = await newToken('page', '--scope', 'read')
  const address = new URL(url.replace('coppice:', 'http:')).host
  const ask = (shown: { token?: string }) => askWith(shown.token, address, '/status')
  expect(await ask({})).toMatchObject({ status: 401 })
  expect(await ask({ token: 'cop_guessed' })).toMatchObject({ status: 401, body: expect.stringContaining('token') })
  expect(JSON.parse((await ask({ token })).body)).toMatchObject({ id: 'c1' })
})

test('the etcd API accepts tokens and enforces their prefixes', async () => {
  const secret = await newToken('patroni', '--scope', 'read,write,lock', '--prefix', 'service/')
  const ask = async (path: string, question: object, token = secret) => {
    const { status, body } = await askWith(token, replica, `/v3${path}`, question)
    return { status, reply: JSON.parse(body) }
  }
  const b64 = (text: string): string => Buffer.from(text).toString('base64')
  const login = await ask('/auth/authenticate', { name: 'any', password: secret }, '')
  expect(login).toMatchObject({ status: 200, reply: { token: secret } })
  expect((await ask('/auth/authenticate', { password: 'guessed' }, '')).reply).toMatchObject({ code: 3 })
  // Before they log in, clients ask where to.
  const itself = { name: 'r1', clientURLs: [`https://${replica}`] }
  expect((await ask('/cluster/member/list', {}, '')).reply.members).toMatchObject([itself])
  expect((await ask('/cluster/member/list', {})).reply.members).toMatchObject([{ clientURLs: [`https://${replica}`] }])
  const { ID } = (await ask('/lease/grant', { TTL: 60 })).reply
  expect(await ask('/kv/put', { key: b64('service/a'), lease: ID })).toMatchObject({ status: 200 })
  const range = { key: b64('service/'), range_end: b64('service0') }
  expect(await ask('/kv/range', range)).toMatchObject({ reply: { count: '1', kvs: [{ version: '1', lease: ID }] } })
  expect(await ask('/lease/revoke', { ID })).toMatchObject({ status: 200 })
  expect((await ask('/kv/range', range)).reply.count).toBeUndefined()
  const denied = { status: 403, reply: { code: 7, error: 'etcdserver: permission denied' } }
  expect(await ask('/kv/put', { key: b64('other') })).toMatchObject(denied)
  expect(await ask('/kv/range', { key: 'AA==', range_end: 'AA==' })).toMatchObject(denied)
  expect(await ask('/kv/range', range, 'guessed')).toMatchObject({ status: 401, reply: { code: 16 } })
  expect(await ask('/kv/range', range, '')).toMatchObject({
    status: 400,
    reply: { error: 'etcdserver: user name is empty' },
  })
})

test('a token with prefixes can read and watch the history of its keys through the etcd API', async () => {
  const b64 = (text: string): string => Buffer.from(text).toString('base64')
  const ask = async (path: string, question: object, token: string) => {
    const { body } = await askWith(token, replica, `/v3${path}`, question)
    return JSON.parse(body)
  }
  const [writer, reader] = [
    await newToken('--scope', 'read,write', '--prefix', 'past/'),
    await newToken('--scope', 'read', '--prefix', 'past/'),
  ]
  const key = b64('past/a')
  const { revision } = (await ask('/kv/put', { key, value: b64('old') }, writer)).header
  await ask('/kv/put', { key, value: b64('new') }, writer)
  expect(await ask('/kv/range', { key, revision }, reader)).toMatchObject({ kvs: [{ value: b64('old') }] })
  const gone = new AbortController()
  const create_request = { key, start_revision: revision }
  const watch = { question: { create_request }, headers: bearing(reader) }
  const reported: string[] = []
  for await (const part of await openHttp(replica, '/v3/watch', overTls, gone.signal, watch)) {
    reported.push(...String(part).trim().split('\n'))
    if (reported.length >= 3) break
  }
  gone.abort()
  const values = reported.flatMap((line) => JSON.parse(line).result?.events ?? [line]).map(({ kv }) => kv?.value)
  expect(values.slice(-2)).toEqual([b64('old'), b64('new')])
})

test('the dashboard shows only the locks that its token may list', async () => {
  const db = await client(await newToken('--scope', 'lock'))
  const lock = await db.lock('a/1')
  const address = new URL(url.replace('coppice:', 'http:')).host
  const locks = async (prefix: string, ...scope: string[]): Promise<unknown> => {
    return askWith(await newToken('--scope', 'read', ...scope), address, `/page/locks?prefix=${prefix}`)
  }
  const shown = { status: 200, body: expect.stringContaining(`"name":"a/1","token":${lock.token},"state":"held"`) }
  expect(await locks('')).toMatchObject(shown)
  expect(await locks('a/')).toMatchObject(shown)
  expect(await locks('a/', '--prefix', 'a/')).toMatchObject(shown)
  expect(await locks('', '--prefix', 'b/')).toMatchObject({ status: 403, body: expect.stringContaining('b/') })
})

test('an expired token is refused as expired', async () => {
  const secret = await newToken('--scope', 'read', '--expires', '1ms')
  expect(await refusal(connect(url, { token: secret }))).toContain('expired')
})

test('the command takes a token from a file or the environment, and exits with 7 when it is denied', async () => {
  const secret = await newToken('reader', '--scope', 'read')
  const file = join(dir, 'token')
  writeFileSync(file, `${secret}\n`)
  const byFile = await runCommand(['--config', url, '--token-file', file, 'kv', 'put', 'a', '1'])
  expect(byFile).toMatchObject({ code: 7, err: expect.stringContaining('put needs the scope write') })
  const stdin = `${await newToken('--scope', 'write')}\nvalue`
  const args = ['--config', url, '--token-file', '-', 'kv', 'put', 'a', '-', '-o', 'json']
  expect(await runCommand(args, { stdin })).toMatchObject({ code: 0 })
  expect((await asOperator('kv', 'get', 'a')).out).toBe('value')
  const env = { COPPICE_URL: url, COPPICE_TOKEN: secret }
  expect(await runCommand(['kv', 'count'], { env })).toMatchObject({ code: 0 })
  expect(await runCommand(['token', 'ls'], { env })).toMatchObject({ code: 7, err: expect.stringContaining('admin') })
  expect(await runCommand(['kv', 'count'], { env: { COPPICE_URL: url } })).toMatchObject({ code: 7 })
})

test('bench reports a token for other keys before it measures', async () => {
  const env = { COPPICE_URL: url, COPPICE_TOKEN: await newToken('--scope', 'read,write', '--prefix', 'orders/') }
  const { code, err } = await runCommand(['bench', 'put', '--keys', '10'], { env })
  expect({ code, err }).toMatchObject({ code: 7, err: expect.stringMatching(/put "bench\/.*begin with "orders\/"/) })
})

test('token ls lists all tokens and no secret', async () => {
  const secret = await newToken('listed', '--scope', 'write', '--prefix', 'a/', '--prefix', 'b/', '--expires', '90d')
  expect(JSON.parse((await asOperator('token', 'rotate', 'listed', '-o', 'json')).out)).toMatchObject({ url })
  const { out } = await asOperator('token', 'ls', '-o', 'json')
  const listed = (JSON.parse(out) as TokenInfo[]).find(({ id }) => id === 'listed')
  expect(listed).toMatchObject({ scopes: ['write'], prefixes: ['a/', 'b/'], revoked: false, secrets: 2 })
  expect(out).not.toContain(secret)
  expect((await asOperator('token', 'ls')).out).toMatch(/listed +write +a\/ b\/ +valid, expires in 90d +2/)
})
