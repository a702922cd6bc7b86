// Tokens, the audit log and CA rotation, on a secured cluster of one host with two groups.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { createConnection, createServer, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { connect, type Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { STREAM_CACHES, topicOfHolder } from '../../../packages/vkv/src/core/wire/changes.ts'
import { type Ran, runCommand } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { freeAddress, until } from '../../kit/index.mjs'
import { httpsGet } from '../support/prometheus.ts'
import { runShell, shellEnv } from '../support/shell.ts'
import { findTool } from '../support/tools.ts'

const SCRIPT = process.platform === 'linux' ? findTool('script') : undefined
const host = new Host()
let printed: { url: string; token: string; appToken: string }
let [listen, replica, ca] = ['', '', '']

beforeAll(async () => {
  listen = await freeAddress()
  replica = listen.replace(/\d+$/, (port) => String(Number(port) + 10))
  printed = JSON.parse(await host.start(['init', '--listen', listen, '-o', 'json']))
  await operator('group', 'create', 'orders')
  ca = await operator('certs', 'ca')
}, 180_000)
afterAll(() => host.remove())

async function operator(...args: string[]): Promise<string> {
  const { code, out, err } = await host.coppice([...args, '--timeout', '60s'])
  expect([args, code, code === 0 ? '' : err]).toEqual([args, 0, ''])
  return out.trim()
}

const withToken = (token: string, ...args: string[]): Promise<Ran> =>
  runCommand([...args, '--timeout', '60s'], { env: { COPPICE_URL: printed.url, COPPICE_TOKEN: token } })

const auditLog = async () =>
  (await operator('audit', '-o', 'json', '-n', '1000')).split('\n').map((line) => JSON.parse(line))
const lastUses = async () =>
  Object.fromEntries(
    JSON.parse(await operator('token', 'ls', '-o', 'json')).map((each: { id: string; lastUsed: string | null }) => [
      each.id,
      each.lastUsed,
    ]),
  )

test('a command for an unknown group fails without waiting for its timeout', async () => {
  const expected = { code: 3, err: 'error: there is no group ordres; the groups are main, orders\n' }
  expect(await withToken(printed.token, '--group', 'ordres', 'kv', 'get', 'a')).toMatchObject(expected)
  expect(await host.coppice(['--group', 'ordres', 'status', '--timeout', '60s'])).toMatchObject(expected)
})

test('the token from init backs up every group, and no lesser backup replaces the file', async () => {
  const [file, notes, part] = ['all.backup', 'notes', 'part.backup'].map((name) => join(host.dataDir, name)) as [
    string,
    string,
    string,
  ]
  await operator('--group', 'orders', 'kv', 'put', 'saved', 'paid')
  const env = { COPPICE_URL: printed.url, COPPICE_TOKEN: printed.token, COPPICE_GROUP: 'orders' }
  expect(await runCommand(['backup', file, '--timeout', '60s'], { env })).toMatchObject({ code: 0 })
  expect(await withToken(printed.token, '--group', 'main', 'backup', file)).toMatchObject({ code: 4 })
  expect(await operator('backup', 'verify', file)).toMatch(/^whole: .*group main.*group orders/s)
  expect(await operator('--group', 'orders', 'kv', 'export', '-', '--from-backup', file)).toBe(
    '{"coppiceExport":"begin"}\n{"key":"saved","value":"paid"}\n{"coppiceExport":"end","keys":1}',
  )
  await operator('--group', 'orders', 'kv', 'del', 'saved')
  await operator('--group', 'main', 'backup', part)
  expect(await operator('backup', 'verify', part)).toMatch(/^partial: /)
  writeFileSync(notes, 'mine')
  expect(await host.coppice(['backup', notes])).toMatchObject({ code: 4, err: expect.stringContaining('not a backup') })
  expect(readFileSync(notes, 'utf8')).toBe('mine')

  const [key, secret] = [`${notes}.key`, `${notes}.backup`]
  const encrypted = ['backup', secret, '--encrypt-to', await operator('backup', 'keygen', key)]
  await operator(...encrypted)
  expect(await host.coppice(encrypted)).toMatchObject({ code: 4, err: expect.stringContaining('--identity') })
  await operator(...encrypted, '--identity', key)
})

test('another admin of main backs up no other group, unless it is an admin there too', async () => {
  const file = join(host.dataDir, 'team.backup')
  const team = await operator('token', 'create', 'team', '--scope', 'admin')
  expect(await withToken(team, 'backup', file)).toMatchObject({ code: 7, err: expect.stringContaining('group orders') })
  expect(existsSync(file)).toBe(false)
  const everywhere = await operator('token', 'create', 'backups', '--scope', 'admin', '--all-groups')
  expect(await withToken(everywhere, 'backup', file)).toMatchObject({ code: 0 })
})

test('a revocation fails if the token stays valid in another group', async () => {
  await operator('token', 'create', 'both', '--scope', 'read', '--all-groups')
  await operator('token', 'create', 'single', '--scope', 'read')
  expect(await withToken(printed.token, 'token', 'revoke', 'single')).toMatchObject({ code: 0, err: '' })
  expect(await withToken(printed.token, 'token', 'revoke', 'both')).toMatchObject({
    code: 6,
    err: expect.stringContaining('group orders'),
  })
  await operator('--group', 'orders', 'token', 'revoke', 'both')
})

test('init prints an application token without admin rights', async () => {
  expect((await lastUses())['application']).toBeNull()
  expect((await withToken(printed.appToken, 'kv', 'put', 'a', '1')).code).toBe(0)
  expect((await withToken(printed.appToken, 'token', 'create', 'mine', '--scope', 'admin')).code).toBe(7)
  expect((await withToken(printed.appToken, 'affinity', 'auto')).code).toBe(7)
  expect((await withToken(printed.token, 'affinity', 'auto')).code).toBe(0)
  expect(Date.parse((await lastUses())['application'])).toBeLessThanOrEqual(Date.now())
})

test('doctor warns that a single host has the only copy, and fails only with --strict', async () => {
  const { code, out } = await host.coppice(['doctor', '-o', 'json'])
  const findings: { isAdvice: boolean }[] = JSON.parse(out).findings
  expect(findings).toContainEqual(
    expect.objectContaining({ cause: 'r1 holds the only copy of the data', isAdvice: true }),
  )
  // A busy test host may add failures, such as stalls.
  expect(code).toBe(findings.every(({ isAdvice }) => isAdvice) ? 0 : 4)
  expect((await host.coppice(['doctor', '--strict'])).code).toBe(4)
})

test('a metrics token reads the metrics of all groups, and no data', async () => {
  const token = await operator('token', 'create', 'prometheus', '--scope', 'metrics')
  expect(await operator('token', 'ls')).toMatch(/^prometheus +metrics +all /m)
  expect((await httpsGet(replica, '/metrics', ca, token)).body).toContain('group="orders"')
  expect((await httpsGet(replica, '/metrics?group=main', ca, token)).body).not.toContain('group="orders"')
  for (const path of ['/backup', '/audit', '/tokens'])
    expect([path, (await httpsGet(replica, path, ca, token)).status]).toEqual([path, 403])
  const db = await connect(printed.url, { token })
  for (const call of [
    () => db.kv.get('a'),
    () => db.kv.put('a', '2'),
    () => db.kv.count({ prefix: '' }),
    () => db.lock('a'),
  ])
    await expect(call()).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  await db.close()
})

test('a team reaches its quota alone, and the operator sees who uses what', async () => {
  const tokenOf = (name: string, scope: string, ...flags: string[]) =>
    operator('token', 'create', name, '--scope', scope, ...flags)
  const [logs, shop, admin] = await Promise.all(
    [
      await tokenOf('logs', 'read,write,lock', '--prefix', 'logs/'),
      await tokenOf('web', 'read,write,lock', '--prefix', 'web/'),
      await tokenOf('quotas', 'admin'),
    ].map((token) => connect(printed.url, { token, timeout: '60s' })),
  ).then((all) => all as [Db, Db, Db])
  const everything = await connect(printed.url, { token: printed.appToken, timeout: '60s' })
  onTestFinished(async () => void (await Promise.all([logs, shop, admin, everything].map((db) => db.close()))))
  await admin.quotas.set('logs/', '1KiB')
  for (const db of [logs, everything])
    await expect(db.quotas.delete('logs/')).rejects.toMatchObject({ code: 'UNAUTHORIZED' })

  const once = { idempotencyKey: 'event-1' }
  await logs.kv.put('logs/1', 'x'.repeat(1_000), once)
  await shop.kv.put('web/1', 'x', once)
  await expect(logs.kv.put('logs/2', '')).rejects.toMatchObject({
    code: 'NO_SPACE',
    outcome: 'not-applied',
    message: expect.stringContaining('the prefix "logs/" uses 1106 bytes, and its quota is 1024'),
  })
  await logs.session()
  await logs.withLock('logs/job', () => undefined)
  const event = logs.kv.watch('logs/', { from: 1 })
  await event.next()
  expect(await shop.quotas.list()).toEqual([])

  const listed: { id: string; usage: object }[] = JSON.parse(await operator('token', 'ls', '-o', 'json'))
  expect(listed.find(({ id }) => id === 'logs')!.usage).toEqual({
    requests: expect.toSatisfy((count) => count >= 6),
    bytes: expect.toSatisfy((count) => count > 1_000),
    sessions: 1,
    watches: expect.toSatisfy((count) => count >= 1),
    idempotencyKeys: 1,
  })
  expect(await operator('quota', 'ls')).toMatch(/^logs\/ +1\.1 KiB +1(\.0)? KiB +108 %$/m)
  expect((await host.coppice(['doctor'])).out).toContain('the prefix "logs/" in group main uses 108 % of its quota')
  const { body } = await httpsGet(replica, '/metrics', ca, printed.token)
  expect(body).toMatch(/^coppice_quota_used_ratio\{.*prefix="logs\/".*\} 1\.08/m)

  await shop.queue('web/mails').enqueue({})
  const outsider = await tokenOf('outsider', 'read', '--prefix', 'other/')
  for (const path of ['/metrics', '/stats', '/process', '/summary?checkup'])
    expect((await httpsGet(replica, path, ca, outsider)).body, path).not.toMatch(/logs\/|web\/mails/)
  const hidden = (await httpsGet(replica, '/metrics', ca, outsider)).body
  expect(hidden).toMatch(/^coppice_quota_used_ratio\{.*prefix="…".*\} 1\.08/m)
  expect(hidden).toMatch(/^coppice_queue_jobs\{.*"…".*\} 1$/m)
  expect((await httpsGet(replica, '/metrics', ca, printed.token)).body).toContain('"web/mails"')

  await logs.kv.delete('logs/1')
  await logs.kv.put('logs/2', '')
  expect([await admin.quotas.delete('logs/'), await admin.quotas.delete('logs/')]).toEqual([true, false])
  await Promise.all([logs.kv.delete('logs/2'), shop.kv.delete('web/1')])
})

test("a token receives no change of another team's cache that names a key outside its prefixes", async () => {
  const teamOf = async (name: string) => {
    const token = await operator('token', 'create', name, '--scope', 'read,write', '--prefix', `${name}/`)
    const db = await connect(printed.url, { token, timeout: '60s' })
    onTestFinished(() => db.close())
    return db
  }
  const [carts, spy] = [await teamOf('carts'), await teamOf('spy')]
  const operators = await connect(printed.url, { token: printed.appToken, timeout: '60s' })
  onTestFinished(() => operators.close())
  // The cache has a key of each team, so the second event shows that the first was left out.
  const keys = ['carts/secret', 'spy/own']
  const { version } = await operators.kv.put('carts/first', '')
  const cache = operators.cached({ lease: '30s' })
  for (const key of keys) await cache.get(key)
  const { version: last } = await operators.kv.put('carts/last', '')
  const seenBy = (db: Db): string[] => {
    const seen: string[] = []
    for (let id = version + 1; id < last; id++)
      db.clerk.watch(
        { stream: STREAM_CACHES, topic: topicOfHolder(id), exact: true, from: id + 1 },
        { changes: (batch) => void seen.push(...batch.map(({ payload }) => `${Buffer.from(payload)}`)), end() {} },
      )
    return seen
  }
  const seen = [seenBy(carts), seenBy(spy)]
  for (const key of keys) await operators.kv.put(key, 'changed')
  await expect.poll(() => seen).toEqual([['carts/secret'], ['spy/own']])
  for (const key of [...keys, 'carts/first', 'carts/last']) await operators.kv.delete(key)
})

test('neither the SDK nor the command sends a token without TLS', async () => {
  const sent: Buffer[][] = []
  const forwarder = createServer((client) => {
    const [server, chunks] = [createConnection(Number(listen.split(':')[1]), '127.0.0.1'), [] as Buffer[]]
    sent.push(chunks)
    client.on('data', (chunk: Buffer) => chunks.push(chunk))
    pipeline(client, server, client, () => undefined)
  })
  await once(forwarder.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void forwarder.close())
  const address = `127.0.0.1:${(forwarder.address() as AddressInfo).port}`
  const { token } = printed
  await expect(connect(`coppice://${address}`, { token, timeout: '60s' })).rejects.toThrow(/TLS/)
  for (const args of [['status'], ['backup', join(host.dataDir, 'never.backup'), '--from', address]]) {
    const env = { COPPICE_CONFIG: address, COPPICE_TOKEN: token }
    expect(await runCommand([...args, '--timeout', '60s'], { env })).toMatchObject({
      err: expect.stringContaining('TLS'),
    })
  }
  for (const chunks of sent) expect(Buffer.concat(chunks).includes(token)).toBe(false)
})

test('a token for several groups is rotated and revoked in all, and another token of that name is kept', async () => {
  const codes = (token: string) =>
    Promise.all(
      ['main', 'orders'].map(async (group) => (await withToken(token, '--group', group, 'kv', 'put', 'b', '1')).code),
    )
  const secret = await operator('token', 'create', 'shop', '--scope', 'read,write', '--groups', 'main,orders')
  expect(await codes(secret)).toEqual([0, 0])
  const rotated = await operator('token', 'rotate', 'shop')
  expect(await codes(rotated)).toEqual([0, 0])
  expect(await operator('--group', 'orders', 'token', 'revoke', 'shop')).toBe(
    'token shop is revoked in groups orders, main',
  )
  expect(await codes(rotated)).toEqual([7, 7])

  const namesake = await operator('--group', 'orders', 'token', 'create', 'twin', '--scope', 'write')
  const refused = await host.coppice(['token', 'create', 'twin', '--scope', 'write', '--all-groups'])
  expect(refused).toMatchObject({ out: '', err: expect.stringContaining('No token was created') })
  expect(await operator('token', 'revoke', 'twin')).toBe('token twin is revoked')
  expect(await codes(namesake)).toEqual([7, 0])
})

test('the audit log names callers and actions, limits entries for denials, and survives a restart', async () => {
  for (let i = 0; i < 20; i++) await httpsGet(replica, '/metrics', ca, 'cop_mistyped')
  const used = (await lastUses())['application']
  await host.stop()
  await host.start(['run'])
  const entries = await until('the audit log', auditLog)
  const summary = entries.map(({ actor, action, outcome, group, details }) =>
    [actor.name, action, outcome, group, details?.token].join(' ').trim(),
  )
  expect(summary).toEqual(
    expect.arrayContaining([
      'c1 group.host ok main',
      'c1 token.create ok main prometheus',
      'c1 token.rotate ok orders shop',
      'c1 token.revoke ok main shop',
      'c1 token.create failed orders twin',
      'application token.create denied main mine',
      'application affinity.set denied main',
      'admin affinity.set ok main',
      'prometheus backup.download denied main',
      'prometheus request denied main',
    ]),
  )
  // The twenty refusals may span two windows of the rate limit.
  expect([1, 2]).toContain(entries.filter(({ details }) => details?.path === '/metrics').length)
  expect(readFileSync(join(host.dataDir, 'r1', 'audit.log'), 'utf8') + host.err).not.toMatch(/cop_\w|join-\w{20}/)
  expect((await withToken(printed.appToken, 'audit')).code).toBe(7)
  expect(await operator('events', '-n', '1000')).not.toContain('audit')
  expect(Date.parse((await lastUses())['application'])).toBeGreaterThanOrEqual(Date.parse(used))
})

test('unlock with a fencing token releases only that holder', async () => {
  const db = await connect(printed.url, { token: printed.appToken })
  const lock = await db.lock('nightly')
  expect((await withToken(printed.token, 'unlock', 'nightly', '--token', String(lock.token + 1))).code).toBe(3)
  expect((await withToken(printed.token, 'unlock', 'nightly', '--token', String(lock.token))).code).toBe(0)
  await db.close()
})

/** Runs a command on a pseudo-terminal and answers its question. */
function onTerminal(line: string, answer: string): Promise<string> {
  const child = spawn(SCRIPT!, ['-qec', line, '/dev/null'], { env: shellEnv() })
  let text = ''
  child.stdout.on('data', (part) => {
    text += part
    if (String(part).includes('[y/N]')) child.stdin.write(`${answer}\n`)
  })
  return new Promise((resolve) => child.once('close', () => resolve(text)))
}

test.skipIf(SCRIPT === undefined)('a mass deletion asks for confirmation on a terminal', async () => {
  const line = `coppice kv del --prefix '' --data ${host.dataDir}`
  expect(await onTerminal(line, 'n')).toMatch(/Delete all 2 keys in group main\?[^]*nothing was deleted/)
  expect(await onTerminal(line, 'y')).toContain('deleted 2 keys')
})

test('a mass deletion in a script does not ask, and prints an undo command for its group', async () => {
  await operator('--group', 'orders', 'kv', 'put', "it's/1", 'kept')
  const { code, err } = await host.coppice(['--group', 'orders', 'kv', 'del', '--prefix', "it's/"])
  expect(code).toBe(0)
  expect((await runShell(`${/coppice kv undo .*/.exec(err)![0]} --yes`)).code).toBe(0)
  expect(await operator('--group', 'orders', 'kv', 'get', "it's/1")).toBe('kept')
})

test('--drop-old is refused while a client trusts only the old CA', async () => {
  const old = await connect(printed.url, { token: printed.appToken })
  await old.kv.put('c', '1')
  const url = await operator('certs', 'rotate-ca')
  const updated = await connect(url, { token: printed.token })
  await updated.kv.put('c', '2')
  const listed = await operator('certs')
  expect(listed).toMatch(/ application +main +r1 +only the old CA +connected/)
  expect(listed).not.toMatch(/ admin .* connected/)
  expect(await host.coppice(['certs', 'rotate-ca', '--drop-old'])).toMatchObject({
    code: 4,
    err: expect.stringContaining('application'),
  })
  await old.close()
  await until(
    'the old CA to be dropped',
    async () => (await host.coppice(['certs', 'rotate-ca', '--drop-old'])).code === 0,
  )
  await updated.close()
  expect((await auditLog()).filter(({ action }) => action === 'ca.rotate')).not.toEqual([])
})

test('--drop-old with --force ignores such clients', async () => {
  const { url } = JSON.parse(await operator('invite', '--machines', '1', '-o', 'json'))
  const old = await connect(url, { token: printed.appToken })
  await old.kv.put('c', '3')
  await operator('certs', 'rotate-ca')
  await operator('certs', 'rotate-ca', '--drop-old', '--force')
  await old.close()
})

test('a config server serves no page to any token while no member can verify tokens', async () => {
  const currentCa = await operator('certs', 'ca')
  await host.stop()
  const server = Host.server(host.dataDir, 'c1', listen, ['--peers', `c1=${listen}`])
  onTestFinished(async () => void (await server.kill()))
  await server.start()
  const requests = ['/metrics', '/events', '/stats', '/summary', '/history'].flatMap((path) =>
    ['cop_mistyped', printed.token].map(async (token) => [
      path,
      (await httpsGet(listen, path, currentCa, token)).status,
    ]),
  )
  for (const [path, status] of await Promise.all(requests)) expect([path, status]).toEqual([path, 503])
})
