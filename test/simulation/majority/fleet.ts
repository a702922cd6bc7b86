// The hosts of one sequence and their network. They form their cluster in the steps of `init` and `join`.
import { AdminClient } from '@coppice/clerk/core'
import { DEFAULT_GROUP, NEW_GROUP_PARAMS, NEWEST_PROTOCOL } from '@coppice/protocol'
import { hostOfAddress, needsConfigServer } from '@coppice/protocol/internal/helpers'
import type { AdminResult, ClusterSize, ConfigState, NodeId } from '@coppice/protocol'
import {
  type SimPorts,
  ClientHost,
  type Surroundings,
  type HostObserver,
  Switchboard,
  NodeClock,
  Kernel,
  Network,
  type Prng,
  brief,
  Trace,
  check,
  TokenWitness,
} from '@coppice/sim/internal/kit'
import { KvMachine } from '@coppice/vkv/core'
import type { Layout } from './sequence.js'
import { SupervisedHost } from './supervised-host.js'
import { dialInTurn, GroupRouter } from './wiring.js'

const POLL_MS = 20
const CHANGE_MS = 30_000

export class Fleet {
  readonly kernel = new Kernel()
  readonly layout: Layout
  readonly groups: readonly string[]
  readonly random: Prng
  readonly ports: SimPorts
  readonly board: Switchboard
  readonly around: Surroundings
  readonly hosts: SupervisedHost[] = []
  /** Receives the events of all servers. */
  onEvent: Surroundings['onEvent'] = () => undefined
  readonly #trace: Trace
  #changes = 0

  /** `trace` receives the events of hosts and cores, and with `tracesSteps` every input and effect. */
  constructor(layout: Layout, random: Prng, ports: SimPorts, trace: Trace, tracesSteps: boolean) {
    this.layout = layout
    this.groups = Array.from({ length: layout.groups }, (_, i) => (i === 0 ? DEFAULT_GROUP : `group${i + 1}`))
    this.random = random
    this.ports = ports
    this.#trace = trace
    const { kernel } = this
    const steps = tracesSteps ? trace : new Trace(false)
    const tcp = { passMode: 'share', text: ports.text, latencyMs: 0.4, fifo: true, acrossRestarts: false } as const
    const network = new Network(kernel, random.fork(), steps, tcp)
    const router = (network.router = new GroupRouter(this))
    const onEvent: Surroundings['onEvent'] = (id, name, fields) => {
      if (trace.enabled) this.note(id, `${name} ${Object.entries(fields).map(describeField).join(' ')}`)
      this.onEvent(id, name, fields)
      this.hostOf(id).onEvent(id, name)
    }
    const board = (this.board = new Switchboard({ kernel, network, onEvent }))
    board.toDial = dialInTurn(board, kernel)
    board.isFiltered = (from, address) => this.#closedAt(address, this.hostOf(from.id))
    board.onStopped = (server, mayRestart) => this.hostOf(server.id).onGuardStopped(mayRestart)
    this.around = {
      ...{ kernel, network, board, onEvent, trace: steps, random: random.fork() },
      dial: (from, to) => void board.route(router.processOf(from), to),
      versionOfStart: () => NEWEST_PROTOCOL,
      makeMachine: () => new KvMachine(ports.bytes),
      switchesVersions: false,
      leaseMs: NEW_GROUP_PARAMS.leaseMs,
      poison: false,
      onEnd: (server) => this.hostOf(server.id).onExit(server),
      tokens: new TokenWitness(() => kernel.now),
    }
  }

  get running(): SupervisedHost[] {
    return this.hosts.filter(({ state }) => state === 'running')
  }

  /** The hosts that have a config server. */
  get voters(): SupervisedHost[] {
    return this.hosts.filter(({ isVoter }) => isVoter)
  }

  hostOf(server: NodeId): SupervisedHost {
    return this.hosts[Number(server.slice(1)) - 1]!
  }

  /** The group's configuration at the config leader, if there is one. */
  chosen(group: string): ConfigState | undefined {
    return this.hosts.find(({ config }) => config.view?.isLeader)?.config.view!.chosen(group)
  }

  note(who: string, text: string): void {
    if (this.#trace.enabled) this.#trace.line(this.kernel.now, who, text)
  }

  newClock(): NodeClock {
    return new NodeClock(this.kernel, 1, this.random.between(0, 1e6), 0)
  }

  newClient(group: string): ClientHost {
    const { network, trace } = this.around
    return new ClientHost('client', this.newClock(), this.random.fork(), NEWEST_PROTOCOL, network, trace, (address) => {
      const server = this.#closedAt(address) ? undefined : this.board.at(address)
      return server?.role === 'replica' ? this.hostOf(server.id).replica(group) : server
    })
  }

  sleep(ms: number): Promise<void> {
    return this.kernel.run(this.kernel.now + ms, () => false)
  }

  /** Runs the cluster until the condition holds, and returns false if it does not within the time. */
  async until(withinMs: number, condition: () => boolean): Promise<boolean> {
    let lookAt = 0
    const isDone = (): boolean => {
      if (this.kernel.now < lookAt) return false
      lookAt = this.kernel.now + POLL_MS
      return condition()
    }
    if (!condition()) await this.kernel.run(this.kernel.now + withinMs, isDone)
    return condition()
  }

  /** Runs the cluster until the work of a client has ended, which must have a timeout. */
  async complete<T>(work: Promise<T>): Promise<T> {
    let hasEnded = false
    const onEnd = (): boolean => (hasEnded = true)
    work.then(onEnd, onEnd)
    await this.kernel.run(Infinity, () => hasEnded)
    return work
  }

  /** Host 1 starts alone with `init`, and the others join. Those that join first get the votes. */
  async form(observer: HostObserver): Promise<void> {
    const { hosts, members, primary } = this.layout
    for (let n = 1; n <= hosts; n++) this.hosts.push(new SupervisedHost(n, this, observer))
    const [first, ...others] = this.hosts
    first!.start()
    await this.#reach('the first epoch', () => this.chosen(DEFAULT_GROUP)?.members.length === 1)
    for (const host of others) host.start()
    await this.#reach('all replicas', () => this.chosen(DEFAULT_GROUP)?.servers.length === hosts)
    await this.resize(members)
    // The order of the backups decides which of them becomes the primary, so it is drawn.
    const ids = this.voters.map((host) => host.replica(DEFAULT_GROUP).id)
    const order = [`r${primary}`, ...this.random.shuffle(ids.filter((id) => id !== `r${primary}`))]
    await this.#change((admin, id) => admin.reconfigure(order, id))
    for (const host of this.hosts) for (const group of this.groups.slice(1)) host.addGroup(group)
    await this.#reach('all groups', () => this.groups.every((group) => this.chosen(group)?.members.length === members))
  }

  /** `coppice size`, while all hosts run. The hosts with the lowest numbers keep or get the votes. */
  async resize(size: ClusterSize): Promise<void> {
    await this.#change((admin, id) => admin.setSize(size, id))
    for (const host of this.voters.slice(size).toReversed()) {
      await this.#change((admin, id) => admin.withdrawVote(host.config.id, id))
      host.setVoter(false)
    }
    for (const host of this.hosts.filter(({ isVoter }) => !isVoter)) {
      await this.#reach('a config leader', () => host.reconcile())
      if (!needsConfigServer(host.config.id, this.chosen(DEFAULT_GROUP)!)) continue
      host.setVoter(true)
      const { id, address } = host.config
      await this.#change((admin, adminId) => admin.changeConfigServers({ add: { id, address }, remove: null }, adminId))
    }
    check(this.voters.length === size, 'resize', () => `${this.voters.length} hosts vote at the size ${size}`)
    const running = this.groups.filter((group) => this.chosen(group) !== undefined)
    await this.#reach(`${size} members`, () => running.every((group) => this.chosen(group)?.wanted === size))
    for (const host of this.hosts) host.reconcile()
  }

  #closedAt(address: string, caller?: SupervisedHost): boolean {
    return this.running.some((host) => host.isClosed && host !== caller && host.ip === hostOfAddress(address))
  }

  async #reach(what: string, condition: () => boolean): Promise<void> {
    check(await this.until(CHANGE_MS, condition), 'resize', () => `waited in vain for ${what}`)
  }

  async #change(ask: (admin: AdminClient, adminId: string) => Promise<AdminResult>): Promise<void> {
    const client = this.newClient(DEFAULT_GROUP)
    const configServers = this.voters.map(({ config }) => config.address)
    const admin = new AdminClient({ configServers, group: DEFAULT_GROUP, timeoutMs: CHANGE_MS }, client.ports)
    const { ok, message } = await this.complete(ask(admin, `change-${++this.#changes}`))
    client.crash()
    check(ok, 'resize', () => message)
  }
}

function describeField([name, value]: [string, unknown]): string {
  return `${name}=${typeof value === 'string' ? value : brief(value)}`
}
