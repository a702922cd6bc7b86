// One host as `coppice run` supervises it: a config server and a replica process with one disk and one address. It
// runs production's reconciler and adoption. The starts and stops of its processes mirror packages/server/src/host.
import { DEFAULT_ELECTION, DEFAULT_GROUP, MIN_LOG_BYTES_KEPT, NEW_GROUP_PARAMS } from '@coppice/protocol'
import { SNAPSHOT_EVERY_BYTES, type NodeId, type ServerAddress } from '@coppice/protocol'
import { REPLICA_PORT_OFFSET, runScript, withConfirmed } from '@coppice/protocol/internal/helpers'
import { DIAL_AGAIN_MS, DIAL_CHECK_MS, DIAL_TIMEOUT_MS } from '@coppice/protocol'
import { Adoption } from '@coppice/replica'
import { confirmedOf, hasConfigServerIn, Reconciler, withCandidate } from '@coppice/server/internal/core'
import type { Learned, Machine } from '@coppice/server/internal/core'
import {
  ConfigHost,
  type Host,
  type Surroundings,
  type HostObserver,
  FREE_BYTES,
  ReplicaHost,
} from '@coppice/sim/internal/kit'
import { FENCING_EVENTS, REPORTING_EVENTS } from './evidence.ts'
import type { Fleet } from './fleet.ts'
import { adoptionExecutor, reconcilerExecutor } from './supervision.ts'

const LEAVE_MS = 5_000
const RESTART_MS = 1_000
const IDLE_AFTER_MS = 3_000
const REST_AFTER_MS = 10_000
const DISK_MS = 0.8
/** The time in which a closing connection delivers its last messages, and a closed port is noticed. */
const CLOSE_MS = 5
/** The replica is a child process, and starts up to this much later than the config server. */
const SPAWN_MS = 300
const CONFIG_PORT = 7101
const PROCESS = { pid: 1, startedAt: 0, version: 'sim' }

/** The data directory. Each simulated server holds its own store, `residence.json` and time file. */
export interface Directory {
  readonly config: ConfigHost
  readonly replicas: ReplicaHost[]
  machine: Machine
  learned: Learned | undefined
  isFenced: boolean
  /** Whether a replica has reported writes that its group lacks. */
  hasReported: boolean
}

export class SupervisedHost {
  readonly number: number
  /** Whether the host's config server has a vote, whatever the host itself knows. */
  isVoter: boolean
  state: 'running' | 'stopping' | 'down' = 'down'
  /** True if the host has stopped by itself, or has refused to start. */
  hasGivenUp = false
  /** The number of changes of address, which identifies the current one. */
  moves = 0
  ip: string
  /** Whether the host's firewall drops inbound connections. */
  isClosed = false
  /** The free space of the disk, whichever directory it holds. */
  #freeBytes = FREE_BYTES
  /** May be replaced while the host is down. */
  directory: Directory
  readonly #fleet: Fleet
  readonly #observer: HostObserver
  /** One look of the running host's reconciler, which resolves with the pause until the next. */
  reconcile: () => Promise<number | undefined> = async () => undefined
  #copies = 0
  /** Incremented at each change of `state`, which cancels the timers. */
  #phase = 0

  constructor(number: number, fleet: Fleet, observer: HostObserver) {
    this.number = number
    this.isVoter = number === 1
    this.ip = `10.0.0.${number}`
    this.#fleet = fleet
    this.#observer = observer
    const self = { id: `c${number}`, address: this.#addresses.config }
    const timing = { election: DEFAULT_ELECTION, params: NEW_GROUP_PARAMS }
    const options = { ...PROCESS, ...self, ...timing, peers: [], wanted: 1, newClusterId: '', seed: 0 }
    this.directory = {
      config: new ConfigHost(options, `${self.id}-store`, fleet.newClock(), DISK_MS, observer, fleet.around),
      replicas: [this.#newReplica({ idleAfterMs: IDLE_AFTER_MS }, fleet.around)],
      machine: {
        format: 1,
        configServer: self,
        replica: { id: `r${number}`, address: this.#addresses.replica },
        configServers: fleet.hosts[0]?.directory.machine.configServers ?? [self],
        settled: false,
      },
      learned: undefined,
      isFenced: false,
      hasReported: false,
    }
  }

  get config(): ConfigHost {
    return this.directory.config
  }

  get servers(): Host[] {
    return [...(this.isVoter || this.config.alive ? [this.config] : []), ...this.directory.replicas]
  }

  get #addresses(): { config: string; replica: string } {
    return { config: `${this.ip}:${CONFIG_PORT}`, replica: `${this.ip}:${CONFIG_PORT + REPLICA_PORT_OFFSET}` }
  }

  get isFull(): boolean {
    return this.#freeBytes < FREE_BYTES
  }

  setFreeBytes(bytes = FREE_BYTES): void {
    this.#freeBytes = bytes
    for (const replica of this.directory.replicas) replica.freeDiskBytes = bytes
  }

  /** Gives the stopped host another address, by default one that no host has had. */
  moveTo(ip = `10.0.${this.moves + 1}.${this.number}`): void {
    this.moves++
    this.ip = ip
  }

  get groups(): string[] {
    return this.directory.replicas.map(({ store }) => store.meta.group)
  }

  replica(group: string): ReplicaHost {
    return this.directory.replicas.find(({ store }) => store.meta.group === group)!
  }

  addGroup(group: string): void {
    const { around, board } = this.#fleet
    const first = (): ReplicaHost => this.replica(DEFAULT_GROUP)
    const none = (): undefined => undefined
    const setAddress: typeof board.setAddress = (_, id, address) => board.setAddress(first(), id, address)
    const shared = { hosts: [], guardOf: none, onStart: none, onEnd: none, setAddress }
    const options = { restAfterMs: REST_AFTER_MS }
    this.directory.replicas.push(this.#newReplica(options, { ...around, board: shared, additional: { group, first } }))
    this.#startReplicas(this.directory.machine.configServers)
  }

  /** `coppice run --listen` with the host's current address, and never with `--peers`. */
  start(): void {
    const { directory, config } = this
    this.#setPower(true)
    this.hasGivenUp = directory.isFenced
    if (directory.isFenced) return
    this.#enter('running')
    const self = { id: config.id, address: this.#addresses.config }
    const moved = {
      ...directory.machine,
      configServer: self,
      replica: { ...directory.machine.replica, address: this.#addresses.replica },
      configServers: directory.machine.configServers.map((each) => (each.id === self.id ? self : each)),
    }
    const machine = (directory.machine = withCandidate(moved, directory.learned))
    this.setFreeBytes(this.#freeBytes)
    if (hasConfigServerIn(machine, machine.configServers)) this.startConfigServer()
    this.#confirmLearned(this.replica(DEFAULT_GROUP))
    this.reconcile = this.#newReconciler()
    this.#after(this.#fleet.random.between(0, SPAWN_MS), () => {
      this.#startReplicas(machine.configServers)
      this.#keepReconciling()
      this.#keepAdopting(new Adoption(machine.replica.id, DEFAULT_GROUP))
      this.#checkDials(false)
    })
  }

  #newReconciler(): SupervisedHost['reconcile'] {
    const { config, directory } = this
    const reconciler = new Reconciler(directory.machine, String)
    const executor = reconcilerExecutor(this, this.#fleet)
    const phase = this.#phase
    return () => {
      const configVersion = config.view?.chosen(DEFAULT_GROUP)?.version
      const look = reconciler.look({ now: this.#fleet.kernel.now, runsConfigServer: config.alive, configVersion })
      return runScript(look, executor, () => this.#phase !== phase)
    }
  }

  #keepReconciling(): void {
    if (this.#fleet.ordersLooks) return this.#after(RESTART_MS, () => this.#keepReconciling())
    this.#afterWork(this.reconcile(), (pauseMs) => this.#after(pauseMs!, () => this.#keepReconciling()))
  }

  #keepAdopting(adoption: Adoption): void {
    this.#after(adoption.pauseMs, () => {
      const look = runScript(adoption.look(false), adoptionExecutor(this, this.#fleet), () => false)
      this.#afterWork(look, () => this.#keepAdopting(adoption))
    })
  }

  #afterWork<T>(work: Promise<T>, run: (result: T) => void): void {
    const phase = this.#phase
    this.#fleet.kernel.touchClients()
    void work.then((result) => this.#phase === phase && run(result))
  }

  /** SIGTERM: the replicas leave their groups and exit, and then the config server hands over and exits. */
  stop(): void {
    if (this.state !== 'running') return
    this.#enter('stopping')
    const replicas = this.directory.replicas.filter(({ alive }) => alive)
    const stopConfig = (): void =>
      this.#leave([this.config], () =>
        this.#when(
          () => this.config.disk.idle,
          () => this.kill(),
        ),
      )
    // The first group owns the links, and stops last.
    const stopReplica = (replica = replicas.pop()): void => {
      if (replica === undefined) return stopConfig()
      replica.disk.drained(() => this.#after(0, () => replica.stop(LEAVE_MS)))
      this.#when(() => !replica.alive, stopReplica)
    }
    this.#leave(replicas, stopReplica)
  }

  /** Ends all processes. Writes that are not durable yet may be lost. */
  kill(): void {
    this.#enter('down')
    for (const server of this.servers) server.crash()
  }

  /** Like `kill`, but no connection is closed or refused, and the time files, which are never flushed, may be lost. */
  cutPower(): void {
    this.#setPower(false)
    this.kill()
    for (const replica of this.directory.replicas) if (this.#fleet.random.chance(0.5)) replica.forgetTime()
  }

  /** Returns a snapshot of the disk. */
  copyDirectory(): Directory {
    const { directory } = this
    const copyOf = <Server extends ConfigHost | ReplicaHost>(server: Server): Server => {
      const copy = server.copy({ name: `${server.id}.${++this.#copies}`, address: server.address }, server.clock)
      copy.residences = server.residences
      return copy as Server
    }
    return { ...directory, config: copyOf(directory.config), replicas: directory.replicas.map(copyOf) }
  }

  onEvent(server: NodeId, name: string): void {
    if (server === this.config.id) return
    if (REPORTING_EVENTS.includes(name)) this.directory.hasReported = true
    if (!FENCING_EVENTS.includes(name)) return
    this.directory.isFenced = true
    this.#after(0, () => this.#giveUp())
  }

  onGuardStopped(mayRestart: boolean): void {
    if (!mayRestart) return this.#giveUp()
    if (this.state === 'running') this.#after(RESTART_MS, () => this.servers.forEach((server) => server.start()))
  }

  /** The additional groups end with their process, and the config servers find its port closed. */
  onExit(server: Host): void {
    if (server !== this.replica(DEFAULT_GROUP)) return
    const { board, kernel, voters } = this.#fleet
    const { id, storeId, address } = server
    for (const replica of this.directory.replicas) replica.crash()
    if (board.silent.has(address)) return
    for (const { config } of voters.filter((voter) => voter.config.alive))
      kernel.after(CLOSE_MS, () => server.alive || config.onEnd({ id, storeId }))
  }

  /** `DialChecks` of the replica's shell. The leader ignores hosts that are down, so those are left out. */
  #checkDials(hasReported: boolean): void {
    const { running, voters, around } = this.#fleet
    const closed = running.filter((host) => host.isClosed && host !== this)
    const ids = closed.flatMap((host) => [...(host.isVoter ? [host.config.id] : []), host.replica(DEFAULT_GROUP).id])
    const hasFailed = ids.length > 0
    this.#after(hasFailed ? DIAL_TIMEOUT_MS : 0, () => {
      const replica = this.replica(DEFAULT_GROUP)
      if ((hasFailed || hasReported) && !replica.paused)
        for (const { config } of voters.filter((voter) => this.#fleet.board.isLinked(replica, voter.config)))
          around.network.send(replica, config.id, { kind: 'dialFailures', group: DEFAULT_GROUP, ids })
      this.#after(hasFailed ? DIAL_AGAIN_MS : DIAL_CHECK_MS, () => this.#checkDials(hasFailed))
    })
  }

  startConfigServer(): void {
    const { config } = this
    const { configServers } = this.directory.machine
    const others = configServers.filter(({ id }) => id !== config.id)
    const part = others.length === 0 ? { peers: configServers, wanted: 1 } : { peers: others, wanted: 3 }
    config.configure({ address: this.#addresses.config, ...part })
    this.#confirmLearned(config)
    config.start()
  }

  #confirmLearned(server: Host): void {
    const { residences } = server
    const learned = confirmedOf(this.directory.machine, this.directory.learned)
    server.residences = residences && { ...residences, confirmed: withConfirmed(residences.confirmed, learned) }
  }

  #giveUp(): void {
    this.#fleet.note(`host ${this.number}`, '== stops by itself')
    this.hasGivenUp = true
    this.kill()
  }

  #newReplica(own: { idleAfterMs: number } | { restAfterMs: number }, around: Surroundings): ReplicaHost {
    const { layout, ports } = this.#fleet
    const options = {
      ...{ ...PROCESS, ...own, id: `r${this.number}`, address: this.#addresses.replica, configServers: [] },
      snapshotEveryBytes: layout.snapshotBytes || SNAPSHOT_EVERY_BYTES,
      minLogBytesKept: layout.snapshotBytes === 0 ? MIN_LOG_BYTES_KEPT : 0,
    }
    return new ReplicaHost(options, this.#fleet.newClock(), DISK_MS, ports.bytes, this.#observer, around)
  }

  #startReplicas(configServers: readonly ServerAddress[]): void {
    for (const replica of this.directory.replicas.filter(({ alive }) => !alive)) {
      replica.configure({ address: this.#addresses.replica, configServers })
      replica.start()
      // Real handshakes can outlast the first health check. Simulated ones never do, so a full host would always rejoin
      // before it reports its shortage. The additional groups keep that other order.
      if (this.isFull && replica === this.replica(DEFAULT_GROUP)) replica.reportHealth()
    }
  }

  #setPower(isOn: boolean): void {
    const { board, around, hosts } = this.#fleet
    for (const address of Object.values(this.#addresses)) board.silent[isOn ? 'delete' : 'add'](address)
    for (const own of this.servers)
      for (const other of isOn ? board.hosts : hosts.flatMap((host) => [host.config, host.replica(DEFAULT_GROUP)]))
        around.network[isOn ? 'unblock' : 'block'](own.name, other.name)
  }

  #leave(servers: readonly (ConfigHost | ReplicaHost)[], then: () => void): void {
    const { kernel } = this.#fleet
    const deadline = kernel.now + LEAVE_MS
    const leaving = new Set(servers.filter(({ alive }) => alive))
    for (const server of leaving) server.askToLeave(() => leaving.delete(server))
    this.#when(
      () => leaving.size === 0 || kernel.now >= deadline,
      () => this.#after(CLOSE_MS, then),
    )
  }

  #enter(state: SupervisedHost['state']): void {
    this.state = state
    this.#phase++
  }

  #after(ms: number, run: () => void): void {
    const phase = this.#phase
    this.#fleet.kernel.after(ms, () => this.#phase === phase && run())
  }

  #when(condition: () => boolean, run: () => void): void {
    if (condition()) run()
    else this.#after(CLOSE_MS, () => this.#when(condition, run))
  }
}
