// The data that a release wrote opens whole (test/released/*/write-data.mjs). first-data.process.test.ts opens that of 0.1.0.
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { request, type RequestOptions } from 'node:https'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { text as textOf } from 'node:stream/consumers'
import { connect as connectTls } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { counter, latest, listOf, openWorkspace, record, set, sharedText, text } from '@coppice/mergeable'
import { connect, type Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import * as z from 'zod'
import type { SnapshotHeader } from '../../../packages/replica/src/core/stored.ts'
import { decodeMark } from '../../../packages/replica/src/core/journal/mark.ts'
import { mayHold, restoreSummaries } from '../../../packages/replica/src/core/journal/summary.ts'
import { verifyChecksum, withChecksum } from '../../../packages/replica/src/shell/store/lmdb/checksummed-bytes.ts'
import { openReplicaStore } from '../../../packages/replica/src/shell/store/open-store.ts'
import { Placement } from '../../../packages/server/src/start/placement.ts'
import { runCommand } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { freeAddress, until } from '../../kit/index.mjs'
import { shop } from '../../released/0.2.0/shop-2.mjs'
import { shop as thirdShop } from '../../released/0.4.0/shop-3.mjs'
import { unpackReleased } from '../../released/archive.mjs'
import { PREVIOUS } from './released-packages.ts'
import { layoutOf, succeeds } from './sized-cluster.ts'

const inRepository = (path: string) => fileURLToPath(new URL(`../../../${path}`, import.meta.url))
const COMMON = ['/', '/livez', '/readyz', '/status', '/stats', '/metrics', '/process', '/events', '/history']
const ROUTES = { config: COMMON, replica: [...COMMON, '/locks', '/sessions', '/groups', '/backup', '/version'] }
const ETCD_ROUTES = `kv/range kv/put kv/deleterange kv/txn kv/compaction watch lease/grant lease/keepalive lease/revoke
  lease/timetolive lease/leases kv/lease/revoke kv/lease/timetolive kv/lease/leases lock/lock lock/unlock
  election/campaign election/proclaim election/leader election/observe election/resign cluster/member/list
  maintenance/status auth/authenticate`.split(/\s+/)
const readJson = (...path: string[]) => JSON.parse(readFileSync(join(...path), 'utf8'))
const base64 = (string: string) => Buffer.from(string).toString('base64')

/**
 * A restarted replica counts its outage from the clock readings in its file `time`. The stored session, lock and lease
 * would have expired long ago, so this makes the outage at most an hour long, whatever the date.
 */
function shortenOutage(replicaDir: string): void {
  const file = join(replicaDir, 'time')
  const stored = Buffer.from(verifyChecksum(readFileSync(file))!).toString()
  const note = JSON.parse(stored)
  Object.assign(note.clocks, { boot: 'an earlier boot', wallMs: Math.max(note.clocks.wallMs, Date.now() - 3_600_000) })
  writeFileSync(file, withChecksum(Buffer.from(JSON.stringify(note).padEnd(stored.length))))
}

/** Runs the servers whose directories are in `dir` until the test ends. Returns the address of the config server, c1. */
async function startServers(dir: string, ids: readonly string[], standby?: string): Promise<string> {
  const config = await freeAddress()
  for (const id of ids) {
    const flags = [id === 'c1' ? '--peers' : '--config', `c1=${config}`, ...(id === standby ? ['--standby'] : [])]
    const server = Host.server(dir, id, id === 'c1' ? config : await freeAddress(), flags)
    onTestFinished(() => server.kill())
    await server.start()
  }
  return config
}

interface StoredJob {
  readonly id: string
  readonly state: string
  readonly data: unknown
  readonly attempt: number
  readonly error?: string
}

/** The fields of a job that do not change with the time. */
const lastingPartOf = ({ id, state, data, attempt, error }: StoredJob) => ({
  id,
  state,
  data,
  attempt,
  ...(error && { error }),
})

/** A job that was running loses its attempt when its worker's session ends. A restore changes no other job. */
async function expectRestoredJobs(db: Db, queues: Record<string, StoredJob[]>): Promise<void> {
  for await (const { id } of db.sessions()) await db.revokeSession(id)
  for (const [name, jobs] of Object.entries(queues))
    for (const job of jobs) {
      const expected = job.state === 'running' ? { data: job.data, state: 'ready', attempt: 1 } : lastingPartOf(job)
      await expect.poll(() => db.queue(name).get(job.id), { timeout: 60_000 }).toMatchObject(expected)
    }
}

/** Defines the tests of a release's data. */
export function testDataOf(release: string): void {
  const scratch = mkdtempSync(join(tmpdir(), 'coppice-released-data-'))
  unpackReleased('data', scratch, release)
  const facts = readJson(scratch, 'facts.json')
  // The archive cannot have the users' CA at the path that the writer stored.
  for (const file of ['host', 'recovered'].map((dir) => join(scratch, dir, 'settings.json')).filter(existsSync))
    writeFileSync(file, JSON.stringify({ ...readJson(file), etcdClientCa: join(scratch, 'users-ca.crt') }))
  const machines = join(scratch, 'elsewhere')
  const host = new Host({ env: { COPPICE_MACHINES: machines } })
  const clients: Db[] = []
  const addresses = { config: '', replica: '' }
  let db: Db

  async function open(group: string, token: string = facts.tokens[group], at = addresses.config): Promise<Db> {
    const url = facts.url.replace('127.0.0.1:7301', at)
    clients.push(await connect(url, { group, token, timeout: '60s' }))
    return clients.at(-1)!
  }

  async function ask(
    address: string,
    path: string,
    body?: object,
    caller: RequestOptions = { headers: { authorization: `Bearer ${facts.tokens.main}` } },
  ): Promise<{ status: number; body: string }> {
    const ca = readFileSync(join(host.dataDir, 'r1/tls/roots.crt'))
    const asked = request(`https://${address}${path}`, { method: body ? 'POST' : 'GET', ca, ...caller })
    const [response] = await once(asked.end(JSON.stringify(body)), 'response')
    return { status: response.statusCode, body: await textOf(response) }
  }
  const etcd = async (path: string, body: object) =>
    JSON.parse((await ask(addresses.replica, `/v3/${path}`, body)).body)

  beforeAll(async () => {
    cpSync(join(scratch, 'host'), host.dataDir, { recursive: true })
    for (const dir of ['r1', 'r1/groups/orders', 'r1/groups/shop']) shortenOutage(join(host.dataDir, dir))
    mkdirSync(machines)
    const sources = inRepository(`test/released/${release}`)
    const versions = readdirSync(sources).filter((name) => name.startsWith('shop-'))
    cpSync(join(sources, versions.sort().at(-1)!), join(machines, 'shop.mjs'))
    symlinkSync(inRepository('node_modules'), join(machines, 'node_modules'), 'junction')
    addresses.config = await freeAddress()
    await host.start(['run', '--listen', addresses.config])
    // The stored certificates may have expired by now; the servers then renew them first.
    db = await until('connection', () => open('main'), 120_000)
    await until('read', () => db.kv.get('tail'))
    addresses.replica = (await replicaAddress())!
  }, 180_000)
  afterAll(async () => {
    await Promise.all(clients.map((client) => client.close()))
    await host.remove()
    rmSync(scratch, { recursive: true, force: true })
  })

  async function replicaAddress(): Promise<string | undefined> {
    const { processes } = JSON.parse((await host.coppice(['status', '-o', 'json'])).out)
    return processes.find(({ id }: { id: string }) => id === 'r1')?.address
  }

  test('keys, their history, locks and idempotency keys are there', async () => {
    expect(await db.kv.getMany(['plan', 'large', 'lasting', 'bound', 'tail'])).toEqual([
      'final',
      'x'.repeat(300_000),
      'ten years',
      'to a session',
      'after the backup',
    ])
    const history = []
    for await (const { value } of db.kv.history('plan')) history.push(value)
    expect(history).toEqual(['final', 'reviewed', 'draft'])
    expect(await db.kv.get('plan', { at: facts.versions[1] })).toBe('reviewed')
    expect(await db.kv.put('order/7', 'paid', { idempotencyKey: 'payment-7' })).toMatchObject({ version: facts.paid })
    await expect(db.lock('orders', { wait: 0 })).rejects.toMatchObject({ code: 'LOCK_BUSY' })
    await using other = await db.lock('others')
    expect(other.token).toBeGreaterThan(facts.fencingToken)
    expect(await (await open('orders')).kv.get('1')).toBe('shipped')
  })

  test('tokens keep their scopes, their prefixes and their revocation', async () => {
    const reader = await open('main', facts.reader)
    expect(await reader.kv.get('order/7')).toBe('paid')
    await expect(reader.kv.get('plan')).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    await expect(reader.kv.put('order/8', 'x')).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
    await expect(open('main', facts.revoked)).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  })

  test("keys and leases of etcd's API keep their revisions, and a lease still owns its key", async () => {
    const range = { key: base64('/service/'), range_end: base64('/service0') }
    expect((await etcd('kv/range', range)).kvs).toEqual(facts.kvs)
    const lease = await etcd('lease/timetolive', { ID: 42, keys: true })
    expect(lease).toMatchObject({ grantedTTL: String(20 * 86_400), keys: [base64('/service/leader')] })
    await etcd('lease/revoke', { ID: 42 })
    await etcd('kv/put', { key: base64('/service/config'), value: base64('d') })
    expect((await etcd('kv/range', range)).kvs).toMatchObject([
      { create_revision: facts.kvs[0].create_revision, version: '4' },
    ])
  })

  test('a working copy sends its unsent edit once', async () => {
    const workspace = await openWorkspace(db, { dir: join(scratch, 'copies') })
    const trip = await workspace.open('trip', record({ tags: set(), cost: counter(), notes: text() }))
    const merged = { tags: ['sea', 'unsent'], cost: 42, notes: 'Bring a tent.\n' }
    expect(trip.view).toEqual(merged)
    expect(await trip.sync()).toMatchObject({ merged })
    await workspace.close()
  })

  test('a state machine opens with its past versions, and keeps its timer and its pending effects', async () => {
    const client = await open('shop')
    const calls = client.machine(shop)
    const { orders, sold, ticks } = await calls.state()
    // Ids, random numbers and times of old commands come out as they did.
    expect(JSON.parse(JSON.stringify(Object.fromEntries(orders)))).toEqual(facts.orders)
    expect(sold).toBe(1)
    await until('tick', async () => (await calls.state()).ticks > ticks)
    const mailed: [string, string][] = []
    const worker = shop.handleEffects(client, {
      mail: async ({ item }: { item: string }, { key }) => void mailed.push([item, key]),
    })
    await until('effects', () => mailed.length === 2)
    await worker.close()
    expect(mailed.map(([item]) => item).sort()).toEqual(['map', 'tent'])
    // The writer of 0.2.0 did not record the keys.
    expect(Object.fromEntries(mailed)).toMatchObject(facts.effectKeys ?? {})
  })

  if (release === PREVIOUS) {
    test.each(['config', 'replica'] as const)('a %s server has the routes and metrics of the release', async (role) => {
      expect(await host.coppice(['backup', join(scratch, `${role}.backup`)])).toMatchObject({ code: 0 })
      for (const path of ROUTES[role]) expect((await ask(addresses[role], path)).status, path).toBe(200)
      const { body } = await ask(addresses[role], '/metrics')
      const missing = facts.metrics[role].filter((metric: string) => !body.includes(`# TYPE ${metric}\n`))
      expect(missing).toEqual([])
    })

    test("every route of etcd's API is still there", async () => {
      // The body is invalid: a route that exists rejects it at once, and starts no stream.
      for (const path of ['v3', 'v3beta', 'v3alpha'].flatMap((prefix) =>
        ETCD_ROUTES.map((route) => `/${prefix}/${route}`),
      ))
        expect((await ask(addresses.replica, path, [[]])).status, path).toBe(400)
    })
  }

  test('the backup file is verified and restored', async () => {
    const file = join(scratch, 'main.backup')
    expect(await runCommand(['backup', 'verify', file])).toMatchObject({ code: 0 })
    const dev = Host.dev(join(scratch, 'restored-main'))
    try {
      await dev.start(['--restore', file, '--config-servers', '1', '--replicas', '1', '--spares', '0'])
      expect((await dev.coppice(['kv', 'get', 'plan'])).out.trim()).toBe('final')
      expect(await dev.coppice(['kv', 'get', 'tail'])).toMatchObject({ code: 3 })
    } finally {
      await dev.remove()
    }
  })

  if (release === '0.2.0') return

  test("the past revisions of etcd's API can be read", async () => {
    const valueAt = async (key: string, revision: number) =>
      (await etcd('kv/range', { key: base64(key), revision })).kvs?.[0].value
    expect(await valueAt('/service/config', facts.oldRevision)).toBe(base64('a'))
    expect(await valueAt('/deleted', facts.deletedAt - 1)).toBe(base64('was here'))
    expect(await valueAt('/deleted', facts.deletedAt)).toBeUndefined()
  })

  test('a working copy sends its unsent edits of a sharedText and a listOf', async () => {
    const workspace = await openWorkspace(db, { dir: join(scratch, 'copies') })
    const board = await workspace.open(
      'board',
      record({ story: sharedText(), cards: listOf(record({ title: latest() })) }),
    )
    const cards = ['first, renamed', 'second', 'third'].map((title) => ({ title }))
    const merged = { story: 'The quick brown fox.', cards }
    expect(board.view).toEqual(merged)
    expect(await board.sync()).toMatchObject({ merged })
    await workspace.close()
  })

  test('the encrypted cluster backup is restored with its groups, tokens and CA', async () => {
    const restored = new Host({ env: { COPPICE_MACHINES: machines } })
    onTestFinished(() => restored.remove())
    const listen = await freeAddress()
    const from = ['--restore', join(scratch, 'cluster.backup'), '--identity', join(scratch, 'backup.key')]
    await restored.start(['init', '--listen', listen, ...from])
    expect(await (await open('main', undefined, listen)).kv.getMany(['plan', 'tail'])).toEqual(['final', undefined])
    expect(await (await open('orders', undefined, listen)).kv.get('1')).toBe('shipped')
    expect(await (await open('shop', undefined, listen)).machine(shop).state()).toMatchObject({ sold: 1 })
  })

  test('the recovered cluster starts, with the writes from before and after its recovery', async () => {
    const recovered = new Host({ env: { COPPICE_MACHINES: machines } })
    onTestFinished(() => recovered.remove())
    cpSync(join(scratch, 'recovered'), recovered.dataDir, { recursive: true })
    const listen = await freeAddress()
    await recovered.start(['run', '--listen', listen])
    const client = await until('connection', () => open('main', undefined, listen), 120_000)
    expect(await client.kv.getMany(['tail', 'recovered'])).toEqual(['after the backup', 'written after the recovery'])
  })

  if (release === '0.3.0') return

  // Only the writer of 0.4.0 reaches vkv/8, by a patch. A release needs 100,000 abandoned locks for that.
  const vkv = { '0.4.0': 8, '0.5.0': 7, '0.6.0': 9, '0.7.0': 10, '0.8.0': 11, '0.9.0': 11, '0.10.0': 12 }[release] ?? 13
  const log = { '0.4.0': 6, '0.5.0': 7 }[release] ?? 8

  test(`a state machine in log ${log} keeps its logged commands and its idempotency keys`, async () => {
    expect(facts.formats).toEqual(expect.arrayContaining([expect.stringMatching(`^vkv/${vkv}`), `shop/3 log/${log}`]))
    const calls = (await open('shop')).machine(thirdShop)
    expect(await calls.refund('tent', { idempotencyKey: 'refund-1' })).toBe(facts.refund)
    expect((await calls.state()).refunds).toEqual(['tent', 'map'])
  })

  if (release === '0.4.0') return

  test("the stored summaries exclude blocks of the journal, and a key's history skips none of its changes", async () => {
    let header: SnapshotHeader | undefined
    const store = await openReplicaStore(join(scratch, 'host/r1'), { id: 'r1', group: 'main' })
    onTestFinished(() => store.close())
    await store.recover(
      { snapshotChunk: (stored) => void (header = stored), record: () => undefined },
      undefined,
      () => undefined,
    )
    const { blocks } = decodeMark(header!.journal!)
    restoreSummaries(blocks, header!.summaries!)
    // The first byte of a prefix is its stream. A block without a summary may hold any key.
    const blocksWith = (key: string) =>
      blocks.filter((block) =>
        mayHold(block, (prefix, length) => key.startsWith(Buffer.from(prefix).toString('latin1', 1, length))),
      )
    expect(['blocks/a', 'blocks/b', 'absent'].map((key) => blocksWith(key).length)).toEqual([2, 1, 0])

    const history = []
    for await (const { value } of db.kv.history('blocks/a')) history.push(value)
    expect(history).toEqual(['a'.repeat(300_000), 'a'.repeat(300_000)])
  })

  test('stores that have moved count their next move as the second', () => {
    for (const [id, port, address] of [
      ['c1', 7301, addresses.config],
      ['r1', 7311, addresses.replica],
    ] as const) {
      const { own } = readJson(scratch, 'host', id, 'residence.json')
      expect(own).toMatchObject({ address: `127.0.0.1:${port}`, moves: 1 })
      expect(readJson(host.dataDir, id, 'residence.json').own).toEqual({ storeId: own.storeId, address, moves: 2 })
    }
  })

  test('a replica whose config servers have all moved still knows that it may be a clone', () => {
    const stored = new Placement(join(scratch, 'host/r1'), [{ address: addresses.config }])
    expect(stored.state).toEqual({ given: ['127.0.0.1:7301'], mayBeClone: true })
    expect(stored.hasNewList).toBe(true)
    expect(readJson(host.dataDir, 'r1/placement.json')).toEqual({ given: [addresses.config], mayBeClone: true })
  })

  test('new certificates have the stored additional name, and not the removed one', async () => {
    expect(readJson(scratch, 'host/c1/tls/names.json')).toEqual([
      ['coppice.example.com', 1],
      ['removed.example.com', 2],
    ])
    expect(await host.coppice(['certs', 'names', '--add', 'new.example.com'])).toMatchObject({ code: 0 })
    const ca = readFileSync(join(host.dataDir, 'r1/tls/roots.crt'))
    for (const address of Object.values(addresses)) {
      const socket = connectTls({ host: '127.0.0.1', port: Number(address.split(':')[1]), ca })
      onTestFinished(() => void socket.destroy())
      await once(socket, 'secureConnect')
      const names = socket.getPeerCertificate().subjectaltname!.match(/\w+\.example\.com/g)!
      expect(names.sort()).toEqual(['coppice.example.com', 'new.example.com'])
    }
  })

  test('the held permits of a semaphore keep their weights', async () => {
    // Permits of the weights 2 and 1 are held.
    const exporters = db.semaphore('exporters', { limit: 4 })
    await using last = await exporters.acquire({ wait: 0 })
    expect(last.token).toBeGreaterThan(facts.permitToken)
    await expect(exporters.acquire({ wait: 0 })).rejects.toMatchObject({ code: 'LOCK_BUSY' })
  })

  // The next test revokes this lease too.
  if (release !== '0.5.0')
    test('a lease that is only in the log keeps its TTL', async () => {
      expect(await etcd('lease/timetolive', { ID: 43 })).toMatchObject({ grantedTTL: String(20 * 86_400) })
    })

  test('registered services are found until their sessions end', async () => {
    using instances = await db.kv.prefix('services/api/').json().mirror()
    expect(Object.fromEntries(instances)).toEqual({ 'host-1': { port: 80 }, 'host-2': { port: 8080 } })
    for await (const { id } of db.sessions()) await db.revokeSession(id)
    await expect.poll(() => [...instances]).toEqual([])
  })

  if (release === '0.5.0') return

  test('users keep their last password, their login, their certificate and the rights of their roles', async () => {
    const logIn = (password: string) => ask(addresses.replica, '/v3/auth/authenticate', { name: 'ann', password }, {})
    expect([(await logIn('first password')).status, (await logIn('second password')).status]).toEqual([400, 200])
    const [cert, key] = ['robot.crt', 'robot.key'].map((name) => readFileSync(join(scratch, name)))
    for (const caller of [{ headers: { authorization: facts.login } }, { cert, key }]) {
      const read = async (name: string) =>
        (await ask(addresses.replica, '/v3/kv/range', { key: base64(name) }, caller)).status
      expect([await read('/service/config'), await read('plan')]).toEqual([200, 403])
    }
  })

  test('the stored settings still apply', async () => {
    expect((await ask(addresses.replica, '/metrics')).body).toContain('etcd_server_has_leader')
    const put = async (origin: string) => {
      const caller = { headers: { authorization: facts.tokens.main, origin } }
      return (await ask(addresses.replica, '/v3/kv/put', { key: base64('origin') }, caller)).status
    }
    expect([await put('https://shop.example.com'), await put('https://other.example.com')]).toEqual([200, 403])
  })

  test('a cluster starts with a write that was set aside, keeps its file and does not apply it', async () => {
    const dir = join(scratch, 'set-aside')
    const folder = join(dir, facts.setAsideBy, 'set-aside')
    const saved = () => readdirSync(folder).map((name) => readFileSync(join(folder, name), 'latin1'))
    expect(saved()).toEqual([expect.stringContaining('never committed')])
    const config = await startServers(dir, ['c1', 'r1', 'r2', 'r3'])
    await using client = await connect([config], { timeout: '60s' })
    expect(await client.kv.getMany(['before', 'lost', 'after'])).toEqual(['committed', undefined, 'committed'])
    expect(saved()).toEqual([expect.stringContaining('never committed')])
  })

  if (release === '0.6.0') return

  test('the cluster keeps its size, and a group its explicit placement', async () => {
    const { size, groups } = JSON.parse((await host.coppice(['size', '-o', 'json'])).out)
    expect(size).toBe(5)
    expect(groups).toContainEqual(expect.objectContaining({ group: 'shop', followsSize: true }))
    expect(groups).toContainEqual(expect.objectContaining({ group: 'orders', followsSize: false }))
  })

  test("a users' CA that was added by command is still trusted, and a removed one is not", async () => {
    const readAs = async (user: string) => {
      const [cert, key] = ['crt', 'key'].map((ending) => readFileSync(join(scratch, `${user}.${ending}`)))
      return (await ask(addresses.replica, '/v3/kv/range', { key: base64('/service/config') }, { cert, key })).status
    }
    expect([await readAs('added-robot'), await readAs('removed-robot')]).toEqual([200, 403])
  })

  test('appended and rewritten value files have all values, and a postponed lock is kept until it expires', async () => {
    const dir = join(scratch, 'values')
    const forms = readdirSync(join(dir, 'r1/values')).map((name) => name.replaceAll(/\d+/g, 'N'))
    expect(new Set(forms)).toEqual(new Set(['N.values', 'N-N.values']))
    // From vkv/13 on, the status does not list the store's format.
    if (vkv < 13) expect(facts.formats).toContain('store/4')
    // Later archives leave out this file, whose random bytes do not compress.
    if (release === '0.8.0') expect(readdirSync(join(dir, 'r1/log'))).toContain('reserve')
    shortenOutage(join(dir, 'r1'))
    await using client = await connect([await startServers(dir, ['c1', 'r1'])], { timeout: '60s' })
    await expect(client.lock('postponed', { wait: 0 })).rejects.toMatchObject({ code: 'LOCK_BUSY' })
    for (const [key, length] of Object.entries<number>(facts.values.lengths))
      expect((await client.kv.get(key)) === ''.padEnd(length, key), key).toBe(true)
    await using next = await client.lock('postponed', { wait: '60s' })
    expect(next.token).toBeGreaterThan(facts.values.token)
  })

  if (release === '0.7.0') return

  test('logged conditions with patterns keep their verdicts, and values with marked defaults are readable', async () => {
    const texts = await db.kv.getMany(['jobs/keyed', 'jobs/matched', 'jobs/unmatched'])
    expect(texts).toEqual(facts.jobTexts)
    expect(texts.map((json) => JSON.parse(json!).state)).toEqual(['new', 'taken', 'new'])
    const job = z.object({ id: z.string().default(() => randomUUID()), state: z.string() })
    const jobs = db.kv.typed(job, { prefix: 'jobs/' })
    const stored = await jobs.get('unmatched')
    expect(stored).toEqual(JSON.parse(facts.jobTexts[2]))
    expect(await jobs.condPut('unmatched', stored, { id: 'a', state: 'taken' })).toMatchObject({ ok: true })
  })

  test('the stored timeline dates the key history across the outage', async () => {
    const at = await db.kv.indexAgo(Date.now() - facts.paidAt - 1_500)
    expect([await db.kv.get('order/7', { at }), await db.kv.get('order/9', { at })]).toEqual(['paid', undefined])
  })

  test('a purged value stays purged, and the later history stays', async () => {
    await using client = await connect([await startServers(join(scratch, 'purged'), ['c1', 'r1'])], { timeout: '60s' })
    const [purged, kept] = facts.secretVersions
    expect([await client.kv.get('secret', { at: kept }), await client.kv.get('secret')]).toEqual(['kept', 'current'])
    await expect(client.kv.get('secret', { at: purged })).rejects.toMatchObject({ code: 'COMPACTED' })
  })

  test('a partial backup names its lost key, and restores the others', async () => {
    const file = join(scratch, 'partial.backup')
    const verified = await runCommand(['backup', 'verify', file, '-o', 'json'])
    expect([verified.code, JSON.parse(verified.out).lost]).toEqual([8, [{ group: 'main', key: 'kept/3' }]])
    const dev = Host.dev(join(scratch, 'restored-in-part'))
    onTestFinished(() => dev.remove())
    await dev.start(['--restore', file, '--config-servers', '1', '--replicas', '1', '--spares', '0'])
    expect((await dev.coppice(['kv', 'get', 'kept/4'])).out.trim()).toBe(''.padEnd(604, 'kept/4'))
    expect(await dev.coppice(['kv', 'get', 'kept/3'])).toMatchObject({ code: 3 })
  })

  if (release === '0.8.0') return

  test('a group keeps its named members and both kinds of standby', async () => {
    const config = await startServers(join(scratch, 'placement'), ['c1', 'r1', 'r2', 'r3', 'r4'], 'r4')
    await using client = await connect([config], { timeout: '60s' })
    expect(await client.kv.getMany(['before', 'after'])).toEqual(['on three members', 'on two members'])
    await client.kv.put('later', 'on the standbys too')
    const status = async () => JSON.parse((await runCommand(['status', '-o', 'json', '--config', config])).out)
    const layout = async () => {
      const { members, processes } = await status()
      const standbys = processes.filter((each: object) => 'standbyLagMs' in each)
      return { members: members.toSorted(), standbys: standbys.map(({ id }: { id: string }) => id) }
    }
    await expect.poll(layout, { timeout: 120_000 }).toEqual({ members: ['r2', 'r3'], standbys: ['r1', 'r4'] })
    for (const { address } of (await status()).processes.filter((each: object) => 'standbyLagMs' in each)) {
      await using reader = await connect([config], { standby: address, timeout: '60s' })
      await expect.poll(() => reader.kv.get('later', { consistency: 'stale' })).toBe('on the standbys too')
    }
  })

  test('a host that has joined as a standby still knows until when its copy is complete', async () => {
    // The release's own command reports this index.
    const index = { '0.9.0': 10, '0.10.0': 8 }[release] ?? 9
    const planned = await runCommand(['recover', '--dry-run', '-o', 'json', '--data', join(scratch, 'sites/far')])
    expect(JSON.parse(planned.out), planned.err).toMatchObject({
      groups: [{ group: 'main', standing: 'standby', completeUntil: expect.stringMatching(/^\d{4}-/), index }],
      missing: [],
    })
  })

  if (release === '0.9.0') return

  test('quotas keep their limits and their usage, and a logged comparison of JSON its verdict', async () => {
    expect(await db.quotas.list()).toEqual(facts.quotas)
    expect(facts.quotas).toMatchObject([{ prefix: 'logs/' }, { prefix: 'uploads/' }])
    await expect(db.kv.put('logs/2', 'more')).rejects.toMatchObject({ code: 'NO_SPACE' })
    expect(await db.kv.json().get('json/order')).toEqual({ n: 1, state: 'paid' })
    expect(readFileSync(join(scratch, 'main.backup')).toString('latin1', 0, 17)).toBe('coppice backup 3\n')
  })

  // Later releases switch a group before its first write.
  if (release === '0.10.0')
    test('a group that has never switched its format keeps its state, and switches to the newest', async () => {
      const { formats, draft, paid, token } = facts.firstFormat
      expect(formats).toContain('vkv/3')
      const dir = join(scratch, 'first-format')
      for (const id of ['r1', 'r2', 'r3']) shortenOutage(join(dir, id))
      await using client = await connect([await startServers(dir, ['c1', 'r1', 'r2', 'r3'])], { timeout: '60s' })
      expect(await client.kv.getMany(['plan', 'lasting', 'bound'])).toEqual(['final', 'ten years', 'to a session'])
      expect(await client.kv.get('plan', { at: draft })).toBe('draft')
      expect(await client.kv.put('order/7', 'paid', { idempotencyKey: 'payment-7' })).toMatchObject({ version: paid })
      await expect(client.lock('orders', { wait: 0 })).rejects.toMatchObject({ code: 'LOCK_BUSY' })
      await using other = await client.lock('others')
      expect(other.token).toBeGreaterThan(token)
      await client.quotas.set('order/', '1MiB')
    })

  test('a demoted host stays a standby, and follows the host that has taken its place', async () => {
    const [home, far] = [new Host(), new Host()]
    onTestFinished(async () => void (await Promise.all([home.remove(), far.remove()])))
    cpSync(join(scratch, 'moved/home'), home.dataDir, { recursive: true })
    cpSync(join(scratch, 'moved/far'), far.dataDir, { recursive: true })
    const voter = await freeAddress()
    await far.start(['run', '--listen', voter])
    await home.start(['run', '--listen', await freeAddress(), '--peers', `c2=${voter}`])
    expect(await succeeds(far, 'kv', 'get', 'moved')).toContain('to the far host')
    await succeeds(far, 'kv', 'put', 'later', 'on the standby too')
    await until(
      'the copy',
      async () => (await home.coppice(['kv', 'get', 'later', '--stale'])).out.includes('too'),
      120_000,
    )
    expect(await layoutOf(far)).toMatchObject({ voters: 'c2', main: 'r2' })
  })

  if (release === '0.10.0') return

  test.each(['snapshot/mail', 'log/mail'])('the jobs of %s keep their states, and can be worked off', async (name) => {
    const dir = join(scratch, `queues-of-${dirname(name)}`)
    cpSync(join(scratch, 'queues'), dir, { recursive: true })
    shortenOutage(join(dir, 'r1'))
    await using client = await connect([await startServers(dir, ['c1', 'r1'])], { timeout: '60s' })
    const queue = client.queue(name)
    const stored: StoredJob[] = facts.queues[name]
    expect(stored.map(({ state }) => state)).toEqual([
      'ready',
      'ready',
      'ready',
      'delayed',
      'delayed',
      'running',
      'dead',
    ])
    for (const job of stored) expect(await queue.get(job.id)).toMatchObject(lastingPartOf(job))
    await queue.enqueue(
      { id: 'completed' },
      { id: 'completed', idempotencyKey: name, idempotencyTtl: 9 * 365 * 86_400_000 },
    )
    expect(await client.kv.get(name)).toBe('completed')
    expect(await queue.counts()).toMatchObject({ ready: 3, delayed: 2, running: 1, dead: 1 })

    await queue.retry('dead')
    // The end of the worker's session ends its attempt.
    for await (const { id } of client.sessions()) await client.revokeSession(id)
    const attempts: [string, number][] = []
    const worker = queue.work(({ id, attempt }) => void attempts.push([id, attempt]))
    await until('five jobs', () => attempts.length === 5)
    await worker.close()
    expect(attempts).toEqual([
      ['ready', 1],
      ['large', 1],
      [stored[2]!.id, 1],
      ['dead', 1],
      ['running', 2],
    ])
    expect(await queue.counts()).toMatchObject({ ready: 0, delayed: 2, running: 0, dead: 0 })
  })

  test('the jobs in a backup file are restored', async () => {
    const dev = Host.dev(join(scratch, 'restored-queues'))
    onTestFinished(() => dev.remove())
    await dev.start([
      '--restore',
      join(scratch, 'queues.backup'),
      '--config-servers',
      '1',
      '--replicas',
      '1',
      '--spares',
      '0',
    ])
    await using client = await connect(dev.url, { timeout: '60s' })
    await expectRestoredJobs(client, facts.queues)
  })

  test('a restored cluster keeps its jobs, and its versions and fencing tokens go on above 2^50', async () => {
    const { url, token, version, fencingToken, jobId } = facts.restored
    expect(version).toBeGreaterThan(2 ** 50)
    const restored = new Host()
    onTestFinished(() => restored.remove())
    cpSync(join(scratch, 'restored'), restored.dataDir, { recursive: true })
    const listen = await freeAddress()
    await restored.start(['run', '--listen', listen])
    const connecting = () => connect(url.replace('127.0.0.1:7401', listen), { token, timeout: '60s' })
    await using client = await until('connection', connecting, 120_000)
    expect(await client.kv.getEntry('restored')).toMatchObject({ value: 'written after the restore', version })
    expect((await client.kv.put('restored', 'later')).version).toBeGreaterThan(version)
    expect(await client.kv.get('restored', { at: version })).toBe('written after the restore')
    expect(await client.withLock('orders', (lock) => lock.token)).toBeGreaterThan(fencingToken)
    expect(await client.queue('restored').get(jobId)).toMatchObject({ data: 'enqueued after the restore' })
    await expectRestoredJobs(client, facts.queues)
  })

  test('logged increments of a transaction and a removed ttl keep their effects', async () => {
    expect(await db.kv.get('visits')).toBe('5')
    const { value, ttlMs } = (await db.kv.getEntry('expiring'))!
    expect([value, ttlMs]).toEqual(['kept', undefined])
  })

  test('a state machine refuses another input under a stored idempotency key', async () => {
    const calls = (await open('shop')).machine(thirdShop)
    await expect(calls.refund('map', { idempotencyKey: 'refund-1' })).rejects.toMatchObject({
      code: 'IDEMPOTENCY_CONFLICT',
    })
  })

  test('a workspace that was never closed sends the edits in its log once', async () => {
    const dir = join(scratch, 'copies-open')
    expect(readdirSync(dir).filter((name) => name.endsWith('.json'))).toEqual([expect.stringMatching(/^journal-/)])
    const workspace = await openWorkspace(db, { dir })
    const tally = await workspace.open('tally', counter())
    expect([tally.view, await db.kv.get('tally')]).toEqual([10, '5'])
    expect(await tally.sync()).toMatchObject({ merged: 10 })
    await workspace.close()
  })

  test('an export in JSON lines is imported with its bytes, its ttl and its mergeable type', async () => {
    await succeeds(host, '--group', 'orders', 'kv', 'import', join(scratch, 'keys.jsonl'))
    const { kv } = await open('orders')
    expect(await kv.get('exported/text')).toBe('paid')
    expect([...(await kv.bytes.get('exported/bytes'))!]).toEqual([255, 0])
    expect((await kv.getEntry('exported/lasting'))!.ttlMs).toBeGreaterThan(3_649 * 86_400_000)
    expect(await kv.getMergeable('exported/total')).toMatchObject({ type: 'counter', value: '5' })
  })
}
