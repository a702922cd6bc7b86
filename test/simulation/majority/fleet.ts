// The hosts of one sequence and their network. They form their cluster in the steps of `init` and `join`.
import { AdminClient } from '@coppice/clerk/core'
import { CoppiceError, DEFAULT_GROUP, NEW_GROUP_PARAMS, NEWEST_PROTOCOL } from '@coppice/protocol'
import { hostOfAddress, needsConfigServer } from '@coppice/protocol/internal/helpers'
import type { AdminResult, ClusterSize, ConfigState, NodeId } from '@coppice/protocol'
import {
  type SimPorts,
  ClientHost,
  type ConfigHost,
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
import type { Layout } from './sequence.ts'
import { SupervisedHost } from './supervised-host.ts'
import { dialInTurn, GroupRouter } from './wiring.ts'

const POLL_MS = 20
const CHANGE_MS = 30_000
/** Long enough for a config leader to give up without a quorum. */
const DOWN_MS = 5_000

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
  /** While true, the hosts reconcile only when the fleet tells them to, so that it decides who gets a vote. */
  ordersLooks = true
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

  get leader(): ConfigHost | undefined {
    return this.hosts.find(({ config }) => config.view?.isLeader)?.config
  }

  /** The group's configuration at the config leader, if there is one. */
  chosen(group: string): ConfigState | undefined {
    return this.leader?.view!.chosen(group)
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
    if (this.groups.length > 1) await this.#createGroups()
  }

  /** The spares are down while the additional groups are created, and must adopt them. */
  async #createGroups(): Promise<void> {
    const { groups, hosts, voters } = this
    const spares = hosts.filter(({ isVoter }) => !isVoter)
    for (const spare of spares) spare.kill()
    for (const host of voters) for (const group of groups.slice(1)) host.addGroup(group)
    await this.#reach('all groups', () => groups.every((group) => this.chosen(group)?.members.length === voters.length))
    for (const spare of spares) spare.start()
    await this.#reach('the adoption', () =>
      groups.every((group) => this.chosen(group)?.servers.length === hosts.length),
    )
  }

  /** `coppice size`, while all hosts run. The hosts with the lowest numbers keep or get the votes. */
  async resize(size: ClusterSize): Promise<void> {
    this.ordersLooks = true
    await this.#change((admin, id) => admin.setSize(size, id))
    for (const host of this.voters.slice(size).toReversed()) {
      await this.#change((admin, id) => admin.withdrawVote(host.config.id, id))
      await this.#reconcile(host)
    }
    for (const host of this.hosts.filter(({ isVoter }) => !isVoter)) await this.#reconcile(host)
    check(this.voters.length === size, 'resize', () => `${this.voters.length} hosts vote at the size ${size}`)
    const running = this.groups.filter((group) => this.chosen(group) !== undefined)
    await this.#reach(`${size} members`, () => running.every((group) => this.chosen(group)?.wanted === size))
    for (const host of this.hosts) await this.#reconcile(host)
    this.ordersLooks = false
  }

  /** Lets a host look at the cluster, after which its config server must run and vote exactly if it is needed. */
  async #reconcile(host: SupervisedHost): Promise<void> {
    const { id } = host.config
    await this.#reach('a config leader', () => this.chosen(DEFAULT_GROUP) !== undefined)
    const isNeeded = needsConfigServer(id, this.chosen(DEFAULT_GROUP)!)
    const getsVote = isNeeded && !host.isVoter
    // A look finds nothing to do until the host's config server has heard that it lost its vote.
    if (!isNeeded && host.isVoter)
      await this.#reach(`${id} to hear of its removal`, () => {
        return host.config.view?.chosen(DEFAULT_GROUP)?.configServers.some((voter) => voter.id === id) !== true
      })
    await this.complete(host.reconcile())
    host.isVoter = isNeeded
    if (getsVote && this.layout.crashAtVote === host.number) {
      host.kill()
      await this.sleep(DOWN_MS)
      host.start()
    }
    await this.#reach(`the vote of ${id} to be ${isNeeded ? 'cast' : 'gone'}`, () => {
      const hasVote = this.chosen(DEFAULT_GROUP)?.configServers.some((voter) => voter.id === id)
      return hasVote === isNeeded && host.config.alive === isNeeded
    })
  }

  /** Makes a request with an admin client of its own. */
  async ask(request: (admin: AdminClient) => Promise<AdminResult>): Promise<AdminResult> {
    const client = this.newClient(DEFAULT_GROUP)
    const configServers = this.voters.map(({ config }) => config.address)
    try {
      return await request(new AdminClient({ configServers, group: DEFAULT_GROUP, timeoutMs: CHANGE_MS }, client.ports))
    } finally {
      client.crash()
    }
  }

  #closedAt(address: string, caller?: SupervisedHost): boolean {
    return this.running.some((host) => host.isClosed && host !== caller && host.ip === hostOfAddress(address))
  }

  async #reach(what: string, condition: () => boolean): Promise<void> {
    const isReached = await this.until(CHANGE_MS, condition)
    const stopped = this.hosts.find(({ hasGivenUp }) => hasGivenUp)
    check(isReached || stopped === undefined, 'fenced', () => `intact host ${stopped!.number} has stopped`)
    check(isReached, 'resize', () => `waited in vain for ${what}`)
  }

  async #change(ask: (admin: AdminClient, adminId: string) => Promise<AdminResult>): Promise<void> {
    const asking = this.ask((admin) => ask(admin, `change-${++this.#changes}`))
    const { ok, message } = await this.complete(asking).catch((error: unknown) => {
      if (!(error instanceof CoppiceError)) throw error
      return { ok: false, message: error.message }
    })
    check(ok, 'resize', () => message)
  }
}

function describeField([name, value]: [string, unknown]): string {
  return `${name}=${typeof value === 'string' ? value : brief(value)}`
}
