// The ordinary uses of Coppice, as a program that runs on the platform under test and prints a line after each step. It
// lies in a project that has the package, and writes only to its working directory.
//
//   node scenario.mjs COMMAND ADDRESS…     COMMAND is the file of `coppice`; each address becomes a host
import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { connect as connectHttp2 } from 'node:http2'
import { createInterface } from 'node:readline'
import { buffer } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { connect } from 'coppice'
import { counter, openWorkspace } from 'coppice/mergeable'
import { seats } from './machines/seats.mjs'

const [command, ...addresses] = process.argv.slice(2)
const MACHINES = fileURLToPath(new URL('machines', import.meta.url))
/** Long enough for an emulated CPU. */
const timeout = '5m'
/** A store begins to use value files when its large values exceed the cache. */
const SETTINGS = ['--machines', MACHINES, '--value-cache', '1MiB', '--timeout', timeout]
const VALUES = Array.from({ length: 20 }, (_, i) => [`large/${i}`, `${i}ü€😀`.repeat(10_000)])

/** The hosts that should be running, by the name of their data directory. */
const hosts = new Map()
process.on('exit', () => hosts.forEach((host) => host.kill('SIGKILL')))
// The test that started this program has gone.
process.stdin.on('end', () => process.exit(1)).resume()

/** Starts a host, and resolves with the first line that it prints. Its log goes to this program's stderr. */
async function startHost(dir, args, stdin = '') {
  const host = spawn(process.execPath, [command, ...args, ...SETTINGS, '--data', dir], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  hosts.set(dir, host)
  host.once('exit', () => assert(hosts.get(dir) !== host, `the host in ${dir} has ended`))
  host.stdin.end(stdin)
  const [line] = await once(createInterface({ input: host.stdout }), 'line')
  return line
}

async function stopHost(dir, signal) {
  const host = hosts.get(dir)
  hosts.delete(dir)
  host.kill(signal)
  // The replica shares the host's stdout, so this event also waits for it.
  await once(host, 'close')
}

async function coppice(...args) {
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [command, ...args])
  process.stderr.write(stderr)
  return stdout.trim()
}
const onFirstHost = (...args) => coppice('--timeout', timeout, '--data', 'r1', ...args)

/** Resolves with the name of the primary, when every host has a vote and is a member. */
async function whenComplete() {
  for (; ; await sleep(500)) {
    // The command fails while a group has no primary.
    const status = await onFirstHost('status', '-o', 'json').catch((error) => console.error(error.message))
    if (status === undefined) continue
    const { members, processes } = JSON.parse(status)
    const serving = processes.filter(({ role }) => ['leader', 'configsvc', 'primary', 'backup'].includes(role))
    if (serving.length === 2 * addresses.length) return members[0]
  }
}

/** Reads a key of fewer than 128 bytes with etcd's gRPC method Range, and returns the response's bytes. */
async function etcdRange(ca, key) {
  const [host, port] = addresses[0].split(':')
  // The replica's port is 10 higher than the host's.
  const createConnection = () => connectTls({ host, port: Number(port) + 10, ca, ALPNProtocols: ['h2'] })
  const session = connectHttp2(`https://${host}`, { createConnection })
  const headers = { ':method': 'POST', ':path': '/etcdserverpb.KV/Range', 'content-type': 'application/grpc' }
  const request = session.request({ ...headers, te: 'trailers', authorization: token })
  request.end(Buffer.from([0, 0, 0, 0, key.length + 2, 0x0a, key.length, ...Buffer.from(key)]))
  return buffer(request).finally(() => session.close())
}

async function withClients(work) {
  const [db, group] = await Promise.all(['main', 'seats'].map((name) => connect(url, { token, timeout, group: name })))
  await work(db, group.machine(seats))
  await Promise.all([db.close(), group.close()])
}

async function checkValues(db) {
  for (const [key, value] of VALUES) assert.equal(await db.kv.get(key), value)
}

console.log(`Node ${process.versions.node}, libuv ${process.versions.uv}, ${process.arch}, user ${process.getuid()}`)

const init = ['init', '--listen', addresses[0], '-o', 'json']
const created = JSON.parse(await startHost('r1', init))
let { url } = created
for (const [i, address] of addresses.entries())
  if (i > 0) await startHost(`r${i + 1}`, ['join', '--listen', address], created.join)
await whenComplete()
url = url.replace(addresses[0], addresses.join())
await assert.rejects(coppice('--config', url, '--timeout', timeout, 'kv', 'get', 'key'), { stderr: /token/ })
console.log('a secured cluster')

await onFirstHost('group', 'create', 'seats', '--machine', 'seats.mjs')
const newToken = ['token', 'create', '--scope', 'read,write', '--all-groups', '-o', 'json']
const { token } = JSON.parse(await onFirstHost(...newToken))
await withClients(async (db, machine) => {
  assert.equal(await machine.take(), 1)
  console.log("a user's machine")

  for (const [key, value] of VALUES) await db.kv.put(key, value)
  await checkValues(db)
  assert.notDeepEqual(readdirSync('r1/r1/values'), [])
  console.log('value files')

  assert((await etcdRange(await onFirstHost('certs', 'ca'), VALUES[0][0])).includes(VALUES[0][1]))
  console.log('the etcd API')

  assert.equal(await onFirstHost('lock', 'job', '--', 'echo', 'locked'), 'locked')
  console.log('a command under a lock')

  const offline = await openWorkspace(db, { dir: 'copies' })
  ;(await offline.open('visits', counter())).edit((visits) => visits.add(3))
  await assert.rejects(openWorkspace(db, { dir: 'copies' }), { code: 'IN_USE' })
  await offline.close()
  const workspace = await openWorkspace(db, { dir: 'copies' })
  assert.equal((await (await workspace.open('visits', counter())).sync()).merged, 3)
  await workspace.close()
  console.log('a workspace in a directory')

  const recipient = await coppice('backup', 'keygen', 'backup.key')
  await onFirstHost('backup', 'cluster.backup', '--encrypt-to', recipient)
  console.log('a backup')

  const primary = await whenComplete()
  await stopHost(primary, 'SIGKILL')
  if (addresses.length === 1) await startHost(primary, ['run', '-o', 'json'])
  await db.kv.put('later', 'than the backup')
  await checkValues(db)
  assert.equal(await machine.take(), 2)
  console.log('a killed primary')
})

await Promise.all([...hosts.keys()].map((dir) => stopHost(dir, 'SIGINT')))
;({ url } = JSON.parse(await startHost('new', [...init, '--restore', 'cluster.backup', '--identity', 'backup.key'])))
await withClients(async (db, machine) => {
  await checkValues(db)
  assert.equal(await db.kv.get('later'), undefined)
  assert.equal(await machine.take(), 2)
})
await stopHost('new', 'SIGINT')
console.log('a restore')
process.stdin.destroy()
