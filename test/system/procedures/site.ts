// Secured hosts, each on a loopback address of its own, and the manual's procedures on them.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { request } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Credentials } from '@coppice/runtime'
import { readMachine } from '@coppice/server/internal/host'
import { connect } from '@coppice/vkv'
import { expect, onTestFinished } from 'vitest'
import { TestCa } from '../../runtime/support/tls-kit.ts'
import { COMMAND } from '../../kit/command.mjs'
import { freeAddress, pause, until } from '../../kit/index.mjs'
import { Host } from '../support/host.ts'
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

export class Site {
  hosts: Host[] = []
  size = 3
  /** The URL that `init` has printed. */
  url = ''
  token = ''
  /** Certificates of servers from CAs that have been dropped. */
  readonly oldServers: Identity[] = []
  /** A certificate of the user root from each CA of users. Only the last CA is still trusted. */
  readonly users: (Identity & { readonly ca: string })[] = []
  readonly written: string[] = []
  protected readonly dir = mkdtempSync(join(tmpdir(), 'coppice-procedures-'))
  readonly #random: () => number
  readonly #first: string
  /** The prefix of every command on the hosts, which they share. It sets the hold. */
  readonly #environment: string[] = []
  #command: string
  #port = ''
  #started = 0
  #hasQuota = false
  #queueSteps = 0

  /** The hosts run `release` until they are upgraded. */
  constructor(random: () => number, release?: string) {
    this.#random = random
    this.#first =
      release === undefined ? COMMAND : join(unpackPackages(this.dir, release), '@coppice/cli/bin/coppice.js')
    this.#command = this.#first
    onTestFinished(async () => {
      await Promise.all(this.hosts.map((host) => host.remove()))
      rmSync(this.dir, { recursive: true })
    })
  }

  async start(flagsOf: (index: number) => string[] = () => []): Promise<void> {
    this.#port = (await freeAddress()).split(':')[1]!
    ;({ url: this.url, token: this.token } = JSON.parse(await this.add(['init', ...flagsOf(0)])))
    for (const index of [1, 2]) await this.join(...flagsOf(index))
    await this.untilWhole()
    const calls = {
      'user/add': { name: 'root', options: { no_password: true } },
      'user/grant': { user: 'root', role: 'root' },
    }
    for (const [path, body] of Object.entries(calls))
      expect(await this.post(serversOf(this.hosts[0]!)[1].address, `/v3/auth/${path}`, body)).toBe(200)
  }

  async join(...flags: string[]): Promise<void> {
    await this.add(['join', ...flags], await succeeds(this.hosts[0]!, 'invite'))
  }

  async run(procedure: Procedure): Promise<void> {
    await {
      size1: () => this.#resize(1),
      size3: () => this.#resize(3),
      size5: () => this.#resize(5),
      replace: () => this.#replaceHost(),
      rotate: () => this.rotateCa(),
      users: () => this.#changeUsersCa(),
      restore: () => this.#restore(),
      upgrade: () => this.#install(COMMAND),
      hold: () => this.#install(COMMAND, 'env', `COPPICE_HOLD_VERSION=${PREVIOUS}`),
      downgrade: () => this.#install(this.#first),
    }[procedure]()
    await this.untilWhole()
    await this.write()
    await expectNoAdvice(this.hosts)
  }

  async write(): Promise<void> {
    const key = `written/${this.written.length}`
    // The key comes last, so a standby that has it has the jobs too.
    if (this.#hasQueues) await this.#checkQueue(key)
    await succeeds(this.running, 'kv', 'put', key, 'yes')
    this.written.push(key)
    await this.#checkQuota()
  }

  /** A quota is set once. It and its usage must outlast every procedure. */
  async #checkQuota(): Promise<void> {
    if (!this.#hasQuota) await succeeds(this.running, 'quota', 'set', 'written/', '1MiB')
    this.#hasQuota = true
    const used = this.written.reduce((sum, key) => sum + key.length + 'yes'.length + 100, 0)
    const { quotas } = JSON.parse(await succeeds(this.running, 'quota', 'ls', '-o', 'json'))
    expect(quotas).toEqual([{ prefix: 'written/', limit: 2 ** 20, used }])
  }

  /** A group has queues once all its members run this release without a hold. */
  get #hasQueues(): boolean {
    return this.#command === COMMAND && this.#environment.length === 0
  }

  /** Each step leaves a delayed, a dead and a ready job, and completes the ready one of the step before. */
  async #checkQueue(id: string): Promise<void> {
    const ca = serversOf(this.running)[1].credentials.roots
    const db = await connect(`coppice://${(await this.voters()).map((host) => serversOf(host)[0].address).join()}`, {
      token: this.token,
      ca,
      timeout: STEP_MS,
    })
    try {
      const queue = db.queue<string>('steps', { attempts: 1 })
      await db.kv.json<number>().transact(async (t) => {
        await t.update('steps/begun', (begun = 0) => begun + 1)
        t.enqueue(queue, 'waits', { id, delay: '1d' })
        t.enqueue(queue, 'fails')
      })
      const worker = queue.work(({ data, complete }) =>
        data === 'fails' ? Promise.reject(new Error(id)) : complete(db.kv.txn().increment('steps/completed')),
      )
      await worker.idle({ timeout: STEP_MS })
      await worker.close()
      await queue.enqueue('runs')
      const steps = ++this.#queueSteps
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

  async report(command: string) {
    return JSON.parse((await this.running.coppice([command, '-o', 'json'])).out)
  }

  async voters(): Promise<Host[]> {
    const { voters } = JSON.parse(await succeeds(this.running, 'size', '-o', 'json'))
    return this.hosts.filter((host) => voters.includes(serversOf(host)[0].id))
  }

  /** Waits until the voters and members of the size answer, and the cluster states the tolerance of that size. */
  untilWhole(): Promise<void> {
    return eventually('whole cluster', async () => {
      const { processes, failureTolerance } = await this.report('status')
      const roles: string[] = processes.map(({ role }: { role: string }) => role)
      expect(roles.filter((role) => /^(leader|configsvc|primary|backup)$/.test(role))).toHaveLength(2 * this.size)
      expect(roles.filter((role) => role === 'spare')).toHaveLength(this.hosts.length - this.size)
      expect(failureTolerance.hosts).toBe((this.size - 1) / 2)
    })
  }

  async restartAll(): Promise<void> {
    for (const host of this.hosts) {
      await host.stop()
      host.command = this.#command
      await host.start(['run', '-o', 'json'])
    }
  }

  pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.#random() * items.length)]!
  }

  fileWith(name: string, text: string): string {
    writeFileSync(join(this.dir, name), text)
    return join(this.dir, name)
  }

  /** Presents a certificate, or else the token. Resolves with the HTTP status, or with the code of a connection error. */
  post(address: string, path: string, body: object, as?: Identity): Promise<number | string | undefined> {
    const caller = as === undefined ? { headers: { authorization: this.token } } : { cert: as.chain, key: as.key }
    const ca = serversOf(this.running)[1].credentials.roots
    return new Promise((resolve) => {
      request(`https://${address}${path}`, { method: 'POST', agent: false, ca, ...caller })
        .on('response', (response) => resolve(response.resume().statusCode))
        .on('error', ({ code }: NodeJS.ErrnoException) => resolve(code))
        .end(JSON.stringify(body))
    })
  }

  protected get running(): Host {
    return this.hosts.find(({ isRunning }) => isRunning)!
  }

  protected add(args: readonly string[], stdin?: string): Promise<string> {
    const host = new Host(this.#environment)
    host.command = this.#command
    this.hosts.push(host)
    this.#started++
    return host.start([...args, '--listen', `127.0.0.${this.#started}:${this.#port}`, '-o', 'json'], stdin)
  }

  async #resize(size: number): Promise<void> {
    while (this.hosts.length < size) await this.join()
    await succeeds(this.running, 'size', String(size))
    this.size = size
    // A host stops its config server some seconds after that server has lost its vote.
    const voters = await this.voters()
    for (const [{ address }] of this.hosts.filter((host) => !voters.includes(host)).map(serversOf))
      await eventually('idle', async () => expect(await this.post(address, '/door', {})).toBe('ECONNREFUSED'))
  }

  async #replaceHost(): Promise<void> {
    const needed = this.size === 1 ? await this.voters() : []
    const lost = this.pick(this.hosts.filter((host) => !needed.includes(host)))
    const [, { id }] = serversOf(lost)
    await lost.remove()
    this.hosts = this.hosts.filter((host) => host !== lost)
    await succeeds(this.running, 'host', 'remove', id)
    await this.join()
  }

  protected async rotateCa(): Promise<void> {
    const voter = this.pick(await this.voters())
    this.oldServers.push(...serversOf(voter).map(({ credentials }) => identityOf(credentials)))
    await succeeds(voter, 'certs', 'rotate-ca')
    await succeeds(voter, 'certs', 'rotate-ca', '--drop-old')
    await eventually('common CA', () => expect(this.trustedCas()).toHaveLength(1))
  }

  /** The different sets of CAs that the servers trust. */
  trustedCas(): string[] {
    return [...new Set(this.hosts.flatMap(serversOf).map(({ credentials }) => credentials.rootFingerprints.join()))]
  }

  async #changeUsersCa(): Promise<void> {
    const ca = await TestCa.create(`users ${this.users.length}`)
    await succeeds(this.pick(this.hosts), 'certs', 'client-ca', '--add', this.fileWith('users.crt', ca.pem))
    for (const old of this.users.slice(-1))
      await succeeds(this.pick(this.hosts), 'certs', 'client-ca', '--remove', old.ca)
    this.users.push({ ...(await ca.issue('root')), ca: ca.fingerprint })
  }

  async #restore(): Promise<void> {
    const file = join(this.dir, `backup-${this.#started}`)
    await succeeds(this.pick(await this.voters()), 'backup', file, '--plaintext-ca-key')
    await Promise.all(this.hosts.splice(0).map((host) => host.remove()))
    await this.add(['init', '--restore', file])
    this.size = Math.max(3, this.size)
    while (this.hosts.length < this.size) await this.join()
  }

  #install(command: string, ...environment: string[]): Promise<void> {
    this.#command = command
    this.#environment.splice(0, Infinity, ...environment)
    return this.restartAll()
  }
}
