// The hosts of one sequence and their network. They form their cluster in the steps of `init` and `join`.
import { AdminClient } from '@coppice/clerk/core'
import { DEFAULT_GROUP, NEW_GROUP_PARAMS, NEWEST_PROTOCOL } from '@coppice/protocol'
import type { AdminResult, ConfigState, NodeId } from '@coppice/protocol'
import { KvMachine } from '@coppice/vkv/core'
import type { SimPorts } from '../cluster.js'
import { ClientHost } from '../hosts/client-host.js'
import type { Surroundings } from '../hosts/host.js'
import type { HostObserver } from '../hosts/observer.js'
import { Switchboard } from '../hosts/switchboard.js'
import { NodeClock } from '../kernel/clock.js'
import { Kernel } from '../kernel/kernel.js'
import { Network } from '../kernel/network.js'
import type { Prng } from '../kernel/prng.js'
import { brief, Trace } from '../kernel/trace.js'
import { check } from '../kernel/violation.js'
import { TokenWitness } from '../oracle/token-witness.js'
import type { Layout } from './sequence.js'
import { SupervisedHost } from './supervised-host.js'
import { dialInTurn, GroupRouter } from './wiring.js'

const POLL_MS = 20
const FORMATION_MS = 20_000

export class Fleet {
  readonly kernel = new Kernel()
  readonly layout: Layout
  readonly groups: readonly string[]
  readonly random: Prng
  readonly ports: SimPorts
  readonly board: Switchboard
  readonly around: Surroundings
  readonly hosts: SupervisedHost[] = []
  readonly #trace: Trace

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
      this.hostOf(id).onEvent(id, name)
    }
    const board = (this.board = new Switchboard({ kernel, network, onEvent }))
    board.toDial = dialInTurn(board, kernel)
    board.onStopped = (server, mayRestart) => this.hostOf(server.id).onGuardStopped(mayRestart)
    this.around = {
      ...{ kernel, network, board, onEvent, trace: steps, random: random.fork() },
      dial: (from, to) => void board.route(router.processOf(from), to),
      versionOfStart: () => NEWEST_PROTOCOL,
      makeMachine: () => new KvMachine(ports.bytes),
      hasTwoVersions: false,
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
      const server = this.board.at(address)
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

  /** Host 1 starts alone, and the cluster grows. No administrative request is made after this. */
  async form(observer: HostObserver): Promise<void> {
    const { hosts, members, primary } = this.layout
    for (let n = 1; n <= hosts; n++) this.hosts.push(new SupervisedHost(n, this, observer))
    const reach = async (what: string, condition: () => boolean): Promise<void> =>
      check(await this.until(FORMATION_MS, condition), 'formation', () => `waited in vain for ${what}`)
    const change = async (request: Promise<AdminResult>): Promise<void> => {
      const { ok, message } = await this.complete(request)
      check(ok, 'formation', () => message)
    }
    const [first, ...others] = this.hosts
    first!.start()
    await reach('the first epoch', () => this.chosen(DEFAULT_GROUP)?.members.length === 1)
    for (const host of others) host.start()
    await reach('all replicas', () => this.chosen(DEFAULT_GROUP)?.servers.length === hosts)
    const client = this.newClient(DEFAULT_GROUP)
    const admin = new AdminClient({ configServers: [first!.config.address], group: DEFAULT_GROUP }, client.ports)
    for (const { id, address } of this.voters.slice(1).map(({ config }) => config))
      await change(admin.changeConfigServers({ add: { id, address }, remove: null }, `add-${id}`))
    // The order of the backups decides which of them becomes the primary, so it is drawn.
    const backups = this.random.shuffle(this.voters.slice(1).map((host) => host.replica(DEFAULT_GROUP).id))
    await change(admin.reconfigure(['r1', ...backups], 'grow'))
    if (primary !== 1) await change(admin.handover(`r${primary}`, 'handover'))
    client.crash()
    for (const host of this.hosts) {
      host.reconcile()
      for (const group of this.groups.slice(1)) host.addGroup(group)
    }
    await reach('all groups', () => this.groups.every((group) => this.chosen(group)?.members.length === members))
  }
}

function describeField([name, value]: [string, unknown]): string {
  return `${name}=${typeof value === 'string' ? value : brief(value)}`
}
