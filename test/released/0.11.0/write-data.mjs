// Writes the data that later releases must open whole: make.mjs runs it beside the release's package, and
// released-data.ts checks the contents. It uses only the release's commands and public API, and patches nothing.
//
//   host/           one host of a secured cluster that has moved to another address, with the groups main, orders and shop
//   recovered/      a copy of that host after `coppice recover`, with succession files
//   set-aside/      a cluster whose former primary has set an uncommitted write aside (write-set-aside.mjs)
//   values/         a cluster with appended and rewritten value files, a reserve and a postponed lock (write-values.mjs)
//   purged/         a cluster whose older key history has been purged (write-purged.mjs)
//   placement/      a cluster with named members and both kinds of standby (write-standbys.mjs)
//   sites/          a host, and another that has joined it as a standby (write-standbys.mjs)
//   moved/          a host that was demoted, after the host that joined it was promoted (write-standbys.mjs)
//   queues/         a cluster with jobs in every state, in its snapshot and in its log (write-queues.mjs)
//   queues.backup   a backup file of that cluster
//   restored/       a host that was restored from that file, and written to afterwards
//   partial.backup  a backup file that lacks the lost value of kept/3 (write-values.mjs)
//   copies/         working copies with unsent edits
//   copies-open/    a workspace that was never closed, so that its edits are in its log
//   keys.jsonl      an export with bytes, a ttl and a mergeable value
//   main.backup     a backup file of the group main, in format 3
//   cluster.backup  an encrypted backup file of the whole cluster, and its key in backup.key
//   facts.json      tokens, the servers' metrics, and results that the release gave
import { execFileSync, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { request } from 'node:https'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { json, text as textOf } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { counter, latest, listOf, openWorkspace, record, set, sharedText, text } from '@coppice/mergeable'
import { connect } from '@coppice/vkv'
import * as z from 'zod'
import { writePurged } from './write-purged.mjs'
import { writeSetAside } from './write-set-aside.mjs'
import { writeMoved, writePlacement, writeSites } from './write-standbys.mjs'
import { writeValues } from './write-values.mjs'

const COMMAND = 'node_modules/coppice/bin/coppice.js'
const DAY_MS = 86_400_000
const into = process.argv[2]
let data
const coppice = (...args) => execFileSync(process.execPath, [COMMAND, ...args, ...data], { encoding: 'utf8' }).trim()
const base64 = (string) => Buffer.from(string).toString('base64')

let host
async function start(version, ...args) {
  mkdirSync('machines', { recursive: true })
  cpSync(`writer/shop-${version}.mjs`, 'machines/shop.mjs')
  const env = { ...process.env, COPPICE_MACHINES: 'machines' }
  host = spawn(process.execPath, [COMMAND, ...args, ...data], {
    env,
    detached: true,
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  return (await once(createInterface({ input: host.stdout }), 'line'))[0]
}
async function stop() {
  host.kill('SIGTERM')
  await once(host, 'close')
}

await writePlacement(COMMAND, join(into, 'placement'))
await writeSites(COMMAND, join(into, 'sites'))
await writeMoved(COMMAND, join(into, 'moved'))
const secretVersions = await writePurged(COMMAND, join(into, 'purged'))
const values = await writeValues(COMMAND, join(into, 'values'), join(into, 'partial.backup'))
const setAsideBy = await writeSetAside(COMMAND, join(into, 'set-aside'))
// The workers of this cluster keep their jobs, so they run in a process of their own.
const queues = JSON.parse(execFileSync(process.execPath, ['writer/write-queues.mjs', COMMAND, into]))

process.on('exit', () => process.kill(-host.pid, 'SIGKILL'))
data = ['--data', join(into, 'restored')]
const restored = JSON.parse(
  await start(1, 'init', '--listen', '127.0.0.1:7401', '--restore', join(into, 'queues.backup'), '-o', 'json'),
)
const restoredDb = await connect(restored.url, { token: restored.token, timeout: '60s' })
restored.version = (await restoredDb.kv.put('restored', 'written after the restore')).version
restored.fencingToken = await restoredDb.withLock('orders', (held) => held.token)
restored.jobId = await restoredDb.queue('restored').enqueue('enqueued after the restore')
await restoredDb.close()
await stop()

data = ['--data', join(into, 'host')]
const { url: formerUrl, token } = JSON.parse(await start(1, 'init', '--listen', '127.0.0.1:7401', '-o', 'json'))
coppice('certs', 'names', '--add', 'coppice.example.com,removed.example.com')
coppice('certs', 'names', '--remove', 'removed.example.com')
await stop()
// The flags are stored in settings.json.
const usersCa = join(into, 'users-ca.crt')
const openssl = (args) => execFileSync('openssl', args.split(' '), { cwd: into, stdio: 'ignore' })
const NEW_CERTIFICATE = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 36500'
for (const [ca, user] of Object.entries({ users: 'robot', added: 'added-robot', removed: 'removed-robot' })) {
  openssl(`${NEW_CERTIFICATE} -subj /CN=${ca} -keyout ca.key -out ${ca}-ca.crt`)
  openssl(
    `${NEW_CERTIFICATE} -subj /CN=robot -CA ${ca}-ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE ` +
      `-keyout ${user}.key -out ${user}.crt`,
  )
}
rmSync(join(into, 'ca.key'))
const settings = ['--allow-origin', 'https://shop.example.com', '--etcd-metrics', '--etcd-client-ca', usersCa]
// With this cache, the store has value files, and its journal and its snapshot are packed.
settings.push('--value-cache', '256KiB')
await start(1, 'run', '--listen', '127.0.0.1:7301', ...settings)
const url = formerUrl.replace('127.0.0.1:7401', '127.0.0.1:7301')
const tokens = { main: token }
function open(group) {
  tokens[group] ??= coppice('--group', group, 'token', 'create', 'app', '--scope', 'read,write')
  return connect(url, { token: tokens[group], group, timeout: '60s' })
}
async function etcd(path, body) {
  const options = {
    method: 'POST',
    ca: readFileSync(join(into, 'host/r1/tls/roots.crt')),
    headers: { authorization: token },
  }
  const [response] = await once(
    request(`https://127.0.0.1:7311/v3/${path}`, options).end(JSON.stringify(body)),
    'response',
  )
  if (response.statusCode !== 200) throw new Error(JSON.stringify(await json(response)))
  return json(response)
}

const db = await open('main')
coppice('size', '5')
const fingerprints = () => coppice('certs', 'client-ca').match(/sha256:[\w-]+/g)
coppice('certs', 'client-ca', '--add', join(into, 'added-ca.crt'))
const kept = fingerprints()
coppice('certs', 'client-ca', '--add', join(into, 'removed-ca.crt'))
coppice(
  'certs',
  'client-ca',
  '--remove',
  fingerprints().find((each) => !kept.includes(each)),
)
const versions = []
for (const value of ['draft', 'reviewed', 'final']) versions.push((await db.kv.put('plan', value)).version)
await db.kv.put('large', 'x'.repeat(300_000))
await db.kv.put('lasting', 'ten years', { ttl: 3_650 * DAY_MS })
await db.kv.put('bound', 'to a session', { session: await db.session({ ttl: DAY_MS }) })
const paid = await db.kv.put('order/7', 'paid', { idempotencyKey: 'payment-7' })
const paidAt = Date.now()
await sleep(3_000)
await db.kv.put('order/9', 'later')
const lock = await db.lock('orders', { ttl: DAY_MS })
const exporters = db.semaphore('exporters', { limit: 4 })
const services = db.kv.prefix('services/api/').json()
await exporters.acquire({ weight: 2, ttl: DAY_MS })
await services.register('host-1', { port: 80 }, { ttl: DAY_MS })
await db.quotas.set('logs/', '4KiB')
await db.kv.put('logs/1', 'x'.repeat(5_000))
const reader = coppice('token', 'create', 'reader', '--scope', 'read', '--prefix', 'order/')
const revoked = coppice('token', 'create', 'revoked', '--scope', 'read')
coppice('token', 'revoke', 'revoked')

await etcd('lease/grant', { ID: 42, TTL: 20 * 86_400 })
await etcd('kv/put', { key: base64('/service/leader'), value: base64('one'), lease: 42 })
for (const value of ['a', 'b', 'c']) await etcd('kv/put', { key: base64('/service/config'), value: base64(value) })
const config = { key: base64('/service/config') }
const oldRevision = Number((await etcd('kv/range', config)).kvs[0].create_revision)
await etcd('kv/put', { key: base64('/deleted'), value: base64('was here') })
const deletedAt = Number((await etcd('kv/deleterange', { key: base64('/deleted') })).header.revision)
const { kvs } = await etcd('kv/range', { key: base64('/service/'), range_end: base64('/service0') })

await etcd('auth/role/add', { name: 'service' })
const perm = { permType: 'READ', key: base64('/service/'), range_end: base64('/service0') }
await etcd('auth/role/grant', { name: 'service', perm })
await etcd('auth/user/add', { name: 'ann', password: 'first password' })
await etcd('auth/user/add', { name: 'robot', options: { no_password: true } })
for (const user of ['ann', 'robot']) await etcd('auth/user/grant', { user, role: 'service' })

const shelf = await openWorkspace(db, { dir: join(into, 'copies') })
const trip = await shelf.open('trip', record({ tags: set(), cost: counter(), notes: text() }))
trip.edit((t) => (t.tags.add('sea'), t.cost.add(30), t.notes.set('Bring a tent.\n')))
await trip.sync()
trip.edit((t) => (t.tags.add('unsent'), t.cost.add(12)))
await trip.saved()
const board = await shelf.open('board', record({ story: sharedText(), cards: listOf(record({ title: latest() })) }))
board.edit((b) => {
  b.story.set('The quick fox.')
  for (const title of ['first', 'second']) b.cards.insert((card) => card.title.set(title))
})
await board.sync()
board.edit((b) => {
  b.story.splice(10, 0, 'brown ')
  b.cards.at(b.cards.ids[0]).title.set('first, renamed')
  b.cards.insert((card) => card.title.set('third'))
})
await board.saved()
await shelf.close()

const unclosed = await openWorkspace(db, { dir: join(into, 'copies-open') })
const tally = await unclosed.open('tally', counter())
tally.edit((count) => count.add(5))
await tally.sync()
for (const amount of [2, 3]) {
  tally.edit((count) => count.add(amount))
  await tally.saved()
}

await db.kv.put('exported/text', 'paid')
await db.kv.bytes.put('exported/bytes', Uint8Array.of(255, 0))
await db.kv.put('exported/lasting', 'ten years', { ttl: 3_650 * DAY_MS })
await db.kv.merge([{ key: 'exported/total', type: 'counter', lca: { version: 0 }, incoming: { value: '5' } }])
coppice('kv', 'export', join(into, 'keys.jsonl'), '--prefix', 'exported/')

// Each of these values fills a block of the journal. The summaries of the blocks are stored only with a snapshot, which an
// idle or stopping replica takes after 32 MiB of log. Writes whose condition fails fill the log, but not the state.
for (const key of ['blocks/a', 'blocks/b', 'blocks/a']) await db.kv.put(key, key.at(-1).repeat(300_000))
for (let i = 0; i < 33; i++) await db.kv.put('plan', 'x'.repeat(1_000_000), { ifVersion: 0 })

coppice('group', 'create', 'orders', '--members', '1')
await (await open('orders')).kv.put('1', 'shipped')
coppice('group', 'create', 'shop', '--machine', 'shop.mjs')
const shop = await open('shop')
const first = shop.machine((await import('./shop-1.mjs')).shop)
const orders = { tent: await first.order({ item: 'tent' }) }
await first.startClock()

await stop()
await start(2, 'run')
const second = shop.machine((await import('./shop-2.mjs')).shop)
while ((await second.state()).sold === undefined) await sleep(100)
orders.map = await second.order({ item: 'map' })
await second.sell()

await stop()
await start(3, 'run')
const third = shop.machine((await import('./shop-3.mjs')).shop)
while ((await third.state()).refunds === undefined) await sleep(100)
// In log 8, the log holds the changes that these commands make.
const refund = await third.refund('tent', { idempotencyKey: 'refund-1', idempotencyTtl: 3_650 * DAY_MS })
await third.refund('map')
// A handler that never returns learns the keys of the effects, and leaves them pending.
const effectKeys = {}
const mail = ({ item }, { key }) => ((effectKeys[item] = key), new Promise(() => undefined))
;(await import('./shop-3.mjs')).shop.handleEffects(shop, { mail })
while (Object.keys(effectKeys).length < 2) await sleep(100)

// The first permit, registration, lease, password and quota are in the snapshot. These are only in the log.
await etcd('lease/grant', { ID: 43, TTL: 20 * 86_400 })
await etcd('auth/user/changepw', { name: 'ann', password: 'second password' })
const login = (await etcd('auth/authenticate', { name: 'ann', password: 'second password' })).token
await db.quotas.set('uploads/', '1MiB')
await db.kv.json().put('json/order', { n: 1, state: 'new' })
// The store compares these values by their meaning.
await db.kv.json().condPut('json/order', { state: 'new', n: 1 }, { n: 1, state: 'paid' })
const permit = await exporters.acquire({ ttl: DAY_MS })
await services.register('host-2', { port: 8080 }, { ttl: DAY_MS })

for (const by of [2, 3]) await db.kv.txn().increment('visits', by).commit()
await db.kv.put('expiring', 'kept', { ttl: DAY_MS })
await db.kv.expire('expiring', null)

const jobs = db.kv.typed(z.object({ id: z.string().default(() => randomUUID()), state: z.string() }), {
  prefix: 'jobs/',
})
const keyed = { idempotencyKey: 'job-1', idempotencyTtl: 3_650 * DAY_MS }
const keyedJob = (await jobs.put('keyed', { state: 'new' }, keyed)).version
for (const key of ['matched', 'unmatched']) await jobs.put(key, { state: 'new' })
await jobs.condPut('matched', await jobs.get('matched'), { state: 'taken' })
await jobs.condPut('unmatched', { state: 'other' }, { state: 'taken' })
const jobTexts = await db.kv.getMany(['jobs/keyed', 'jobs/matched', 'jobs/unmatched'])

coppice('--group', 'main', 'backup', join(into, 'main.backup'))
const recipient = coppice('backup', 'keygen', join(into, 'backup.key')).match(/age1\w+/)[0]
coppice('backup', join(into, 'cluster.backup'), '--encrypt-to', recipient)
await db.kv.put('tail', 'after the backup')
const metrics = {}
for (const [role, port] of Object.entries({ config: 7301, replica: 7311 })) {
  const options = {
    ca: readFileSync(join(into, 'host/r1/tls/roots.crt')),
    headers: { authorization: `Bearer ${token}` },
  }
  const [response] = await once(request(`https://127.0.0.1:${port}/metrics`, options).end(), 'response')
  metrics[role] = (await textOf(response)).match(/(?<=^# TYPE ).*/gm)
}
const facts = {
  metrics,
  url,
  tokens,
  reader,
  revoked,
  login,
  setAsideBy,
  values,
  versions,
  secretVersions,
  queues,
  restored,
  quotas: await db.quotas.list(),
  keyedJob,
  jobTexts,
  paid: paid.version,
  paidAt,
  fencingToken: lock.token,
  permitToken: permit.token,
  kvs,
  oldRevision,
  deletedAt,
  effectKeys,
  orders,
  refund,
  formats: Object.keys(JSON.parse(coppice('status', '-o', 'json')).downgrade.formats),
}
writeFileSync(join(into, 'facts.json'), JSON.stringify(facts))

// The host is killed as by a power failure: the sessions, the lock and the permits are not released.
process.kill(-host.pid, 'SIGKILL')
await once(host, 'close')
cpSync(join(into, 'host'), join(into, 'recovered'), { recursive: true, filter: (path) => !statSync(path).isSocket() })
data = ['--data', join(into, 'recovered')]
await start(3, 'recover', '--yes')
await (await open('main')).kv.put('recovered', 'written after the recovery')
// A group that is still loading has temporary files.
await (await open('shop')).machine((await import('./shop-3.mjs')).shop).state()
// The recovery has set the replica's former store aside. It equals host/r1, and would double the size of the archive.
const replicaDir = join(into, 'recovered/r1')
const former = readdirSync(replicaDir).find((name) => name.startsWith('before-recovery-'))
rmSync(join(replicaDir, former), { recursive: true })
process.exit()
