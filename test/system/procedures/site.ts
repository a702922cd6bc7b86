// Secured hosts, each on a loopback address of its own, and the manual's procedures on them.
import { writeFileSync } from 'node:fs'
import { request } from 'node:https'
import { join } from 'node:path'
import { Credentials } from '@coppice/runtime'
import { readMachine } from '@coppice/server/internal/host'
import { connect, type Db } from '@coppice/vkv'
import { expect, onTestFinished } from 'vitest'
import { TestCa } from '../../runtime/support/tls-kit.ts'
import { Cluster } from '../../kit/cluster.ts'
import { COMMAND } from '../../kit/command.mjs'
import type { Host } from '../../kit/host.ts'
import { freeAddress, pause, until } from '../../kit/index.mjs'
import { PREVIOUS } from '../support/released-packages.ts'
import { STEP_MS, succeeds } from '../support/sized-cluster.ts'
import { unpackPackages } from '../../released/archive.mjs'

export const PROCEDURES = ['size1', 'size3', 'size5', 'replace', 'rotate', 'users', 'restore'] as const
export type Procedure = (typeof PROCEDURES)[number] | 'upgrade' | 'hold' | 'downgrade'

const DAY_MS = 86_400_000

export interface Identity {
  readonly chain: string
  readonly key: string
}

export function serversOf({ dataDir }: Host) {
  const { configServer, replica } = readMachine(dataDir)!
  const [config, data] = [configServer, replica].map((server) => {
    const dir = join(dataDir, server.id)
    return { ...server, dir, credentials: Credentials.open(dir)! }
  })
  return [config!, data!] as const
}

export function identityOf({ chain, contextOptions }: Credentials): Identity {
  return { chain, key: String(contextOptions.key) }
}

/** Repeats assertions until they hold. Each attempt may start processes, so the attempts are paced. */
export async function eventually(what: string, assert: () => unknown): Promise<void> {
  const holds = async (): Promise<true> => {
    await pause(1_000)
    await assert()
    return true
  }
  await until(what, holds, STEP_MS)
}

/** A cluster of size 3 that has moved to a site with one host does lack members. */
const ONE_HOST = /^group \w+ has 1 of 3 members and no spare\./

/** After a runbook, an operator on any of these hosts must find nothing left to do. */
export async function expectNoAdvice(hosts: readonly Host[], { isOnOneHost = false } = {}): Promise<void> {
  for (const host of hosts)
    await eventually('status without advice', async () => {
      const { problems, processes } = JSON.parse(await succeeds(host, 'status', '-o', 'json'))
      const notes: string[] = processes.map(({ note }: { note: string }) => note)
      const unexpected = problems.filter((problem: string) => !(isOnOneHost && ONE_HOST.test(problem)))
      expect([...unexpected, ...notes.filter((note) => /coppice |can be stopped/.test(note))]).toEqual([])
    })
}

export type Site = ReturnType<typeof newSite>

/** The hosts run `release` until they are upgraded. They are removed when the test ends. */
export function newSite(random: () => number, release?: string) {
  const cluster = new Cluster()
  onTestFinished(() => cluster.stop())
  const command =
    release === undefined ? COMMAND : join(unpackPackages(cluster.dir, release), '@coppice/cli/bin/coppice.js')
  return {
    cluster,
    random,
    hosts: [] as Host[],
    size: 3,
    /** The URL that `init` has printed. */
    url: '',
    token: '',
    /** Certificates of servers from CAs that have been dropped. */
    oldServers: [] as Identity[],
    /** A certificate of the user root from each CA of users. Only the last CA is still trusted. */
    users: [] as (Identity & { readonly ca: string })[],
    written: [] as string[],
    firstCommand: command,
    command,
    /** The prefix of every command on the hosts, which they share. It sets the hold. */
    environment: [] as string[],
    port: '',
    started: 0,
    hasQuota: false,
    queueIds: [] as string[],
    hasQueueLimit: false,
  }
}

export async function startSite(site: Site, flagsOf: (index: number) => string[] = () => []): Promise<void> {
  site.port = (await freeAddress()).split(':')[1]!
  ;({ url: site.url, token: site.token } = JSON.parse(await addHost(site, ['init', ...flagsOf(0)])))
  for (const index of [1, 2]) await joinHost(site, ...flagsOf(index))
  await untilWhole(site)
  const calls = {
    'user/add': { name: 'root', options: { no_password: true } },
    'user/grant': { user: 'root', role: 'root' },
  }
  for (const [path, body] of Object.entries(calls))
    expect(await post(site, serversOf(site.hosts[0]!)[1].address, `/v3/auth/${path}`, body)).toBe(200)
}

export async function joinHost(site: Site, ...flags: string[]): Promise<void> {
  await addHost(site, ['join', ...flags], await succeeds(site.hosts[0]!, 'invite'))
}

export async function runProcedure(site: Site, procedure: Procedure): Promise<void> {
  await {
    size1: () => resize(site, 1),
    size3: () => resize(site, 3),
    size5: () => resize(site, 5),
    replace: () => replaceHost(site),
    rotate: () => rotateCa(site),
    users: () => changeUsersCa(site),
    restore: () => restore(site),
    upgrade: () => install(site, COMMAND),
    hold: () => install(site, COMMAND, 'env', `COPPICE_HOLD_VERSION=${PREVIOUS}`),
    downgrade: () => install(site, site.firstCommand),
  }[procedure]()
  await untilWhole(site)
  await write(site)
  await expectNoAdvice(site.hosts)
}

export async function write(site: Site): Promise<void> {
  const key = `written/${site.written.length}`
  // The key comes last, so a standby that has it has the jobs too.
  await checkQueue(site, key)
  await succeeds(runningHost(site), 'kv', 'put', key, 'yes')
  site.written.push(key)
  await checkQuota(site)
}

/** A quota is set once. It and its usage must outlast every procedure. */
async function checkQuota(site: Site): Promise<void> {
  if (!site.hasQuota) await succeeds(runningHost(site), 'quota', 'set', 'written/', '1MiB')
  site.hasQuota = true
  const used = site.written.reduce((sum, key) => sum + key.length + 'yes'.length + 100, 0)
  const { quotas } = JSON.parse(await succeeds(runningHost(site), 'quota', 'ls', '-o', 'json'))
  expect(quotas).toEqual([{ prefix: 'written/', limit: 2 ** 20, used }])
}

/** A group has the newest format once all its members run this release without a hold. */
function hasNewestFormat(site: Site): boolean {
  return site.command === COMMAND && site.environment.length === 0
}

/** Each step leaves a delayed, a dead and a ready job, and completes the ready one of the step before. */
async function checkQueue(site: Site, id: string): Promise<void> {
  const ca = serversOf(runningHost(site))[1].credentials.roots
  const db = await connect(`coppice://${(await votersOf(site)).map((host) => serversOf(host)[0].address).join()}`, {
    token: site.token,
    ca,
    timeout: STEP_MS,
  })
  try {
    // The previous release's servers refuse a producer's `attempts`.
    const queue = db.queue<string>('steps')
    await db.kv.json<number>().transact(async (t) => {
      await t.update('steps/begun', (begun = 0) => begun + 1)
      t.enqueue(queue, 'waits', { id, delay: '1d' })
      t.enqueue(queue, 'fails')
    })
    const worker = db
      .queue<string>('steps', { attempts: 1 })
      .work(({ data, complete }) =>
        data === 'fails' ? Promise.reject(new Error(id)) : complete(db.kv.txn().increment('steps/completed')),
      )
    await worker.idle({ timeout: STEP_MS })
    await worker.close()
    await queue.enqueue('runs')
    const steps = site.queueIds.push(id)
    if (hasNewestFormat(site)) await checkQueueRules(site, db)
    expect(await queue.counts()).toEqual({ ready: 1, delayed: steps, running: 0, dead: steps })
    expect(Number((await db.kv.get('steps/completed')) ?? 0)).toBe(steps - 1)
    // The key has kept the ttl of the step before, which was one day for each step.
    const { value, ttlMs = 0 } = (await db.kv.getEntry('steps/begun'))!
    expect([Number(value), Math.round(ttlMs / DAY_MS)]).toEqual([steps, steps - 1])
    await db.kv.expire('steps/begun', steps * DAY_MS)
  } finally {
    await db.close()
  }
}

/** A limit is set once, and must outlast every procedure. So must the ids and errors of the jobs. */
async function checkQueueRules(site: Site, db: Db): Promise<void> {
  const queue = db.queue<string>('steps')
  const limit = { running: 2, rate: { max: 100, per: 1_000 } }
  if (!site.hasQueueLimit) await queue.limit(limit)
  site.hasQueueLimit = true
  expect(await Array.fromAsync(db.queues())).toMatchObject([{ name: 'steps', limit }])
  expect(await queue.enqueue('replaces', { id: site.queueIds[0]!, ifAbsent: true })).toBeUndefined()
  const delayed = await queue.jobs({ state: 'delayed' }).toArray()
  expect(delayed).toMatchObject(site.queueIds.map((id) => ({ id, data: 'waits' })))
  const errors = (await queue.jobs({ state: 'dead' }).toArray()).map(({ error }) => /written\/\d+/.exec(error!)?.[0])
  expect(errors.sort()).toEqual(site.queueIds.toSorted())
}

export async function report(site: Site, command: string) {
  return JSON.parse((await runningHost(site).coppice([command, '-o', 'json'])).out)
}

export async function votersOf(site: Site): Promise<Host[]> {
  const { voters } = JSON.parse(await succeeds(runningHost(site), 'size', '-o', 'json'))
  return site.hosts.filter((host) => voters.includes(serversOf(host)[0].id))
}

/** Waits until the voters and members of the size answer, and the cluster states the tolerance of that size. */
export function untilWhole(site: Site): Promise<void> {
  return eventually('whole cluster', async () => {
    const { processes, failureTolerance } = await report(site, 'status')
    const roles: string[] = processes.map(({ role }: { role: string }) => role)
    expect(roles.filter((role) => /^(leader|configsvc|primary|backup)$/.test(role))).toHaveLength(2 * site.size)
    expect(roles.filter((role) => role === 'spare')).toHaveLength(site.hosts.length - site.size)
    expect(failureTolerance.hosts).toBe((site.size - 1) / 2)
  })
}

export async function restartAll(site: Site): Promise<void> {
  for (const host of site.hosts) {
    await host.stop()
    host.command = site.command
    await host.start(['run', '-o', 'json'])
  }
}

export function pick<T>(site: Site, items: readonly T[]): T {
  return items[Math.floor(site.random() * items.length)]!
}

export function fileWith(site: Site, name: string, text: string): string {
  writeFileSync(join(site.cluster.dir, name), text)
  return join(site.cluster.dir, name)
}

/** Presents a certificate, or else the token. Resolves with the HTTP status, or with the code of a connection error. */
export function post(
  site: Site,
  address: string,
  path: string,
  body: object,
  as?: Identity,
): Promise<number | string | undefined> {
  const caller = as === undefined ? { headers: { authorization: site.token } } : { cert: as.chain, key: as.key }
  const ca = serversOf(runningHost(site))[1].credentials.roots
  return new Promise((resolve) => {
    request(`https://${address}${path}`, { method: 'POST', agent: false, ca, ...caller })
      .on('response', (response) => resolve(response.resume().statusCode))
      .on('error', ({ code }: NodeJS.ErrnoException) => resolve(code))
      .end(JSON.stringify(body))
  })
}

export function runningHost(site: Site): Host {
  return site.hosts.find(({ isRunning }) => isRunning)!
}

export function addHost(site: Site, args: readonly string[], stdin = ''): Promise<string> {
  const host = site.cluster.addHost({ prefix: site.environment, command: site.command })
  site.hosts.push(host)
  site.started++
  return host.start([...args, '--listen', `127.0.0.${site.started}:${site.port}`, '-o', 'json'], { stdin })
}

async function resize(site: Site, size: number): Promise<void> {
  while (site.hosts.length < size) await joinHost(site)
  await succeeds(runningHost(site), 'size', String(size))
  site.size = size
  // A host stops its config server some seconds after that server has lost its vote.
  const voters = await votersOf(site)
  for (const [{ address }] of site.hosts.filter((host) => !voters.includes(host)).map(serversOf))
    await eventually('idle', async () => expect(await post(site, address, '/door', {})).toBe('ECONNREFUSED'))
}

async function replaceHost(site: Site): Promise<void> {
  const needed = site.size === 1 ? await votersOf(site) : []
  const others = site.hosts.filter((host) => !needed.includes(host))
  const lost = pick(site, others)
  const [, { id }] = serversOf(lost)
  await lost.remove()
  site.hosts = site.hosts.filter((host) => host !== lost)
  await succeeds(runningHost(site), 'host', 'remove', id)
  await joinHost(site)
}

export async function rotateCa(site: Site): Promise<void> {
  const voter = pick(site, await votersOf(site))
  site.oldServers.push(...serversOf(voter).map(({ credentials }) => identityOf(credentials)))
  await succeeds(voter, 'certs', 'rotate-ca')
  await succeeds(voter, 'certs', 'rotate-ca', '--drop-old')
  await eventually('common CA', () => expect(trustedCas(site)).toHaveLength(1))
}

/** The different sets of CAs that the servers trust. */
export function trustedCas(site: Site): string[] {
  return [...new Set(site.hosts.flatMap(serversOf).map(({ credentials }) => credentials.rootFingerprints.join()))]
}

async function changeUsersCa(site: Site): Promise<void> {
  const ca = await TestCa.create(`users ${site.users.length}`)
  await succeeds(pick(site, site.hosts), 'certs', 'client-ca', '--add', fileWith(site, 'users.crt', ca.pem))
  for (const old of site.users.slice(-1))
    await succeeds(pick(site, site.hosts), 'certs', 'client-ca', '--remove', old.ca)
  site.users.push({ ...(await ca.issue('root')), ca: ca.fingerprint })
}

async function restore(site: Site): Promise<void> {
  const file = join(site.cluster.dir, `backup-${site.started}`)
  await succeeds(pick(site, await votersOf(site)), 'backup', file, '--plaintext-ca-key')
  await Promise.all(site.hosts.splice(0).map((host) => host.remove()))
  await addHost(site, ['init', '--restore', file])
  site.size = Math.max(3, site.size)
  while (site.hosts.length < site.size) await joinHost(site)
}

function install(site: Site, command: string, ...environment: string[]): Promise<void> {
  site.command = command
  site.environment.splice(0, Infinity, ...environment)
  return restartAll(site)
}
