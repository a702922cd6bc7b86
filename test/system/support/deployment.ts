// A production deployment: three hosts in network namespaces that share one backup location, a spare
// host for experiments, and an application. It records every acknowledged write, and follows printed advice literally.
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Authority } from '@coppice/server/authority'
import { Credentials } from '@coppice/runtime'
import { readMachine } from '@coppice/server/internal/host'
import { expect } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { COMMAND, type Ran, runCommand, runNode } from '../../kit/command.mjs'
import type { Host } from '../../kit/host.ts'
import { pause, until } from '../../kit/index.mjs'
import type { Network } from './network.ts'

export const SLOTS = [1, 2, 3] as const
export const LAB = 4
const APPLICATION = 5
/** The number of namespaces that a deployment needs. */
export const DEPLOYMENT_SIZE = 5
const SKEWED_CLOCK = fileURLToPath(new URL('skewed-clock.cjs', import.meta.url))
const SETTLE_MS = 180_000

export type Deployment = ReturnType<typeof newDeployment>

export function newDeployment(network: Network) {
  const cluster = new Cluster()
  return {
    network,
    cluster,
    dir: cluster.dir,
    location: join(cluster.dir, 'backups/'),
    identity: join(cluster.dir, 'backup.key'),
    /** The host at each address. A slot is empty after its directory was deleted. */
    hosts: new Map<number, Host>(),
    /** Hosts whose address another one has taken over. They are switched off. */
    displaced: new Map<Host, number>(),
    acknowledged: [] as string[],
    /** The keys in the exports that messages have asked for. */
    exported: new Set<string>(),
    recipient: '',
    /** The prefix that runs a command in each slot. Hosts share these arrays, so a change applies to their next process. */
    prefixes: new Map<number, string[]>(),
    cas: new Set<string>(),
    token: '',
    writes: 0,
  }
}

export async function startDeployment(deployment: Deployment, backupEvery: string): Promise<void> {
  deployment.recipient = (await runCommand(['backup', 'keygen', deployment.identity])).out.trim()
  const settings = { TO: deployment.location, ENCRYPT_TO: deployment.recipient, EVERY: backupEvery, KEEP: '1' }
  const environment = Object.entries(settings).map(([name, value]) => `COPPICE_BACKUP_${name}=${value}`)
  for (const slot of [...SLOTS, LAB])
    deployment.prefixes.set(slot, [...deployment.network.on(slot), 'env', '-C', deployment.dir, ...environment])
  const first = newHost(deployment, 1)
  const line = await first.start(['init', '--listen', deployment.network.addressOf(1)])
  // The token comes first, so that it is in the first backups of the other hosts.
  const token = await first.succeed('token', 'create', 'shop', '--scope', 'read,write', '--timeout', '60s')
  deployment.token = token.trim()
  await joinHost(deployment, 2, line)
  await joinHost(deployment, 3, line)
  await untilWhole(deployment)
}

export async function untilWhole(deployment: Deployment): Promise<void> {
  await untilPaced('three members and three config servers', async () => {
    const { processes = [] } = await statusOn(runningHosts(deployment)[0]!)
    return processes.filter(({ role }) => ['leader', 'configsvc', 'primary', 'backup'].includes(role)).length === 6
  })
  // A config server receives the CA's key only after it has been added.
  for (const { dataDir } of runningHosts(deployment)) {
    const dir = join(dataDir, readMachine(dataDir)!.configServer.id)
    await until("the CA's key on each host", async () => (await Authority.open(dir)).ready, SETTLE_MS)
  }
}

export async function removeDeployment(deployment: Deployment): Promise<void> {
  heal(deployment)
  await deployment.cluster.stop()
}

/** A host with an empty data directory, which the deployment does not know as the slot's host. */
export function emptyHost(deployment: Deployment, slot: number, hasBackups = true): Host {
  return deployment.cluster.addHost({
    prefix: hasBackups ? deployment.prefixes.get(slot)! : deployment.network.on(slot),
  })
}

/** A host with an empty data directory. The slot's previous host must be switched off. */
export function newHost(deployment: Deployment, slot: number): Host {
  const host = emptyHost(deployment, slot)
  const previous = deployment.hosts.get(slot)
  if (previous !== undefined) deployment.displaced.set(previous, slot)
  if (slot !== LAB) deployment.hosts.set(slot, host)
  return host
}

/** Removes the servers of deleted hosts from the cluster, as the runbook for a lost host says. */
async function removeLost(deployment: Deployment): Promise<void> {
  const host = runningHosts(deployment)[0]!
  const machines = runningHosts(deployment).map(({ dataDir }) => readMachine(dataDir)!)
  const present = machines.flatMap(({ replica, configServer }) => [replica.id, configServer.id])
  const { processes = [] } = await statusOn(host)
  const lost = processes.map(({ id }) => id).filter((id) => !present.includes(id))
  if (lost.length === 0) return
  await host.succeed('host', 'remove', ...lost, '--timeout', '60s')
}

export async function invite(host: Host): Promise<string> {
  return (await host.coppice(['invite'])).out.trim()
}

export async function joinHost(deployment: Deployment, slot: number, line: string): Promise<void> {
  await newHost(deployment, slot).start(['join', '--listen', deployment.network.addressOf(slot)], { stdin: line })
}

export function runningHosts(deployment: Deployment): Host[] {
  return [...deployment.hosts.values()].filter((host) => host.isRunning)
}

async function statusOn(host: Host): Promise<{ processes?: { id: string; role: string }[] }> {
  return JSON.parse((await host.coppice(['status', '-o', 'json'])).out || '{}')
}

/** Sets the clock of the processes that start in this slot from now on. */
export function skew(deployment: Deployment, slot: number, ms: number): void {
  setVariables(deployment, slot, `NODE_OPTIONS=--require=${SKEWED_CLOCK}`, `SKEW_MS=${ms}`)
}

/** Adds NAME=VALUE to the environment of the processes that start in this slot from now on. */
export function setVariables(deployment: Deployment, slot: number, ...variables: string[]): void {
  deployment.prefixes.get(slot)!.push(...variables)
}

/** Silently drops all packets between this host and the other hosts. The application still reaches all of them. */
export function partition(deployment: Deployment, slot: number): void {
  const nowhere = ['lladdr', '02:00:00:00:00:99', 'nud', 'permanent', 'dev', 'eth0']
  for (const other of SLOTS.filter((each) => each !== slot)) {
    setNeighbours(deployment, slot, 'replace', deployment.network.addressOf(other), ...nowhere)
    setNeighbours(deployment, other, 'replace', deployment.network.addressOf(slot), ...nowhere)
  }
}

export function heal(deployment: Deployment): void {
  for (const slot of SLOTS) setNeighbours(deployment, slot, 'flush', 'dev', 'eth0', 'nud', 'permanent')
}

function setNeighbours(deployment: Deployment, slot: number, ...args: string[]): void {
  const [command, ...prefix] = deployment.network.on(slot)
  execFileSync(command!, [...prefix, 'ip', 'neighbour', ...args], { stdio: 'pipe' })
}

/** The number of recoveries that have replaced the data of this host. */
export function recoveriesOf({ dataDir }: Host): number {
  const names = readdirSync(join(dataDir, readMachine(dataDir)!.replica.id))
  return names.filter((name) => name.startsWith('before-recovery')).length
}

/** The fingerprint of the host's newest CA. */
export function caOf({ dataDir }: Host): string | undefined {
  const replica = readMachine(dataDir)?.replica.id
  return replica && Credentials.open(join(dataDir, replica))?.rootFingerprints.at(-1)
}

/** Runs a command as a new client whose URL names these hosts, and every CA that the deployment has had. */
export function asApplication(
  deployment: Deployment,
  args: readonly string[],
  slots: readonly number[] = SLOTS,
): Promise<Ran> {
  for (const host of runningHosts(deployment)) deployment.cas.add(caOf(host)!)
  const url = `coppice://${slots.map((slot) => `${deployment.network.addressOf(slot)}:7101`).join()}?ca=${[...deployment.cas].join()}`
  return runNode(
    [COMMAND, ...args],
    { env: { COPPICE_URL: url, COPPICE_TOKEN: deployment.token } },
    deployment.network.on(APPLICATION),
  )
}

/** Writes a new key. Returns whether the write was acknowledged. */
export async function write(
  deployment: Deployment,
  slots: readonly number[] = SLOTS,
  timeout = '4s',
): Promise<boolean> {
  const key = `order/${++deployment.writes}`
  const { code } = await asApplication(deployment, ['kv', 'put', key, 'paid', '--timeout', timeout], slots)
  if (code === 0) deployment.acknowledged.push(key)
  return code === 0
}

export async function keysOf(deployment: Deployment): Promise<string[]> {
  const { code, out, err } = await asApplication(deployment, ['kv', 'ls', '--timeout', '60s'])
  expect(code, err).toBe(0)
  return out.match(/\b(order|lab)\/\d+/g) ?? []
}

/** Starts a stopped host. If it says that a recovery was interrupted, completes that recovery, as the message asks. */
export async function boot(host: Host): Promise<void> {
  const before = host.err.length
  // A fenced host ends at once, and is dealt with by `retire`.
  await host.start(['run']).catch(() => undefined)
  if (!host.err.slice(before).includes('Run "coppice recover" again')) return
  if ((await host.coppice(['recover', '--no-start'])).code === 0) await boot(host)
}

/** Lets all hosts reach each other, and waits until those that still run form one cluster that accepts writes. */
export async function settle(deployment: Deployment): Promise<void> {
  heal(deployment)
  await Promise.all([...deployment.hosts.values()].filter((host) => !host.isRunning).map((host) => boot(host)))
  await untilPaced('single cluster', async () => {
    // The application is the only one that may see a restored cluster and its predecessor.
    const isWritten = await write(deployment)
    const hosts = runningHosts(deployment)
    const ids = new Set(await Promise.all(hosts.map((host) => clusterOf(deployment, host))))
    const isSingle = ids.size === 1 && !ids.has(undefined) && hosts.every((host) => host.isRunning)
    // A successor begins with one host. Two are left if the cluster has outlived a restore at the third one's address.
    if (isSingle && hosts.length === 2 && deployment.displaced.size > 0) await removeLost(deployment)
    return isWritten && isSingle
  })
}

/** The cluster of the host's own replica, whichever cluster its config servers may lead to. */
export async function clusterOf(deployment: Deployment, host: Host): Promise<string | undefined> {
  const { replica } = readMachine(host.dataDir)!
  const { out } = await runNode(['-e', ASK_CLUSTER, replica.address], {}, deployment.network.on(APPLICATION))
  return out.trim() || undefined
}

/**
 * Asks a stopped host what it holds, runs the export command if it prints one, and then deletes the host's directory,
 * which is worse than any message advises. Returns what the host said.
 */
export async function retire(deployment: Deployment, host: Host): Promise<string> {
  const slot = deployment.displaced.get(host) ?? [...deployment.hosts].find(([, each]) => each === host)![0]
  // A displaced host cannot start, and so is never fenced. The runbook exports from it without asking.
  const command = `coppice recover --export stranded-writes --data ${host.dataDir}`
  const output = deployment.displaced.has(host) ? command : (await host.coppice(['doctor'])).out
  const printed = /coppice (recover --export [^"]+)/.exec(output)?.[1]
  if (printed !== undefined) {
    const into = join(deployment.dir, 'stranded-writes')
    rmSync(into, { recursive: true, force: true })
    const { code, err } = await runNode([COMMAND, ...printed.split(' ')], {}, deployment.prefixes.get(slot))
    expect(code, err).toBe(0)
    const file = join(into, 'main.jsonl')
    for (const line of existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(1, -2) : [])
      deployment.exported.add(JSON.parse(line).key)
  }
  await host.remove()
  if (!deployment.displaced.delete(host)) deployment.hosts.delete(slot)
  return output
}

/** The ids of the clusters that have a file in the backup location. */
export function backedUp(deployment: Deployment): string[] {
  return backedUpIn(deployment, '')
}

/** The same for one replica's folder. */
export function backedUpIn(deployment: Deployment, folder: string): string[] {
  const dir = join(deployment.location, folder)
  const names = existsSync(dir) ? readdirSync(dir, { recursive: true, encoding: 'utf8' }) : []
  return [...new Set(names.flatMap((name) => /Z_([^_]+)_n.*\.backup(\.age)?$/.exec(name)?.[1] ?? []))]
}

/** Each check starts processes, so the checks are paced. */
function untilPaced(what: string, check: () => Promise<boolean>): Promise<unknown> {
  return until(what, async () => (await check()) || pause(1_000).then(() => false), SETTLE_MS)
}

const ASK_CLUSTER = `
  const [host, port] = process.argv[1].split(':')
  const options = { host, port, path: '/succession', method: 'POST', rejectUnauthorized: false, timeout: 5000 }
  require('node:https')
    .request(options, (response) => response.on('data', (data) => console.log(/"clusterId": ?"([^"]*)/.exec(data)?.[1] ?? '')))
    .on('timeout', () => process.exit())
    .on('error', () => process.exit())
    .end('{"clusterId":"","notices":[]}')`
