// Runs the production ConfigNode on a simulated host.
import { ConfigNode, clusterFactsOf, delayReport, listsToConfirm, registeredAddress } from '@coppice/configsvc'
import type {
  ConfigEffect,
  ConfigInput,
  ConfigOptions,
  ConfigView,
  RecoveredRegister,
  RegisterWrite,
} from '@coppice/configsvc'
import { DEFAULT_GROUP } from '@coppice/protocol'
import type { Liveness, ClusterFacts, ConfigState, Message, NodeId, ServerStore } from '@coppice/protocol'
import { NodeDriver } from '@coppice/protocol/internal/helpers'
import type { NodeClock } from '../kernel/clock.ts'
import { WriteQueue } from '../kernel/disk.ts'
import type { HostObserver } from './observer.ts'
import { Host } from './host.ts'
import type { Placement, Surroundings } from './host.ts'

export class ConfigHost extends Host {
  readonly role = 'config'
  storeId: string
  core: ConfigNode | undefined
  readonly disk: WriteQueue<RegisterWrite>
  #register: RecoveredRegister
  #options: ConfigOptions
  readonly #oracle: HostObserver
  readonly #diskMs: number
  #driver: NodeDriver<ConfigInput, ConfigEffect> | undefined
  #stores = 1
  /** The values at the last `#confirmList`. */
  #compared: { register: RecoveredRegister; learned: ConfigState | undefined } | undefined
  #onLeft: (() => void) | undefined
  #learned: ConfigState | undefined

  constructor(
    options: ConfigOptions,
    storeId: string,
    clock: NodeClock,
    diskMs: number,
    oracle: HostObserver,
    around: Surroundings,
  ) {
    super(
      options.id,
      clock,
      options.peers.map((p) => p.id),
      around,
    )
    this.storeId = storeId
    this.#options = options
    this.#oracle = oracle
    this.#diskMs = diskMs
    this.#register = { storeId, promised: { round: 0, node: '' }, accepted: [] }
    this.disk = new WriteQueue(around.kernel, around.random.fork(), diskMs, (write) => this.#makeDurable(write))
  }

  get view(): ConfigView | undefined {
    return this.core?.view
  }

  /** This server's view of the cluster, while it is the leader. */
  get liveness(): Liveness | undefined {
    return this.core?.stats.liveness
  }

  /**
   * Simulates SIGTERM. A leader first hands leadership to another server, and exits when the handover is done or after
   * `withinMs`.
   */
  leave(withinMs: number): void {
    if (!this.alive || this.paused) return
    const { incarnation } = this
    const end = (): void => {
      if (this.incarnation === incarnation) this.crash('orderly end')
    }
    this.around.kernel.after(withinMs, end)
    this.askToLeave(() => {
      this.#onLeft = undefined
      this.around.kernel.after(0, end)
    })
  }

  /** The first step of `leave`, for a caller that ends the process itself. */
  askToLeave(onLeft: () => void): void {
    this.#onLeft = onLeft
    this.input({ kind: 'leave' })
  }

  /** Changes the command line of the next start. */
  configure(options: Pick<ConfigOptions, 'address' | 'peers' | 'wanted'>): void {
    this.#options = { ...this.#options, ...options }
    this.address = options.address
  }

  /** The host's disk is lost permanently. The server returns under its old name with an empty store. */
  wipe(): void {
    this.crash('crash, disk lost')
    this.storeId = `${this.id}-store${++this.#stores}`
    this.#register = { storeId: this.storeId, promised: { round: 0, node: '' }, accepted: [] }
  }

  /** Returns a stopped host with a copy of what is durable on this one. */
  copy({ name, address, peers = this.#options.peers }: Placement, clock: NodeClock): ConfigHost {
    const options = { ...this.#options, address, peers }
    const copy = new ConfigHost(options, this.storeId, clock, this.#diskMs, this.#oracle, this.around)
    copy.#register = this.#register
    return Object.assign(copy, { name, address })
  }

  get facts(): ClusterFacts {
    return clusterFactsOf(this.#main, this.#given, this.view?.isLeader === true)
  }

  override registeredAt(server: ServerStore): string | undefined {
    return registeredAddress(this.#main, server)
  }

  override onMoved(): void {
    this.input({ kind: 'moved' })
  }

  get #given(): ConfigOptions {
    return { ...this.#options, confirmed: this.residences?.confirmed }
  }

  #confirmList(): void {
    this.#compared = { register: this.#register, learned: this.view?.chosen(DEFAULT_GROUP) }
    this.around.board
      ?.guardOf(this)
      ?.confirm(...listsToConfirm(this.#main, this.view?.chosen(DEFAULT_GROUP), this.#options))
  }

  get #main(): ConfigState | undefined {
    return this.#register.accepted.find(({ value }) => value.group === DEFAULT_GROUP)?.value
  }

  /** The Paxos state on this config server's disk. */
  get register(): RecoveredRegister {
    return this.#register
  }

  /** Writes a register to the empty disk of a server that has not started yet. */
  install({ promised, accepted }: RecoveredRegister): void {
    this.#makeDurable({ kind: 'promised', ballot: promised })
    for (const each of accepted) this.#makeDurable({ kind: 'accepted', group: each.value.group, accepted: each })
  }

  /** Notifies this config server that nothing listens at the address of `server` any more. */
  onEnd(server: ServerStore): void {
    this.post(() => this.input({ kind: 'serverGone', server }))
  }

  protected override load(): void {
    const seed = this.around.random.int(0x7fff_ffff)
    this.#confirmList()
    const options = { ...this.#given, seed, newClusterId: `cluster-${this.id}-${seed}` }
    this.core = this.guarded(() => new ConfigNode(options, this.#register, this.clock.now()))
    this.#driver = new NodeDriver<ConfigInput, ConfigEffect>({
      ...this.ports<ConfigInput, ConfigEffect>(),
      core: this.core,
      write: (_token, writes, durable) => this.disk.write(writes, this.inProcess(durable)),
      other: () => this.#onLeft?.(),
      health: (sleptMs, lateMs) => delayReport(sleptMs, Math.max(lateMs, this.cpu.waitMs)),
    })
  }

  protected override input(input: ConfigInput): void {
    this.#driver?.input(input)
  }

  protected override lose(): void {
    this.#driver?.stop()
    this.disk.crash()
    this.disk.hanging = false
    this.#onLeft = undefined
    this.core = undefined
  }

  #makeDurable(write: RegisterWrite): void {
    this.#oracle.acceptors.written(this.#register, write)
    if (write.kind === 'promised') {
      this.#register = { ...this.#register, promised: write.ballot }
      return
    }
    const others = this.#register.accepted.filter((a) => a.value.group !== write.group)
    this.#register = { ...this.#register, accepted: [...others, write.accepted] }
    this.#oracle.accepted(this.storeId, write.accepted)
  }

  protected override sending(to: NodeId, message: Message): void {
    this.#oracle.acceptors.sent(this.#register, message)
    this.#oracle.sentByConfig(to, message)
  }
  protected override replying(): void {}
  protected override observed(): void {
    const learned = this.view?.chosen(DEFAULT_GROUP)
    if (this.#compared?.register !== this.#register || this.#compared.learned !== learned) this.#confirmList()
    if (learned === undefined || learned === this.#learned) return
    this.#learned = learned
    this.#oracle.registers.learned(this.id, learned)
  }
}
