// The command of a pod's second container. It keeps the release's Secrets current, applies the chart's size, and removes
// the servers that this pod had before it lost its volume. It acts with the certificate in the pod's data directory.
import { execFile } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { readSecret, updateSecret } from './kubernetes.mjs'

const { CLUSTER_SIZE, COPPICE_DATA, POD_HOST, POD_NAME, REQUEST } = process.env
const RETRY_MS = 5_000
const CHECK_EVERY_MS = 10 * 60_000
/** A join line is valid for 24 hours, and is replaced long before that. */
const INVITE_EVERY_MS = 6 * 3_600_000
const MAX_JOINS = 64
const CONFIG_SERVERS = Math.min(3, Number(CLUSTER_SIZE ?? 3))
const HOST_FILE = join(COPPICE_DATA, 'machine.json')
/**
 * Only one pod creates tokens, because a second secret for the same token would soon invalidate the first. Only that pod
 * sets the size, because the pods have different values during a rolling update.
 */
const isFirstPod = POD_NAME.endsWith('-0')

async function coppice(...args) {
  // A preloaded module could print into the result.
  return (await promisify(execFile)('coppice', args, { env: { ...process.env, NODE_OPTIONS: '' } })).stdout
}

const coppiceJson = async (...args) => JSON.parse(await coppice(...args, '-o', 'json'))

/** Any pod renews the line, so a pod that has lost its volume can join while others are down. */
async function publishJoinLine(configServers, ca) {
  const cluster = `${configServers.map(({ address }) => address).join()} ${ca}`
  const { issued = '0', issuedFor, ...rest } = await readSecret('join')
  // The other pods wait for this entry, because the line that they would find before is that of the lost cluster.
  const completes = REQUEST !== undefined && !(REQUEST in rest) && existsSync(join(dirname(COPPICE_DATA), REQUEST))
  if (!completes && issuedFor === cluster && Date.now() - Number(issued) < INVITE_EVERY_MS) return
  const { join: line, url } = await coppiceJson('invite', '--machines', String(MAX_JOINS))
  await updateSecret('join', {
    line,
    url,
    issued: String(Date.now()),
    issuedFor: cluster,
    ...(completes ? { [REQUEST]: 'done' } : {}),
  })
}

/** A secret cannot be read back, so a token that exists already gets a new one. */
async function newSecret(name, scopes) {
  const exists = (await coppiceJson('token', 'ls')).some(({ id, revoked }) => id === name && !revoked)
  const args = exists ? ['rotate', name] : ['create', name, '--scope', scopes]
  return (await coppiceJson('token', ...args)).token
}

async function publishCredentials(ca) {
  // The part of the id before "~" survives restores and recoveries, as tokens do.
  const [cluster] = (await coppiceJson('status')).clusterId.split('~')
  const { url, tokensOf } = await readSecret('join')
  // After a restore, a Secret may hold a token of another cluster, or one that is newer than the backup.
  const known = (tokensOf ?? cluster) === cluster ? (await coppiceJson('token', 'ls')).map(({ id }) => id) : []
  const tokenFor = (name, scopes, stored) =>
    stored !== undefined && known.includes(name) ? stored : newSecret(name, scopes)
  const app = await readSecret('app')
  const appToken = await tokenFor('application', 'read,write,lock', app.COPPICE_TOKEN)
  if (app.COPPICE_URL !== url || app.COPPICE_TOKEN !== appToken)
    await updateSecret('app', { COPPICE_URL: url, COPPICE_TOKEN: appToken })
  const metrics = await readSecret('metrics')
  const token = await tokenFor('prometheus', 'metrics', metrics.token)
  if (metrics['ca.pem'] !== ca || metrics.token !== token) await updateSecret('metrics', { 'ca.pem': ca, token })
  if (tokensOf !== cluster) await updateSecret('join', { tokensOf: cluster })
}

/** Resolves with true if the size had to be changed. */
async function applySize() {
  const { size, voters } = await coppiceJson('size')
  if (size === Number(CLUSTER_SIZE) && voters.length <= size) return false
  process.stderr.write(await coppice('size', CLUSTER_SIZE))
  return true
}

/** Resolves with false while the cluster is still forming. */
async function reconcile() {
  if (!existsSync(HOST_FILE)) return false
  const { configServer, replica } = JSON.parse(readFileSync(HOST_FILE, 'utf8'))
  // "certs" lists the servers under the ids that the cluster has registered, whoever answers at their addresses.
  const servers = await coppiceJson('certs', 'ls')
  const isFormer = ({ id, address }) =>
    address.startsWith(`${POD_HOST}:`) && id !== configServer.id && id !== replica.id
  const former = servers.filter(isFormer).map(({ id }) => id)
  if (former.length > 0) {
    process.stderr.write(await coppice('host', 'remove', ...former))
    return false
  }
  const configServers = servers.filter(({ address }) => address.endsWith(':7101'))
  const ca = await coppice('certs', 'ca')
  await publishJoinLine(configServers, ca)
  if (!isFirstPod) return true
  // A new size changes the config servers, whose addresses the next round publishes.
  if (CLUSTER_SIZE !== undefined && (await applySize())) return false
  // Applications get a URL that names enough config servers to survive a failure.
  if (configServers.length < CONFIG_SERVERS) return false
  await publishCredentials(ca)
  return true
}

for (;;) {
  const isDone = await reconcile().catch((error) => {
    process.stderr.write(`${error.message.trim()}\n`)
    return false
  })
  await sleep(isDone ? CHECK_EVERY_MS : RETRY_MS)
}
