// Starts all servers of a cluster in this process and waits until its group runs. The replicas host the same state
// machine and routes as production servers. Their disks, network and lifecycle are replaced, so that tests can inject faults.
import { hostConfigServer } from '@coppice/configsvc/server'
import { attachMonitor } from '@coppice/monitoring'
import { CoppiceError, type EventName, type NodeId } from '@coppice/protocol'
import { hostReplica, type HostReplicaOptions } from '@coppice/replica/server'
import { clearTimeout, setTimeout } from '@coppice/runtime'
import type { Logger } from '@coppice/runtime/server'
import { storeParts } from '@coppice/server/internal/store'
import { EmbeddedCluster } from './cluster.ts'
import { disksIn, type Disks } from './disks.ts'
import { Network } from './network.ts'
import { settingsOf, type EmbeddedLogLine, type EmbeddedOptions, type Group, type Settings } from './options.ts'
import { freeAddresses } from './ports.ts'
import { Server, type Process } from './server.ts'

/** Longest time from the start of the servers to a primary, ms. */
const FORM_MS = 30_000
const MiB = 1024 * 1024
/**
 * The log limits of in-memory replicas. The limits are small, because the log and its snapshot share the process's
 * memory with the application's tests. A history in files would grow to gigabytes, so it stays in the snapshots.
 */
const MEMORY_LOG = { snapshotEveryBytes: 16 * MiB, minLogBytesKept: 4 * MiB, hasJournalFiles: false }
/**
 * The clock error that the servers are configured with, in ms. The value is small because all servers share this
 * process's clock, and read that clock ten times a second.
 */
const ONE_CLOCK_ERROR_MS = 10

/** The number of recent log lines that are quoted in the error message if the cluster fails to start. */
const KEPT_LINES = 20

/**
 * Starts a cluster inside this process, with the production cores and clients on an in-memory network. Resolves when
 * the group accepts writes. Fails with INVALID_ARGUMENT for invalid options, with a StartupError if a directory cannot
 * be used, or with UNAVAILABLE if no replica becomes the primary.
 */
export async function startEmbedded(options: EmbeddedOptions = {}): Promise<EmbeddedCluster> {
  const settings = settingsOf(options)
  const launcher = new Launcher(settings, await addressesOf(settings))
  const { servers, network } = launcher
  const cluster = new EmbeddedCluster(settings, network, servers)
  try {
    // Elect a config leader before starting the replicas, so that each replica is registered by its first report.
    await all(servers, 'config')
    await launcher.untilLogged('leaderElected', settings.configServers)
    await all(servers, 'replica')
    await Promise.all(settings.groups.map(({ replicas }) => launcher.untilLogged('primaryClaimed', replicas)))
  } catch (error) {
    // Ignore errors from closing, because the error that made the start fail is more useful.
    await cluster.close().catch(() => undefined)
    throw error
  }
  return cluster
}

async function all(servers: readonly Server[], kind: Server['kind']): Promise<void> {
  await Promise.all(servers.filter((server) => server.kind === kind).map((server) => server.start()))
}

async function addressesOf({ groups, configServers, listen }: Settings): Promise<ReadonlyMap<NodeId, string>> {
  const ids = [...configServers, ...groups.flatMap(({ replicas }) => replicas)]
  const addresses = listen ? await freeAddresses(ids.length) : ids.map((id) => `${id}.embedded:1`)
  return new Map(ids.map((id, i) => [id, addresses[i]!]))
}

class Launcher {
  readonly network = new Network()
  readonly servers: readonly Server[]
  readonly #settings: Settings
  readonly #addressById: ReadonlyMap<NodeId, string>
  readonly #disks: Disks
  readonly #lines: string[] = []
  /**
   * The events that have been logged so far, each as "SERVER EVENT". The next field holds the callbacks that wait for
   * such an event.
   */
  readonly #loggedEvents = new Set<string>()
  readonly #eventWaiters = new Map<string, () => void>()

  constructor(settings: Settings, addressById: ReadonlyMap<NodeId, string>) {
    this.#settings = settings
    this.#addressById = addressById
    this.#disks = disksIn(settings.storage)
    for (const [id, address] of addressById) this.network.name(id, address)
    this.servers = [
      ...settings.configServers.map((id) => this.#server(id, 'config', () => this.#launchConfig(id))),
      ...settings.groups.flatMap((group) =>
        group.replicas.map((id) => this.#server(id, 'replica', () => this.#launchReplica(id, group))),
      ),
    ]
  }

  /** Resolves when one of these servers has logged this event. */
  untilLogged(name: EventName, by: readonly NodeId[]): Promise<void> {
    const awaited = by.map((id) => `${id} ${name}`)
    if (awaited.some((each) => this.#loggedEvents.has(each))) return Promise.resolve()
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        const message = `the cluster did not form within ${FORM_MS} ms (no ${name} event); its servers logged: ${this.#lines.join('; ')}`
        reject(new CoppiceError(message, { code: 'UNAVAILABLE', outcome: 'not-applied' }))
      }, FORM_MS)
      for (const each of awaited)
        this.#eventWaiters.set(each, () => {
          clearTimeout(timer)
          resolve()
        })
    })
  }

  #server(id: NodeId, kind: Server['kind'], launch: () => Promise<Process>): Server {
    return new Server(id, kind, this.#addressById.get(id)!, this.network, launch)
  }

  async #launchConfig(id: NodeId): Promise<Process> {
    const { params, election, wanted, configServers } = this.#settings
    const store = await this.#disks.openRegister(id)
    const peers = this.#named(configServers)
    return hostConfigServer({ ...this.#common(id), store, peers, params, election, wanted }, attachMonitor)
  }

  async #launchReplica(id: NodeId, { name, machine }: Group): Promise<Process> {
    const { configServers, storage } = this.#settings
    const options: HostReplicaOptions = {
      ...this.#common(id),
      ...(storage === 'memory' ? MEMORY_LOG : {}),
      store: await this.#disks.openReplica(id, name),
      times: this.#disks.timesOf(id),
      wallMs: this.network.time.wallMs,
      clockErrorMs: ONE_CLOCK_ERROR_MS,
      hasBallast: false,
      group: name,
      configServers: this.#named(configServers),
      ...(machine === undefined ? storeParts({}) : { machine: machine.inDevelopment ?? machine }),
    }
    return hostReplica(options, attachMonitor)
  }

  #common(id: NodeId) {
    return {
      id,
      listen: this.#addressById.get(id)!,
      dataDir: this.#disks.dirOf(id),
      transport: this.network.transportOf(id, this.#settings.listen),
      logger: this.#loggerOf(id),
      maxProtocolVersion: this.#settings.speaks?.(id),
    }
  }

  #named(ids: readonly NodeId[]): { id: NodeId; address: string }[] {
    return ids.map((id) => ({ id, address: this.#addressById.get(id)! }))
  }

  #loggerOf(server: NodeId): Logger {
    const loggerAt = (level: EmbeddedLogLine['level']) => {
      return (text: string, fields: EmbeddedLogLine['fields'] = {}): void =>
        this.#onLine({ server, level, text, fields })
    }
    return { event: loggerAt('event'), debug: loggerAt('debug'), warn: loggerAt('warn'), error: loggerAt('error') }
  }

  #onLine(line: EmbeddedLogLine): void {
    const { server, level, text } = line
    this.#lines.push(`${server} ${text}`)
    if (this.#lines.length > KEPT_LINES) this.#lines.shift()
    if (level === 'event') {
      const untilLogged = `${server} ${text}`
      this.#loggedEvents.add(untilLogged)
      this.#eventWaiters.get(untilLogged)?.()
    }
    try {
      this.#settings.onLog?.(line)
    } catch (error) {
      // An error in the test's callback must not stop the server.
      queueMicrotask(() => {
        throw error
      })
    }
  }
}
