#!/usr/bin/env node
// npm run bench -- tls [ROUNDS SECONDS]: the cost of TLS and access tokens. A plain and a secured cluster, each with
// three replicas, take turns under 256 callers. Each has its own client process, because an application uses only one
// kind of cluster. The program prints the calls per second, and the CPU time per call of the servers and of the client.
// Needs a build.
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Authority, newRequest } from '@coppice/authority'
import { connectAdmin } from '@coppice/clerk'
import { Credentials, secureDial } from '@coppice/runtime'
import { createLogger, secureTransport } from '@coppice/runtime/server'
import { connect } from '@coppice/vkv'
import { freePort } from '../../../test/kit/index.mjs'

const CALLERS = 256
const VALUE = 'v'.repeat(100)

/** The number of warm-up rounds, in which both ends compile their code. */
const WARM_UP = 4

if (process.argv[2] === '--serve') await serve(JSON.parse(process.argv[3]))
else if (process.argv[2] === '--call') call(JSON.parse(process.argv[3]))
else await main(Number(process.argv[2] ?? 5), Number(process.argv[3] ?? 3))

/** Runs one server. It reports when it is listening, and its CPU time on request. */
async function serve({ id, dataDir, configServer }) {
  const credentials = Credentials.open(dataDir)
  const role = id === 'c1' ? 'config' : 'replica'
  const common = {
    id,
    dataDir,
    transport: credentials === undefined ? undefined : secureTransport(credentials),
    logger: createLogger({ id, role, level: 'error' }),
  }
  if (role === 'config') {
    const { startConfigServer } = await import('@coppice/configsvc/server')
    await startConfigServer({ ...common, listen: configServer, peers: [{ id, address: configServer }] })
  } else {
    const { startVkvReplica } = await import('@coppice/vkv/server')
    const configServers = [{ id: 'c1', address: configServer }]
    await startVkvReplica({ ...common, group: 'main', listen: '127.0.0.1:0', configServers })
  }
  process.on('message', () => process.send(process.cpuUsage()))
  process.on('disconnect', () => process.exit())
  process.send('ready')
}

/** Runs a client that makes calls on request. */
function call(access) {
  process.on('message', async ({ what, ms }) => process.send(await load(access, what, ms)))
  process.on('disconnect', () => process.exit())
  process.send('ready')
}

async function main(rounds, seconds) {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-tls-'))
  const clusters = []
  try {
    for (const kind of ['plain', 'tls']) clusters.push(await startCluster(kind, join(dir, kind)))
    for (const call of ['put', 'get']) await compare(clusters, call, rounds, seconds)
  } finally {
    for (const { children, client } of clusters) await Promise.all([...children, client].map(ended))
    rmSync(dir, { recursive: true, force: true })
  }
}

async function startCluster(kind, dir) {
  const configServer = `127.0.0.1:${await freePort()}`
  const authority = kind === 'tls' ? await Authority.create(join(dir, 'c1'), 'measured') : undefined
  const children = []
  for (const id of ['c1', 'r1', 'r2', 'r3']) {
    const dataDir = join(dir, id)
    if (authority !== undefined) await certify(authority, id, dataDir)
    children.push(await started('--serve', { id, dataDir, configServer }))
  }
  const url = `coppice://${configServer}`
  const access = authority === undefined ? [url] : await invited(url, join(dir, 'c1'))
  return { kind, children, client: await started('--call', access) }
}

async function started(role, task) {
  const child = fork(fileURLToPath(import.meta.url), [role, JSON.stringify(task)])
  await once(child, 'message')
  return child
}

/** Creates the URL and access token for a program, as an operator would on a server's host. */
async function invited(url, dataDir) {
  const credentials = Credentials.open(dataDir)
  const admin = connectAdmin(url, { timeout: '30s' }, secureDial({ credentials }))
  const { secret } = await admin.tokens.create({ scopes: ['read', 'write'] })
  admin.close()
  return [`${url}?ca=${credentials.rootFingerprints[0]}`, { token: secret }]
}

async function certify(authority, id, dataDir) {
  const { key, request } = await newRequest()
  const role = id === 'c1' ? 'config' : 'replica'
  const chain = await authority.issue(request, { role, id }, ['127.0.0.1'])
  Credentials.write(dataDir, { key, chain, roots: authority.roots, authMode: 'closed' })
}

async function ended(child) {
  child.disconnect()
  await once(child, 'exit')
}

/** The clusters take turns, so that both see the same background load. */
async function compare(clusters, call, rounds, seconds) {
  const found = { plain: [], tls: [] }
  for (let round = -WARM_UP; round < rounds; round++) {
    for (const { kind, children, client } of clusters) {
      const before = await serversMicros(children)
      const result = await asked(client, { what: call, ms: seconds * 1_000 })
      const serverMicros = ((await serversMicros(children)) - before) / result.calls
      if (round >= 0) found[kind].push({ ...result, serverMicros })
    }
  }
  const [plain, tls] = [medians(found.plain), medians(found.tls)]
  for (const [kind, { perSecond, clientMicros, serverMicros }] of Object.entries({ plain, tls }))
    console.log(
      `${call} ${kind}: ${perSecond.toFixed(0)} a second; a call takes ${clientMicros.toFixed(1)} µs of the client's processor, ` +
        `${serverMicros.toFixed(1)} µs of the servers'`,
    )
  // Compare each round with the adjacent one, because the host may be busier at other times.
  const ratios = found.tls.map(({ perSecond }, i) => ({ part: perSecond / found.plain[i].perSecond }))
  console.log(
    `${call}: by TLS ${(100 * medians(ratios).part).toFixed(0)} % of the plain throughput, at the median of ${rounds} rounds`,
  )
}

/** Each cluster is loaded by its own client, which finds the replicas itself. */
async function load(access, call, ms) {
  const db = await connect(...access)
  await db.kv.put('k', VALUE)
  const clientBefore = process.cpuUsage()
  const begun = performance.now()
  let calls = 0
  const one = call === 'put' ? (i) => db.kv.put(`k${i}`, VALUE) : (i) => db.kv.get(`k${i}`)
  const caller = async (_, i) => {
    while (performance.now() - begun < ms) {
      await one(i)
      calls++
    }
  }
  await Promise.all(Array.from({ length: CALLERS }, caller))
  const elapsed = performance.now() - begun
  const client = process.cpuUsage(clientBefore)
  await db.close()
  return { calls, perSecond: (calls * 1_000) / elapsed, clientMicros: (client.user + client.system) / calls }
}

async function serversMicros(children) {
  let micros = 0
  for (const child of children) {
    const { user, system } = await asked(child, '?')
    micros += user + system
  }
  return micros
}

async function asked(child, question) {
  const answer = once(child, 'message')
  child.send(question)
  return (await answer)[0]
}

function medians(results) {
  const middle = (name) => results.map((each) => each[name]).sort((a, b) => a - b)[Math.floor(results.length / 2)]
  return Object.fromEntries(Object.keys(results[0]).map((name) => [name, middle(name)]))
}
