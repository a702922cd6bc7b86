// The resources that the groups of a replica's process share: its port and links, its monitors, and its list of config
// servers. The first group creates them, and they end with it. Every group receives a `GroupProcess`.
import { isRelocation, replicaFactsOf, usableConfigServers } from '@coppice/protocol'
import type { Configuration, EventName, ListHistory, Millis, ServerAddress } from '@coppice/protocol'
import { reachableAddress, ServerWire, SuccessorCheck, wsTransport } from '@coppice/runtime/server'
import type { GroupOnWire, HostWire, LogFields, ServerLife, ServerMonitor } from '@coppice/runtime/server'
import type { ReplicaOptions } from '../../core/options.ts'
import { BackupPace } from '../backup/backup-pace.ts'
import { HostMonitor, type MachineView } from '../monitor/host-monitor.ts'
import type { HostReplicaOptions, SharedHost } from '../options.ts'
import type { ClusterCheck } from './cluster-check.ts'
import { DialChecks } from './dial-checks.ts'

/** The first group of a process quiesces after this long without work, ms. */
const IDLE_AFTER_MS = 3_000
/** An additional group quiesces after this long without work, ms. */
const REST_AFTER_MS = 10_000

/** The parts of a group that its process uses. */
export interface GroupParts {
  readonly options: HostReplicaOptions
  readonly onWire: GroupOnWire<'replica'>
  readonly monitor: ServerMonitor
  readonly cluster: ClusterCheck
  readonly halt: ServerLife['halt']
  /** Passes the latest measurements to the group's core. */
  readonly checkHealth: () => void
  event(name: EventName, fields: LogFields): void
}

/** The duties that the first group performs for the whole process. The other groups have `NO_DUTIES`. */
interface ProcessDuties {
  readonly stranded: SuccessorCheck['stranded']
  readonly guard: ServerWire<'replica'>['guard']
  stop(): void
  onConfiguration(configuration: Configuration): void
  /** M4: `stored` must be durable, or a clone that crashes now would take its new list for an outdated one. */
  onListStored(stored: readonly ServerAddress[]): void
  /** Resolves when it is known whether a rebuilt cluster has replaced this one. */
  onLinkRefused(fields: LogFields): Promise<unknown>
  onStall(sleptMs: Millis): void
}

const NO_DUTIES: ProcessDuties = {
  stranded: [],
  guard: undefined,
  stop() {},
  onConfiguration() {},
  onListStored() {},
  async onLinkRefused() {},
  onStall() {},
}

/** The process as one of its groups sees it. */
export interface GroupProcess extends ProcessDuties {
  readonly wire: HostWire<'replica'>
  readonly machine: MachineView
  readonly backupPace: BackupPace
  /** The resources for a further group. Valid after `start`. */
  readonly shared: SharedHost
  /** The address at which others reach the process. It is known once the process listens. */
  readonly reached: string | undefined
  readonly listHistory: ListHistory
  readonly configServers: readonly ServerAddress[]
  readonly quiescence: Pick<ReplicaOptions, 'idleAfterMs' | 'restAfterMs'>
  /** Whether the group's health checks follow those of the first group. */
  readonly isPulsed: boolean
  /** Resolves to the bound address. */
  start(): Promise<string>
}

export function processFor(group: GroupParts): GroupProcess {
  const { sharedHost } = group.options
  return sharedHost === undefined ? new OwnedProcess(group) : joinProcess(sharedHost, group)
}

function joinProcess(shared: SharedHost, group: GroupParts): GroupProcess {
  const wire = shared.join(group.onWire)
  return {
    ...NO_DUTIES,
    wire,
    shared,
    machine: shared.machine,
    backupPace: shared.backupPace ?? new BackupPace(),
    reached: shared.reached,
    get listHistory() {
      return shared.listHistory?.() ?? { confirmed: undefined, main: group.options.store.meta.configServers }
    },
    get configServers() {
      return shared.configServers?.() ?? configServersOf(group, this.listHistory)
    },
    // The heartbeats of the first group prove liveness for all.
    quiescence: { restAfterMs: REST_AFTER_MS },
    isPulsed: true,
    start() {
      shared.machine.onLessSpace?.add(group.checkHealth)
      return wire.listen()
    },
    stop: () => void shared.machine.onLessSpace?.delete(group.checkHealth),
  }
}

class OwnedProcess implements GroupProcess {
  readonly wire: ServerWire<'replica'>
  readonly machine: HostMonitor
  readonly backupPace = new BackupPace()
  readonly quiescence = { idleAfterMs: IDLE_AFTER_MS }
  readonly isPulsed = false
  reached: string | undefined
  readonly #first: GroupParts
  readonly #successors: SuccessorCheck
  readonly #dialChecks: DialChecks | undefined

  constructor(first: GroupParts) {
    const { id, listen, transport, maxProtocolVersion, dataDir, configServers: given, store, logger } = first.options
    const { halt } = first
    const clusterId = () => store.meta.clusterId
    this.#first = first
    this.#successors = new SuccessorCheck({
      dataDir,
      transport: transport ?? wsTransport,
      clusterId,
      peers: () => [
        ...new Set([...given, ...this.configServers, ...this.wire.links].flatMap(({ address }) => address || [])),
      ],
      announces: false,
      onDismiss: () => this.guard?.dismissCopies(),
      logger,
      halt,
    })
    const facts = () => replicaFactsOf(store.meta, given, this.listHistory)
    this.wire = new ServerWire({
      ...first.onWire,
      succession: this.#successors,
      guard: dataDir === undefined ? undefined : { dataDir, facts, halt },
      role: 'replica',
      id,
      listen,
      address: () => this.reached,
      clusterId,
      transport,
      speaks: maxProtocolVersion,
    })
    this.machine = new HostMonitor(
      dataDir,
      (free) => store.heldBytes?.(free) ?? Promise.resolve(0),
      first.options.hasBallast,
    )
    const { knock } = transport ?? wsTransport
    this.#dialChecks = knock && new DialChecks(id, knock, this.wire)
  }

  get shared(): SharedHost {
    return {
      reached: this.reached!,
      machine: this.machine.forOthers,
      monitor: this.#first.monitor,
      backupPace: this.backupPace,
      listHistory: () => this.listHistory,
      configServers: () => this.configServers,
      connectLocally: (asServer) => this.wire.connectLocally(asServer),
      join: (group) => this.wire.join(group),
      fenceForked: (fields) => this.#successors.fenceForked(fields),
    }
  }

  get listHistory(): ListHistory {
    return { confirmed: this.guard?.confirmed, main: this.#first.options.store.meta.configServers }
  }

  get configServers(): readonly ServerAddress[] {
    return configServersOf(this.#first, this.listHistory)
  }

  get stranded(): SuccessorCheck['stranded'] {
    return this.#successors.stranded
  }

  get guard(): ServerWire<'replica'>['guard'] {
    return this.wire.guard
  }

  async start(): Promise<string> {
    const { advertise, configServers: given, store, logger } = this.#first.options
    this.guard?.load()
    const address = await this.wire.listen()
    const towards = new Set([...given, ...this.configServers].map((server) => server.address))
    this.reached = advertise ?? (await reachableAddress(address, [...towards]))
    const { configServers: stored = [] } = store.meta
    if (isRelocation(stored, given, this.listHistory)) this.#successors.onRelocated(stored)
    this.guard?.start()
    this.onListStored(stored)
    this.#successors.start()
    await this.machine.start((message) => logger.warn(message))
    return address
  }

  stop(): void {
    this.machine.stop()
    this.#successors.stop()
    this.#dialChecks?.stop()
  }

  onConfiguration(configuration: Configuration): void {
    this.#dialChecks?.onConfiguration(configuration)
  }

  onListStored(stored: readonly ServerAddress[]): void {
    this.guard?.confirm(stored, this.#first.options.configServers)
  }

  async onLinkRefused(fields: LogFields): Promise<unknown> {
    return this.#successors.onRefused(fields)
  }

  /** All groups of a process stall together, so only the first one logs it. */
  onStall(sleptMs: Millis): void {
    this.#first.event('loopStalled', { sleptMs: Math.round(sleptMs) })
  }
}

/**
 * Returns the config servers that a group has stored, followed by the configured ones. Once the cluster has answered,
 * configured servers that it has replaced are left out.
 */
function configServersOf({ options, cluster }: GroupParts, history: ListHistory): readonly ServerAddress[] {
  const stored = options.store.meta.configServers
  const usable = usableConfigServers(stored, options.configServers, history)
  const current = usable.filter(({ id }) => stored?.some((each) => each.id === id))
  return cluster.isConfirmed && current.length > 0 ? current : usable
}
