// A cluster of separately started servers: config servers on several loopback addresses, replicas and spares.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connectAdmin } from '@coppice/clerk'
import { connect } from '@coppice/vkv'
import { COMMAND } from './command.mjs'
import { freeAddress } from './ports.mjs'
import { ServerProcess } from './server-process.mjs'
import { until } from './wait.mjs'

const CLIENT = { connect, connectAdmin }

/**
 * @typedef {object} Placement
 * @property {string} [parent] The directory below which the data is stored.
 * @property {boolean} [detached] Gives each server a session of its own, and so its own share of the CPU.
 * @property {(outer: string, inner: string, pid: number) => Promise<void>} [forward] Puts a proxy before each server.
 */
/**
 * @typedef {object} ClusterOptions
 * @property {number} [configServers]
 * @property {number} [replicas] The number of replicas, including spares.
 * @property {number} [wanted]
 * @property {string} [command] The coppice command of all servers, such as that of an earlier release.
 * @property {typeof CLIENT} [client] The client library, if the servers are too old for today's.
 * @property {readonly string[]} [replicaFlags] Further flags for every replica.
 * @property {Readonly<Record<string, string>>} [scripts] By id, scripts that take the options of `coppice server replica`.
 */

export class Cluster {
  /** @type {ServerProcess[]} */
  configServers = []
  /** @type {ServerProcess[]} */
  replicas = []
  #command
  #client
  #scripts
  #replicaFlags
  #dbs = []
  /** @type {import('@coppice/clerk').AdminClient | undefined} */
  #adminClient

  /** @param {ClusterOptions & Placement} options */
  constructor(options) {
    this.dir = mkdtempSync(join(options.parent ?? tmpdir(), 'coppice-process-'))
    this.#command = options.command ?? COMMAND
    this.#client = options.client ?? CLIENT
    this.#replicaFlags = options.replicaFlags ?? []
    this.wanted = options.wanted ?? 3
    this.#scripts = options.scripts ?? {}
  }

  /**
   * Resolves once the group runs with `wanted` members, and every spare has registered.
   * @param {ClusterOptions & Placement} [options]
   */
  static async start(options = {}) {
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

  /**
   * Opens a connection that is closed with the cluster.
   * @param {import('@coppice/vkv').DbOptions} [options]
   */
  async connect(options = {}) {
    const db = await this.#client.connect(this.addresses, { timeout: '60s', ...options })
    this.#dbs.push(db)
    return db
  }

  byId(id) {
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
    return this.byId((await this.view()).state.members[0])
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

  /**
   * Waits until `wanted` members (or exactly `ids`) are running and serve the newest epoch. Resolves with the epoch.
   * @param {readonly string[]} [ids]
   */
  whole(ids) {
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
      const seen = (await response.json()).groups[group]
      if (seen === undefined || members.length !== this.wanted || seen.members.join() !== members.join())
        return undefined
      const spares = this.replicas.filter(({ id, isRunning }) => isRunning && !members.includes(id)).map(({ id }) => id)
      const areMembersUp = members.every((id) => this.byId(id).isRunning && seen.up.includes(id))
      return areMembersUp && spares.every((id) => seen.eligible.includes(id)) && { epoch, members, spares }
    })
  }

  /** The members of an epoch, which a failover may have ended since. */
  membersIn(epoch) {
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

  async #roleOf(replica, epoch) {
    if (!replica.isRunning) return undefined
    const status = await this.admin.status(replica.address, 'replica', { timeout: 1_000 })
    return status.epoch === epoch ? status.role : undefined
  }

  async #addConfigServers(count) {
    // Linux has many loopback addresses, which stand for separate hosts.
    const host = (i) => (process.platform === 'linux' ? `127.0.0.${i}` : '127.0.0.1')
    const peers = []
    for (let i = 1; i <= count; i++) peers.push({ id: `c${i}`, address: await freeAddress(host(i)) })
    const named = peers.map(({ id, address }) => `${id}=${address}`).join(',')
    for (const { id, address } of peers) {
      const dataDir = join(this.dir, id)
      const args = [
        '--id',
        id,
        '--listen',
        address,
        '--peers',
        named,
        '--data',
        dataDir,
        '--wanted',
        String(this.wanted),
      ]
      this.configServers.push(
        new ServerProcess({ id, kind: 'config', address, dataDir }, [this.#command, 'server', 'configsvc', ...args]),
      )
    }
  }

  /** Starts a config server that waits to be added to the cluster. It is given only the `running` addresses. */
  async joinConfigServer(id, running) {
    const address = await freeAddress()
    const dataDir = join(this.dir, id)
    const args = ['--id', id, '--listen', address, '--join', running.join(','), '--data', dataDir]
    const server = new ServerProcess({ id, kind: 'config', address, dataDir }, [
      this.#command,
      'server',
      'configsvc',
      ...args,
    ])
    this.configServers.push(server)
    await server.start()
    return server
  }

  /** Adds a replica without starting it. `config` is the value of its flag --config. */
  async addReplica(id, config = this.configServers.map((server) => `${server.id}=${server.address}`).join(',')) {
    const address = await freeAddress()
    const dataDir = join(this.dir, id)
    const args = ['--id', id, '--listen', address, '--advertise', address, '--config', config, '--data', dataDir]
    args.push(...this.#replicaFlags)
    const script = this.#scripts[id]
    const command = script === undefined ? [this.#command, 'server', 'replica', ...args] : [script, ...args]
    const replica = new ServerProcess({ id, kind: 'replica', address, dataDir }, command)
    this.replicas.push(replica)
    return replica
  }

  /**
   * A new cluster at the old addresses: nothing is left on the disks but what `fill` puts there, for the
   * replica that starts before the others.
   */
  async beginAnew(first, fill) {
    await Promise.all(this.processes.map((process) => process.kill()))
    for (const { dataDir } of this.processes) rmSync(dataDir, { recursive: true, force: true })
    await fill()
    this.#adminClient?.close()
    this.#adminClient = undefined
    await Promise.all([...this.configServers, first].map((process) => process.start()))
    await Promise.all(this.replicas.filter((each) => each !== first).map((process) => process.start()))
    await this.#registered()
    await this.whole()
  }

  /** Stops a server with SIGTERM, and starts it again with another coppice command. */
  async upgrade(id, command) {
    const server = this.byId(id)
    await server.stop()
    server.command[0] = command
    await server.start()
  }

  /**
   * Closes the clients, kills all servers, and starts them with today's command. This upgrades a cluster of any release.
   * @param {readonly ServerProcess[]} [started] The servers that are started. Default: all.
   */
  async restartAll(started = this.processes) {
    await this.#closeAndKill()
    for (const { command } of this.processes) if (command[0] === this.#command) command[0] = COMMAND
    this.#command = COMMAND
    this.#client = CLIENT
    await Promise.all(started.map((process) => process.start()))
  }

  /** Kills all servers, and removes their data. */
  async stop() {
    await this.#closeAndKill()
    rmSync(this.dir, { recursive: true, force: true })
  }

  async #closeAndKill() {
    this.#adminClient?.close()
    this.#adminClient = undefined
    await Promise.all(this.#dbs.splice(0).map((db) => db.close().catch(() => undefined)))
    await Promise.all(this.processes.map((process) => process.kill()))
  }
}

/** With `forward`, the server listens elsewhere, and the proxy takes its address. */
async function startPlaced(server, { forward, detached = false }) {
  server.detached = detached
  if (forward === undefined) return server.start()
  const inner = await freeAddress()
  server.command.push('--listen', inner, '--advertise', server.address)
  await Promise.all([server.start(), forward(server.address, inner, server.pid)])
}
