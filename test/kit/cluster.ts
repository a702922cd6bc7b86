// A cluster of real processes, with a temporary directory. `Cluster.start` runs config servers on several loopback
// addresses, replicas and spares. `new Cluster()` is empty, for a test that adds its own servers or hosts.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type AdminClient, connectAdmin } from '@coppice/clerk'
import { connect, type Db, type DbOptions } from '@coppice/vkv'
import { COMMAND } from './command.mjs'
import { Host, type HostOptions } from './host.ts'
import { freeAddress } from './ports.mjs'
import { until } from './wait.mjs'

const CLIENT = { connect, connectAdmin }

export interface Placement {
  /** The directory below which the data is stored. */
  parent?: string | undefined
  /** Gives each server a session of its own, and so its own share of the CPU. */
  detached?: boolean | undefined
  /** Puts a proxy before each server. */
  forward?: ((outer: string, inner: string, pid: number) => Promise<void>) | undefined
}

export interface ClusterOptions extends Placement {
  configServers?: number | undefined
  /** The number of replicas, including spares. */
  replicas?: number | undefined
  wanted?: number | undefined
  /** The coppice command of all servers, such as that of an earlier release. */
  command?: string | undefined
  /** The client library, if the servers are too old for today's. */
  client?: typeof CLIENT | undefined
  /** Further flags for every replica. */
  replicaFlags?: readonly string[] | undefined
  /** By id, scripts that take the options of `coppice server replica`. */
  scripts?: Readonly<Record<string, string>> | undefined
}

type Liveness = { groups: Record<string, { members: string[]; up: string[]; eligible: string[] }> }

export class Cluster {
  readonly dir: string
  readonly wanted: number
  configServers: Host[] = []
  replicas: Host[] = []
  readonly #options: ClusterOptions
  readonly #hosts: Host[] = []
  readonly #dbs: Db[] = []
  #command: string
  #client: typeof CLIENT
  #adminClient: AdminClient | undefined

  constructor(options: ClusterOptions = {}) {
    this.dir = mkdtempSync(join(options.parent ?? tmpdir(), 'coppice-process-'))
    this.wanted = options.wanted ?? 3
    this.#options = options
    this.#command = options.command ?? COMMAND
    this.#client = options.client ?? CLIENT
  }

  /** Resolves once the group runs with `wanted` members, and every spare has registered. */
  static async start(options: ClusterOptions = {}): Promise<Cluster> {
    const cluster = new Cluster(options)
    try {
      await cluster.#addConfigServers(options.configServers ?? 3)
      for (let i = 1; i <= (options.replicas ?? 4); i++) await cluster.addReplica(`r${i}`)
      await Promise.all(cluster.processes.map((process) => startPlaced(process, options)))
      await cluster.#registered()
      await cluster.whole()
      return cluster
    } catch (error) {
      await cluster.stop()
      throw error
    }
  }

  get processes() {
    return [...this.configServers, ...this.replicas]
  }
  get addresses() {
    return this.configServers.map(({ address }) => address)
  }
  get admin() {
    return (this.#adminClient ??= this.#client.connectAdmin(this.addresses, { timeout: '30s' }))
  }

  /** Opens a connection that is closed with the cluster. */
  async connect(options: DbOptions = {}) {
    const db = await this.#client.connect(this.addresses, { timeout: '60s', ...options })
    this.#dbs.push(db)
    return db
  }

  byId(id: string) {
    const found = this.processes.find((process) => process.id === id)
    if (found === undefined) throw new Error(`no server ${id}`)
    return found
  }

  view() {
    return this.admin.getGroup()
  }
  async members() {
    return (await this.view()).state.members.map((id) => this.byId(id))
  }
  async primary() {
    return this.byId((await this.view()).state.members[0]!)
  }
  /** The config server that leads; waits for an election. */
  leader() {
    return until('config leader', async () => {
      for (const server of this.configServers) {
        if (!server.isRunning) continue
        const status = await this.admin.status(server.address, 'config', { timeout: 1_000 }).catch(() => undefined)
        if (status?.role === 'leader') return server
      }
      return undefined
    })
  }

  /** Waits until `wanted` members (or exactly `ids`) are running and serve the newest epoch. Resolves with the epoch. */
  whole(ids?: readonly string[]) {
    return until(`group of ${ids?.join(', ') ?? this.wanted}`, async () => {
      const { epoch, members } = (await this.view()).state
      if (ids === undefined ? members.length !== this.wanted : members.join() !== ids.join()) return undefined
      const roles = await Promise.all(members.map((id) => this.#roleOf(this.byId(id), epoch)))
      return roles.every((role, i) => role === (i === 0 ? 'primary' : 'backup')) ? epoch : undefined
    })
  }

  /**
   * Waits until the group has `wanted` members and the config leader would accept every other running replica as a
   * member. A stall can remove a member, and the leader hears of a restarted replica only some time after it listens.
   */
  settled() {
    return until('group with all its members and spares', async () => {
      const { group, epoch, members } = (await this.view()).state
      const response = await fetch(`http://${(await this.leader()).address}/liveness`)
      const seen = ((await response.json()) as Liveness).groups[group]
      if (seen === undefined || members.length !== this.wanted || seen.members.join() !== members.join())
        return undefined
      const spares = this.replicas.filter(({ id, isRunning }) => isRunning && !members.includes(id)).map(({ id }) => id)
      const areMembersUp = members.every((id) => this.byId(id).isRunning && seen.up.includes(id))
      return areMembersUp && spares.every((id) => seen.eligible.includes(id)) && { epoch, members, spares }
    })
  }

  /** The members of an epoch, which a failover may have ended since. */
  membersIn(epoch: number) {
    return until(`epoch ${epoch}`, async () => {
      const { history } = (await this.view()).state
      return history.find((each) => each.epoch === epoch)?.members
    })
  }

  async #registered() {
    await until('registration of all replicas', async () => {
      const { servers } = (await this.view()).state
      return this.replicas.every(({ id }) => servers.some((server) => server.id === id))
    })
  }

  async #roleOf(replica: Host, epoch: number) {
    if (!replica.isRunning) return undefined
    const status = await this.admin.status(replica.address, 'replica', { timeout: 1_000 })
    return status.epoch === epoch ? status.role : undefined
  }

  async #addConfigServers(count: number) {
    // Linux has many loopback addresses, which stand for separate hosts.
    const host = (i: number) => (process.platform === 'linux' ? `127.0.0.${i}` : '127.0.0.1')
    const peers = []
    for (let i = 1; i <= count; i++) peers.push({ id: `c${i}`, address: await freeAddress(host(i)) })
    for (const { id, address } of peers)
      this.addServer(id, address, ['--peers', named(peers), '--wanted', String(this.wanted)])
  }

  /** Adds a host without starting it. It is removed with the cluster. */
  addHost(options?: HostOptions): Host {
    const host = new Host(options)
    this.#hosts.push(host)
    return host
  }

  /** Adds a server without starting it. See `Host.server`. */
  addServer(id: string, address: string, flags: readonly string[], options?: HostOptions): Host {
    const server = Host.server(this.dir, id, address, flags, { command: this.#command, ...options })
    ;(server.kind === 'config' ? this.configServers : this.replicas).push(server)
    return server
  }

  /** Starts a config server that waits to be added to the cluster. It is given only the `running` addresses. */
  async joinConfigServer(id: string, running: readonly string[]) {
    const server = this.addServer(id, await freeAddress(), ['--join', running.join()])
    await server.start()
    return server
  }

  /** Adds a replica without starting it. `config` is the value of its flag --config. */
  async addReplica(id: string, config = named(this.configServers)) {
    const { replicaFlags = [], scripts = {} } = this.#options
    const address = await freeAddress()
    const replica = this.addServer(id, address, ['--advertise', address, '--config', config, ...replicaFlags])
    if (scripts[id] !== undefined) runScript(replica, scripts[id])
    return replica
  }

  /**
   * A new cluster at the old addresses: nothing is left on the disks but what `fill` puts there, for the
   * replica that starts before the others.
   */
  async beginAnew(first: Host, fill: () => unknown) {
    await Promise.all(this.processes.map((process) => process.kill()))
    for (const { dataDir } of this.processes) rmSync(dataDir, { recursive: true, force: true })
    await fill()
    this.forgetClusterId()
    await Promise.all([...this.configServers, first].map((process) => process.start()))
    await Promise.all(this.replicas.filter((each) => each !== first).map((process) => process.start()))
    await this.#registered()
    await this.whole()
  }

  /** Lets `admin` reach the servers after they have got another cluster id. */
  forgetClusterId() {
    this.#adminClient?.close()
    this.#adminClient = undefined
  }

  /** Stops a server with SIGTERM, and starts it again with another coppice command. */
  async upgrade(id: string, command: string) {
    const server = this.byId(id)
    await server.stop()
    server.command = command
    await server.start()
  }

  /**
   * Closes the clients, kills all servers, and starts them with today's command. This upgrades a cluster of any release.
   * `started` are the servers that are started.
   */
  async restartAll(started: readonly Host[] = this.processes) {
    await this.#closeAndKill()
    for (const server of this.processes) if (server.command === this.#command) server.command = COMMAND
    this.#command = COMMAND
    this.#client = CLIENT
    await Promise.all(started.map((process) => process.start()))
  }

  /** Ends all servers and hosts, and removes their data. */
  async stop() {
    await this.#closeAndKill()
    await Promise.all(this.#hosts.map((host) => host.remove()))
    rmSync(this.dir, { recursive: true, force: true })
  }

  async #closeAndKill() {
    this.#adminClient?.close()
    this.#adminClient = undefined
    await Promise.all(this.#dbs.splice(0).map((db) => db.close().catch(() => undefined)))
    await Promise.all(this.processes.map((process) => process.kill()))
  }
}

const named = (servers: readonly Pick<Host, 'id' | 'address'>[]) =>
  servers.map(({ id, address }) => `${id}=${address}`).join()

/** Makes a replica run a script that takes the options of `coppice server replica`. */
export function runScript(replica: Host, script: string): void {
  replica.command = script
  replica.args.splice(0, 2)
}

/** With `forward`, the server listens elsewhere, and the proxy takes its address. */
async function startPlaced(server: Host, { forward, detached = false }: Placement) {
  server.detached = detached
  if (forward === undefined) return void (await server.start())
  const inner = await freeAddress()
  server.args.push('--listen', inner, '--advertise', server.address)
  await Promise.all([server.start(), forward(server.address, inner, server.pid)])
}
