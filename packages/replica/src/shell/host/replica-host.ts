// The replica of one group in this process. It connects the store, the network, the core (core-runner.ts) and the HTTP
// routes (group-monitor.ts), and starts and stops them in order.
import type { EventName, Millis } from '@coppice/protocol'
import { setImmediate } from '@coppice/runtime'
import { ServerLife, VERSION } from '@coppice/runtime/server'
import type {
  GroupOnWire,
  LivingServer,
  LogFields,
  Logger,
  ServerMonitor,
  AttachMonitor,
} from '@coppice/runtime/server'
import { StallMeter } from '../monitor/stall-meter.ts'
import type { HostedReplica, HostReplicaOptions, SharedHost } from '../options.ts'
import type { ReplicaStorage } from '../store/storage.ts'
import { CallersAccess } from './callers-access.ts'
import { ClusterCheck } from './cluster-check.ts'
import { CoreRunner } from './core-runner.ts'
import { monitorOf, type ObservedReplica } from './group-monitor.ts'
import { processFor, type GroupProcess } from './group-process.ts'
import { internalDials } from './internal-dials.ts'
import { Leadership } from './leadership.ts'

export class ReplicaHost implements LivingServer {
  readonly life = new ServerLife(this)
  readonly logger: Logger
  readonly dataDir: string | undefined
  readonly store: ReplicaStorage
  #address = ''
  /** A wrong cluster is reported only after the start, because a halt during it would lose its reason. */
  readonly #started = Promise.withResolvers<void>()
  readonly #options: HostReplicaOptions
  readonly #process: GroupProcess
  readonly #runner: CoreRunner
  readonly #stalls = new StallMeter()
  readonly #commitTotals = () => this.#runner.core?.end.commits
  readonly #access = new CallersAccess()
  readonly #cluster: ClusterCheck
  readonly #monitor: ServerMonitor
  readonly #leadership: Leadership

  constructor(options: HostReplicaOptions, attachMonitor: AttachMonitor) {
    const { group, store } = options
    const { configServers, life } = this
    const warn = (message: string): void => this.logger.warn(message)
    const halt: ServerLife['halt'] = (reason) => life.halt(reason)
    const event = (name: EventName, fields: LogFields): void => this.#event(name, fields)
    const dials = internalDials(options, configServers, () => this.#process.shared)
    this.store = store
    this.dataDir = options.dataDir
    const observed: ObservedReplica = {
      access: this.#access,
      dials,
      configServers,
      process: () => this.#process,
      runner: () => this.#runner,
      boundAddress: () => this.#address,
      hasEnded: () => life.ended,
      warn,
    }
    this.#monitor = monitorOf(options, observed, attachMonitor)
    this.logger = this.#monitor.hearing(options.logger)
    this.#options = { ...options, logger: this.logger }
    this.#leadership = new Leadership(options.machine, { group, configServers, dial: dials.dialAsServer, warn })
    this.#cluster = new ClusterCheck(options.configServers, store.meta.configServers ?? [])
    this.#process = processFor({
      options: this.#options,
      onWire: this.#onWire(),
      monitor: this.#monitor,
      cluster: this.#cluster,
      halt,
      event,
      checkHealth: () => this.#runner.driver.node?.lookNow(),
    })
    this.#runner = new CoreRunner(this.#options, {
      life,
      process: this.#process,
      event,
      onHealthCheck: (sleptMs) => this.#onHealthCheck(sleptMs),
    })
    store.onFailed = halt
    store.outlastFullDisk?.({ ballast: this.#process.machine.ballast, warn })
  }

  #onWire(): GroupOnWire<'replica'> {
    return {
      storeId: this.store.meta.storeId,
      group: this.#options.group,
      handlers: {
        onMessage: (from, message) => {
          this.#cluster.onMessageFrom(from.id)
          this.#runner.driver.input({ kind: 'message', from, message })
          if ((message.kind === 'grant' || message.kind === 'answer') && message.configuration !== null)
            this.#process.onConfiguration(message.configuration)
        },
        onProgress: (peer) => this.#runner.driver.input({ kind: 'progress', peer }),
        onClient: (connection, message, version) =>
          this.#runner.driver.onClient({ kind: 'client', connection, version, message }),
        onCaller: (connection, caller) => this.#runner.driver.onCaller(connection, caller),
        onClientGone: (connection) => this.#runner.driver.onClient({ kind: 'clientGone', connection }),
        observe: this.#monitor.observe,
      },
      logger: this.#wireLogger(),
      requests: this.#monitor.requests,
    }
  }

  /** Listens, loads the core and starts it. Rejects if the port is in use or the store is corrupt. */
  async start(): Promise<string> {
    // Listening comes first, so that a port in use is reported immediately, and peers can see the server while it is
    // still loading.
    this.#address = await this.#process.start()
    this.#refuseEnded()
    const core = await this.#runner.load()
    this.#refuseEnded()
    this.#process.backupPace.groups.add(this.#commitTotals)
    this.#runner.driver.start(core)
    this.#event('started', { address: this.#process.reached, version: VERSION, dataDir: this.#options.dataDir })
    this.#runner.driver.admitClients()
    setImmediate(this.#started.resolve)
    return this.#address
  }

  /** Throws if the replica was stopped while loading, because its store may be closed by now. */
  #refuseEnded(): void {
    if (this.life.ended) throw new Error('the server was stopped while it was loading its data')
  }

  /** The resources that the groups of this process share. */
  get sharedHost(): SharedHost {
    return this.#process.shared
  }

  readonly configServers = (): string[] => [...new Set(this.#process.configServers.map(({ address }) => address))]

  get timeControl(): Pick<HostedReplica, 'idleTime' | 'skipTime'> {
    return {
      idleTime: () => this.#runner.core?.idleTime,
      skipTime: (toMs) => {
        this.#runner.driver.input(this.#runner.health(0, 0))
        this.#runner.driver.input({ kind: 'skipTime', toMs })
      },
    }
  }

  get advertised(): string | undefined {
    return this.#process.reached
  }

  leave(withinMs: number): boolean {
    this.#runner.finalSnapshot.startClock()
    // While its core is being loaded, the replica has no role that it would need to hand over.
    if (this.#runner.core === undefined) return false
    this.#runner.driver.input({ kind: 'leave', withinMs })
    return true
  }

  suspend(): void {
    this.#runner.driver.node?.suspend()
  }

  resume(): void {
    this.#runner.driver.node?.resume()
  }

  /** Resolves when a snapshot for a quick restart is written, if one is worthwhile and there is time for it. */
  async takeFinalSnapshot(): Promise<void> {
    if (this.dataDir === undefined || this.life.ended || this.#runner.core?.wantsFinalSnapshot !== true) return
    await this.#runner.finalSnapshot.take(() => this.#runner.driver.input({ kind: 'stop' }))
  }

  async drain(): Promise<void> {
    await Promise.all([this.takeFinalSnapshot(), this.#access.drain()])
  }

  async quieten(): Promise<void> {
    this.#runner.stop()
    this.#process.stop()
    this.#process.backupPace.groups.delete(this.#commitTotals)
    this.#stalls.stop()
    await this.#leadership.end()
    await this.#access.end()
    await this.#process.wire.close()
    this.#monitor.close()
    await this.#runner.settled()
  }

  #onHealthCheck(sleptMs: Millis): void {
    this.#monitor.beat()
    this.#access.onLeaseCount(this.#runner.core?.etcdLeases ?? 0)
    if (sleptMs > 0) this.#process.onStall(sleptMs)
  }

  /**
   * The network layer reports rejected links as events. Some rejections show that this data directory is the wrong one.
   */
  #wireLogger(): Logger {
    const { logger, dataDir } = this.#options
    return {
      ...logger,
      event: (name, fields = {}) => {
        logger.event(name, fields)
        if (name !== 'linkRefused') return
        const wrong = this.#cluster.onRefused(fields)
        // Check first whether a rebuilt cluster has replaced this one. That would be the more precise reason to stop,
        // and the check also marks the data directory so that it cannot be used again.
        void Promise.all([this.#process.onLinkRefused(fields), this.#started.promise]).then(() => {
          if (wrong !== undefined) this.life.halt(`data directory ${dataDir} ${wrong}`)
        })
      },
    }
  }

  #event(name: EventName, fields: LogFields): void {
    this.#leadership.onEvent(name)
    if (name === 'historyForked') this.#process.shared.fenceForked?.(fields)
    if (name === 'groupEnded') this.#options.onGroupEnded?.()
    this.logger.event(name, this.#stalls.onEvent(name, fields))
  }
}
