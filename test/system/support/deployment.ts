// A production deployment: three hosts in network namespaces that share one backup location, a spare
// host for experiments, and an application. It records every acknowledged write, and follows printed advice literally.
import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Authority } from '@coppice/server/authority'
import { Credentials } from '@coppice/runtime'
import { readMachine } from '@coppice/server/internal/host'
import { expect } from 'vitest'
import { COMMAND, type Ran, runCommand, runNode } from '../../kit/command.mjs'
import { pause, until } from '../../kit/index.mjs'
import { Host } from './host.ts'
import type { Network } from './network.ts'

export const SLOTS = [1, 2, 3] as const
export const LAB = 4
const APPLICATION = 5
/** The number of namespaces that a deployment needs. */
export const DEPLOYMENT_SIZE = 5
const SKEWED_CLOCK = fileURLToPath(new URL('skewed-clock.cjs', import.meta.url))
const SETTLE_MS = 180_000

export class Deployment {
  readonly dir = mkdtempSync(join(tmpdir(), 'coppice-prod-'))
  readonly location = join(this.dir, 'backups/')
  readonly identity = join(this.dir, 'backup.key')
  /** The host at each address. A slot is empty after its directory was deleted. */
  readonly hosts = new Map<number, Host>()
  /** Hosts whose address another one has taken over. They are switched off. */
  readonly displaced = new Map<Host, number>()
  readonly acknowledged: string[] = []
  /** The keys in the exports that messages have asked for. */
  readonly exported = new Set<string>()
  recipient = ''
  readonly #network: Network
  /** The prefix that runs a command in each slot. Hosts share these arrays, so a change applies to their next process. */
  readonly #prefixes = new Map<number, string[]>()
  readonly #all: Host[] = []
  readonly #cas = new Set<string>()
  #token = ''
  #writes = 0

  constructor(network: Network) {
    this.#network = network
  }

  async start(backupEvery: string): Promise<void> {
    this.recipient = (await runCommand(['backup', 'keygen', this.identity])).out.trim()
    const settings = { TO: this.location, ENCRYPT_TO: this.recipient, EVERY: backupEvery, KEEP: '1' }
    const environment = Object.entries(settings).map(([name, value]) => `COPPICE_BACKUP_${name}=${value}`)
    for (const slot of [...SLOTS, LAB])
      this.#prefixes.set(slot, [...this.#network.on(slot), 'env', '-C', this.dir, ...environment])
    const first = this.newHost(1)
    const line = await first.start(['init', '--listen', this.addressOf(1)])
    // The token comes first, so that it is in the first backups of the other hosts.
    const created = await first.coppice(['token', 'create', 'shop', '--scope', 'read,write', '--timeout', '60s'])
    expect(created.code, created.err).toBe(0)
    this.#token = created.out.trim()
    await this.join(2, line)
    await this.join(3, line)
    await this.untilWhole()
  }

  async untilWhole(): Promise<void> {
    await this.#until('three members and three config servers', async () => {
      const { processes = [] } = await this.#statusOn(this.running[0]!)
      return processes.filter(({ role }) => ['leader', 'configsvc', 'primary', 'backup'].includes(role)).length === 6
    })
    // A config server receives the CA's key only after it has been added.
    for (const { dataDir } of this.running) {
      const dir = join(dataDir, readMachine(dataDir)!.configServer.id)
      await until("the CA's key on each host", async () => (await Authority.open(dir)).ready, SETTLE_MS)
    }
  }

  async remove(): Promise<void> {
    this.heal()
    await Promise.all(this.#all.map((host) => host.remove()))
    rmSync(this.dir, { recursive: true, force: true })
  }

  addressOf(slot: number): string {
    return this.#network.addressOf(slot)
  }

  /** A host with an empty data directory, which the deployment does not know as the slot's host. */
  emptyHost(slot: number, hasBackups = true): Host {
    const host = new Host(hasBackups ? this.#prefixes.get(slot)! : this.#network.on(slot))
    this.#all.push(host)
    return host
  }

  /** A host with an empty data directory. The slot's previous host must be switched off. */
  newHost(slot: number): Host {
    const host = this.emptyHost(slot)
    const previous = this.hosts.get(slot)
    if (previous !== undefined) this.displaced.set(previous, slot)
    if (slot !== LAB) this.hosts.set(slot, host)
    return host
  }

  /** Removes the servers of deleted hosts from the cluster, as the runbook for a lost host says. */
  async #removeLost(): Promise<void> {
    const host = this.running[0]!
    const machines = this.running.map(({ dataDir }) => readMachine(dataDir)!)
    const present = machines.flatMap(({ replica, configServer }) => [replica.id, configServer.id])
    const { processes = [] } = await this.#statusOn(host)
    const lost = processes.map(({ id }) => id).filter((id) => !present.includes(id))
    if (lost.length === 0) return
    const { code, err } = await host.coppice(['host', 'remove', ...lost, '--timeout', '60s'])
    expect(code, err).toBe(0)
  }

  async invite(host: Host): Promise<string> {
    return (await host.coppice(['invite'])).out.trim()
  }

  async join(slot: number, line: string): Promise<void> {
    await this.newHost(slot).start(['join', '--listen', this.addressOf(slot)], line)
  }

  get running(): Host[] {
    return [...this.hosts.values()].filter((host) => host.isRunning)
  }

  async #statusOn(host: Host): Promise<{ processes?: { id: string; role: string }[] }> {
    return JSON.parse((await host.coppice(['status', '-o', 'json'])).out || '{}')
  }

  /** Sets the clock of the processes that start in this slot from now on. */
  skew(slot: number, ms: number): void {
    this.setVariables(slot, `NODE_OPTIONS=--require=${SKEWED_CLOCK}`, `SKEW_MS=${ms}`)
  }

  /** Adds NAME=VALUE to the environment of the processes that start in this slot from now on. */
  setVariables(slot: number, ...variables: string[]): void {
    this.#prefixes.get(slot)!.push(...variables)
  }

  /** Silently drops all packets between this host and the other hosts. The application still reaches all of them. */
  partition(slot: number): void {
    const nowhere = ['lladdr', '02:00:00:00:00:99', 'nud', 'permanent', 'dev', 'eth0']
    for (const other of SLOTS.filter((each) => each !== slot)) {
      this.#neighbours(slot, 'replace', this.addressOf(other), ...nowhere)
      this.#neighbours(other, 'replace', this.addressOf(slot), ...nowhere)
    }
  }

  heal(): void {
    for (const slot of SLOTS) this.#neighbours(slot, 'flush', 'dev', 'eth0', 'nud', 'permanent')
  }

  #neighbours(slot: number, ...args: string[]): void {
    const [command, ...prefix] = this.#network.on(slot)
    execFileSync(command!, [...prefix, 'ip', 'neighbour', ...args], { stdio: 'pipe' })
  }

  /** The number of recoveries that have replaced the data of this host. */
  recoveriesOf({ dataDir }: Host): number {
    const names = readdirSync(join(dataDir, readMachine(dataDir)!.replica.id))
    return names.filter((name) => name.startsWith('before-recovery')).length
  }

  /** The fingerprint of the host's newest CA. */
  caOf({ dataDir }: Host): string | undefined {
    const replica = readMachine(dataDir)?.replica.id
    return replica && Credentials.open(join(dataDir, replica))?.rootFingerprints.at(-1)
  }

  /** Runs a command as a new client whose URL names these hosts, and every CA that the deployment has had. */
  asApplication(args: readonly string[], slots: readonly number[] = SLOTS): Promise<Ran> {
    for (const host of this.running) this.#cas.add(this.caOf(host)!)
    const url = `coppice://${slots.map((slot) => `${this.addressOf(slot)}:7101`).join()}?ca=${[...this.#cas].join()}`
    return runNode(
      [COMMAND, ...args],
      { env: { COPPICE_URL: url, COPPICE_TOKEN: this.#token } },
      this.#network.on(APPLICATION),
    )
  }

  /** Writes a new key. Returns whether the write was acknowledged. */
  async write(slots: readonly number[] = SLOTS, timeout = '4s'): Promise<boolean> {
    const key = `order/${++this.#writes}`
    const { code } = await this.asApplication(['kv', 'put', key, 'paid', '--timeout', timeout], slots)
    if (code === 0) this.acknowledged.push(key)
    return code === 0
  }

  async keys(): Promise<string[]> {
    const { code, out, err } = await this.asApplication(['kv', 'ls', '--timeout', '60s'])
    expect(code, err).toBe(0)
    return out.match(/\b(order|lab)\/\d+/g) ?? []
  }

  /** Starts a stopped host. If it says that a recovery was interrupted, completes that recovery, as the message asks. */
  async boot(host: Host): Promise<void> {
    const before = host.err.length
    // A fenced host ends at once, and is dealt with by `retire`.
    await host.start(['run']).catch(() => undefined)
    if (!host.err.slice(before).includes('Run "coppice recover" again')) return
    if ((await host.coppice(['recover', '--no-start'])).code === 0) await this.boot(host)
  }

  /** Lets all hosts reach each other, and waits until those that still run form one cluster that accepts writes. */
  async settle(): Promise<void> {
    this.heal()
    await Promise.all([...this.hosts.values()].filter((host) => !host.isRunning).map((host) => this.boot(host)))
    await this.#until('single cluster', async () => {
      // The application is the only one that may see a restored cluster and its predecessor.
      const isWritten = await this.write()
      const hosts = this.running
      const ids = new Set(await Promise.all(hosts.map((host) => this.clusterOf(host))))
      const isSingle = ids.size === 1 && !ids.has(undefined) && hosts.every((host) => host.isRunning)
      // A successor begins with one host. Two are left if the cluster has outlived a restore at the third one's address.
      if (isSingle && hosts.length === 2 && this.displaced.size > 0) await this.#removeLost()
      return isWritten && isSingle
    })
  }

  /** The cluster of the host's own replica, whichever cluster its config servers may lead to. */
  async clusterOf(host: Host): Promise<string | undefined> {
    const { replica } = readMachine(host.dataDir)!
    const { out } = await runNode(['-e', ASK_CLUSTER, replica.address], {}, this.#network.on(APPLICATION))
    return out.trim() || undefined
  }

  /**
   * Asks a stopped host what it holds, runs the export command if it prints one, and then deletes the host's directory,
   * which is worse than any message advises. Returns what the host said.
   */
  async retire(host: Host): Promise<string> {
    const slot = this.displaced.get(host) ?? [...this.hosts].find(([, each]) => each === host)![0]
    // A displaced host cannot start, and so is never fenced. The runbook exports from it without asking.
    const command = `coppice recover --export stranded-writes --data ${host.dataDir}`
    const output = this.displaced.has(host) ? command : (await host.coppice(['doctor'])).out
    const printed = /coppice (recover --export [^"]+)/.exec(output)?.[1]
    if (printed !== undefined) {
      const into = join(this.dir, 'stranded-writes')
      rmSync(into, { recursive: true, force: true })
      const { code, err } = await runNode([COMMAND, ...printed.split(' ')], {}, this.#prefixes.get(slot))
      expect(code, err).toBe(0)
      const file = join(into, 'main.jsonl')
      for (const line of existsSync(file) ? readFileSync(file, 'utf8').split('\n').filter(Boolean) : [])
        this.exported.add(JSON.parse(line).key)
    }
    await host.remove()
    if (!this.displaced.delete(host)) this.hosts.delete(slot)
    return output
  }

  /** The ids of the clusters that have a file in the backup location. */
  get backedUp(): string[] {
    return this.backedUpIn('')
  }

  /** The same for one replica's folder. */
  backedUpIn(folder: string): string[] {
    const dir = join(this.location, folder)
    const names = existsSync(dir) ? readdirSync(dir, { recursive: true, encoding: 'utf8' }) : []
    return [...new Set(names.flatMap((name) => /Z_([^_]+)_n.*\.backup(\.age)?$/.exec(name)?.[1] ?? []))]
  }

  /** Each check starts processes, so the checks are paced. */
  #until(what: string, check: () => Promise<boolean>): Promise<unknown> {
    return until(what, async () => (await check()) || pause(1_000).then(() => false), SETTLE_MS)
  }
}

const ASK_CLUSTER = `
  const [host, port] = process.argv[1].split(':')
  const options = { host, port, path: '/succession', method: 'POST', rejectUnauthorized: false, timeout: 5000 }
  require('node:https')
    .request(options, (response) => response.on('data', (data) => console.log(/"clusterId": ?"([^"]*)/.exec(data)?.[1] ?? '')))
    .on('timeout', () => process.exit())
    .on('error', () => process.exit())
    .end('{"clusterId":"","notices":[]}')`
