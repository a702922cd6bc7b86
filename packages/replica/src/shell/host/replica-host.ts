// The replica of one group in this process. It connects the store, the core, the network and the driver: the core decides, and this
// code executes its effects. A core is loaded from disk at startup, and again whenever it requests a reload.
import {
  Durations,
  MIN_LOG_BYTES_KEPT,
  SNAPSHOT_EVERY_BYTES,
  unreachable,
  type Caller,
  type ConnectionId,
  type EventName,
} from '@coppice/protocol'
import { Lookout, type HttpRefusal, type OwnStats, type ReplicaVitals } from '@coppice/monitoring'
import { randomSeed, setImmediate, systemClock, wallMs } from '@coppice/runtime'
import {
  cpuLoad,
  cpuUsedMs,
  NodeDriver,
  ServerLife,
  VERSION,
  wsTransport,
  type GroupOnWire,
  type HostWire,
  type LivingServer,
  type LogFields,
  type Logger,
  type CallerCredentials,
} from '@coppice/runtime/server'
import { hasBacklog, hasLeases, hasStorm, watchMemory } from '@coppice/runtime/internal/helpers'
import { Counts } from '../../core/counts.js'
import type { Rebuilt, ReplicaEffect, ReplicaInput, ReplicaOptions } from '../../core/io.js'
import { backupOf } from '../backup/backup-of.js'
import { machineCodeRoute } from '../backup/machine-code.js'
import { refusalOfAll } from '../backup/authorization.js'
import { ValueLoads } from '../backup/value-loads.js'
import { BulkReads } from '../store/bulk-reads.js'
import { CallersAccess, rightsAt } from './callers-access.js'
import { ClusterCheck } from './cluster-check.js'
import { CoreThread, type HostedCore } from '../groups/core-thread.js'
import { isCutOffBy } from './cut-off.js'
import { FinalSnapshot } from './final-snapshot.js'
import { processFor, type GroupProcess } from './group-process.js'
import { LoadingInbox, type ClientInput } from '../../core/parts/inbox/loading-inbox.js'
import { internalDials } from './internal-dials.js'
import { Leadership } from './leadership.js'
import { spaceOf, type MachineView } from '../monitor/host-monitor.js'
import { executeJournal, loadCore } from './load-core.js'
import { readAs } from './read-as.js'
import type { SharedHost, GroupAccess, HostedReplica, HostReplicaOptions } from '../options.js'
import { whyNotReady } from './readiness.js'
import { StallMeter } from '../monitor/stall-meter.js'
import { VALUES_STORE_FORMAT } from '../store/lmdb/store-metadata.js'
import { TimeFile, TimeKeeper } from '../store/time/time-notes.js'
import { MAX_FUTURE_ENTRIES } from '../../core/storage/rollback.js'
import { TimelineFile } from '../store/time/timeline-file.js'
import type { LogSlice, ReplicaStorage, SnapshotPiece } from '../store/storage.js'

/** The heap that the core takes for a range that a gateway watches, at most. */
const FEED_BYTES = 4_096

type HostEffect = Extract<
  ReplicaEffect,
  {
    kind:
      | 'readLog'
      | 'readSnapshot'
      | 'journal'
      | 'keepTime'
      | 'keepTimeline'
      | 'left'
      | 'mayStop'
      | 'valuesLoaded'
      | 'reload'
  }
>

export class ReplicaHost implements LivingServer {
  readonly life = new ServerLife(this)
  readonly logger: Logger
  readonly dataDir: string | undefined
  readonly store: ReplicaStorage
  #address = ''
  #onStarted!: () => void
  /** A wrong cluster is reported only after the start, because a halt during it would lose its reason. */
  readonly #started = new Promise<void>((resolve) => (this.#onStarted = resolve))
  readonly #startedAt = systemClock.now()
  readonly #options: HostReplicaOptions
  readonly #wire: HostWire<'replica'>
  readonly #process: GroupProcess
  readonly #machine: MachineView
  readonly #stalls = new StallMeter()
  readonly #finalSnapshot = new FinalSnapshot()
  readonly #held = new LoadingInbox((connection, message) => this.#wire.reply(connection, message))
  /**
   * The identity of each connected client. Connections outlive a core, so each new core must be told these identities.
   */
  readonly #callers = new Map<ConnectionId, Caller>()
  readonly #reads = new BulkReads()
  readonly #valueLoads = new ValueLoads((input) => this.#driver?.input(input))
  readonly #commitTotals = () => this.#core?.end.commits
  readonly #access = new CallersAccess()
  readonly #cluster: ClusterCheck
  readonly #lookout: Lookout
  readonly #times: TimeKeeper
  readonly #timeline: TimelineFile | undefined
  readonly #leadership: Leadership
  #driver: NodeDriver<ReplicaInput, ReplicaEffect> | undefined
  /** The current core, or undefined while it is being loaded. */
  #core: HostedCore | undefined
  /** Set if the core runs in a thread of its own. */
  #thread: CoreThread | undefined
  readonly #onDurable = new Map<number, () => void>()
  #writes = 0
  /** Incremented for every new core, so that answers meant for an old core never reach its successor. */
  #generation = 0
  #loading: Promise<void> | undefined
  /** The statistics of this process, across all its cores. */
  readonly #counts = new Counts()
  /** The cost of the last load, which is logged with the core's recovery event. */
  #loadCost: LogFields = {}

  constructor(options: HostReplicaOptions) {
    const { id, group, store, supervisor, routes, transport = wsTransport } = options
    const running = {
      endNow: () => (this.life.ended ? undefined : this.#core?.end),
      headerFields: () => ({ clientTrust: transport.clientTrust?.current, timeline: this.#timeline?.spans }),
      requestSnapshot: (index: number) => this.#driver?.input({ kind: 'snapshotWanted', index }),
      warn: (message: string) => this.logger.warn(message),
    }
    const shared = {
      authMode: () => this.#wire.authMode,
      configServers: this.configServers,
      whyNotReady: () => whyNotReady(this.#wire, id, group),
      backup: async (who: CallerCredentials, wanted?: Parameters<typeof backupOf>[2]) =>
        (await refusalOfAll(who, this.#wire)) ??
        this.#process.backupPace.paced(await backupOf(this.store, running, wanted)),
    }
    const dials = internalDials(options, this.configServers, () => this.#process.shared)
    const configuration: GroupAccess['configuration'] = () => this.#lookout.configuration()
    const audit: GroupAccess['audit'] = (...entry) => this.#lookout.recordCall(...entry)
    const visit: GroupAccess['visit'] = (who, onAnswer) => this.#wire.visit(who, onAnswer)
    const rightsOf: GroupAccess['rightsOf'] = (who) => rightsAt(this.#core, who, this.#wire.authMode)
    const isMemberInContact = (): boolean => this.#core?.isMemberInContact === true
    const isCutOff = (): boolean => isCutOffBy(this.#wire.links)
    const state = {
      epoch: () => this.#core?.activeEpoch ?? store.meta.epoch,
      isUndone: (entriesAhead: number) => store.meta.isRolledBack === true && entriesAhead > MAX_FUTURE_ENTRIES,
      isStandby: () => store.meta.standby !== undefined,
      stats: () => this.#core?.stats,
      entryAge: (index: number) => this.#lookout.entryAge(index),
    }
    const lookout = new Lookout(
      {
        ...shared,
        role: 'replica',
        id,
        group,
        supervisor,
        dataDir: options.dataDir,
        tokens: { all: () => this.#core?.tokens ?? [], refusalOf: (who) => this.refusalOfAll(who) },
        clusterId: () => store.meta.clusterId,
        door: shared.authMode,
        figures: () => this.#stats(),
        foreignMetrics: () => this.#access.metrics(),
        certificate: () => this.#wire.certificate,
        links: () => this.#wire.links,
        boundAddress: () => this.#address,
        stranded: () => this.#process.stranded ?? [],
        guard: () => this.#process.guard,
        replica: () => this.#vitals(),
        ask: (who, question) => this.#wire.ask(who, question),
        connect: transport.connect,
        routes: new Map([
          ['/backup/code', machineCodeRoute(options.dataDir, (who) => this.refusalOfAll(who))],
          ...(routes?.(
            (who, query) => readAs(this.#wire, who, query),
            this.#access.within(options, {
              ...shared,
              ...dials,
              ...state,
              configuration,
              audit,
              isCutOff,
              isMemberInContact,
              visit,
              rightsOf,
            }),
          ) ?? []),
        ]),
      },
      options.sharedHost?.lookout,
    )
    this.#lookout = lookout
    const logger = lookout.hearing(options.logger)
    this.#options = { ...options, logger }
    this.store = store
    this.logger = logger
    this.dataDir = options.dataDir
    this.#times = new TimeKeeper(options.times ?? timesIn(this.#options))
    if (options.dataDir !== undefined)
      this.#timeline = new TimelineFile(options.dataDir, store.meta.storeId, running.warn)
    this.#leadership = new Leadership(options.machine, {
      group,
      configServers: this.configServers,
      dial: dials.dialAsServer,
      warn: (message) => logger.warn(message),
    })
    this.#cluster = new ClusterCheck(options.configServers, store.meta.configServers ?? [])
    const onWire: GroupOnWire<'replica'> = {
      storeId: store.meta.storeId,
      group,
      handlers: {
        onMessage: (from, message) => {
          this.#cluster.onMessageFrom(from.id)
          this.#driver?.input({ kind: 'message', from, message })
          if ((message.kind === 'grant' || message.kind === 'answer') && message.configuration !== null)
            this.#process.onConfiguration?.(message.configuration)
        },
        onProgress: (peer) => this.#driver?.input({ kind: 'progress', peer }),
        onClient: (connection, message, version) => this.#onClient({ kind: 'client', connection, version, message }),
        onCaller: (connection, caller) => {
          this.#callers.set(connection, caller)
          this.#driver?.input({ kind: 'caller', connection, caller })
        },
        observe: lookout.observe,
        onClientGone: (connection) => {
          this.#callers.delete(connection)
          this.#onClient({ kind: 'clientGone', connection })
        },
      },
      logger: this.#wireLogger(),
      requests: lookout.requests,
    }
    const halt: ServerLife['halt'] = (reason) => this.life.halt(reason)
    this.#process = processFor({
      options: this.#options,
      onWire,
      lookout,
      cluster: this.#cluster,
      halt,
      event: (name, fields) => this.#event(name, fields),
    })
    this.#wire = this.#process.wire
    this.#machine = this.#process.machine
    store.onWritten = (token) => this.#onWritten(token)
    store.onFailed = (reason) => this.life.halt(reason)
    store.outlastFullDisk?.({ ballast: this.#machine.ballast, warn: running.warn })
  }

  /** Listens, loads the core and starts it. Rejects if the port is in use or the store is corrupt. */
  async start(): Promise<string> {
    // Listening comes first, so that a port in use is reported immediately, and peers can see the server while it is
    // still loading.
    this.#address = await this.#process.start()
    this.#refuseEnded()
    const core = await this.#load()
    this.#refuseEnded()
    this.#core = core
    this.#process.backupPace.groups.add(this.#commitTotals)
    this.#driver = new NodeDriver<ReplicaInput, ReplicaEffect>({
      core,
      clock: systemClock,
      wire: this.#wire,
      write: (_token, writes, durable) => {
        const ours = ++this.#writes
        const list = writes.findLast((write) => write.kind === 'meta')?.meta.configServers
        this.#onDurable.set(ours, list === undefined ? durable : () => (this.#process.onListStored?.(list), durable()))
        this.store.write(ours, writes)
      },
      other: (effect) => this.#execute(effect),
      onHalt: (reason) => this.life.halt(reason),
      onEvent: (name, fields) => this.#event(name, fields),
      health: (sleptMs, lateMs) => this.#health(sleptMs, lateMs),
      pulsed: this.#process.isPulsed,
    })
    this.#event('started', { address: this.#process.reached, version: VERSION, dataDir: this.#options.dataDir })
    this.#resume()
    setImmediate(this.#onStarted)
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

  /** Returns the reason why a caller may not change the groups that this server hosts, or undefined if it may. */
  refusalOfAll(who: CallerCredentials): Promise<HttpRefusal | undefined> {
    return refusalOfAll(who, this.#wire)
  }

  readonly configServers = (): string[] => [...new Set(this.#process.configServers.map(({ address }) => address))]

  get timeControl(): Pick<HostedReplica, 'idleTime' | 'skipTime'> {
    return {
      idleTime: () => this.#core?.idleTime,
      skipTime: (toMs) => {
        this.#driver?.input(this.#health(0, 0))
        this.#driver?.input({ kind: 'skipTime', toMs })
      },
    }
  }

  get advertised(): string | undefined {
    return this.#process.reached
  }

  leave(withinMs: number): boolean {
    this.#finalSnapshot.startClock()
    // While its core is being loaded, the replica has no role that it would need to hand over.
    if (this.#driver === undefined || this.#loading !== undefined) return false
    this.#driver.input({ kind: 'leave', withinMs })
    return true
  }

  suspend(): void {
    this.#driver?.suspend()
  }

  resume(): void {
    this.#driver?.resume()
  }

  /** Resolves when a snapshot for a quick restart is written, if one is worthwhile and there is time for it. */
  async takeFinalSnapshot(): Promise<void> {
    if (this.dataDir === undefined || this.life.ended || this.#core?.wantsFinalSnapshot !== true) return
    await this.#finalSnapshot.take(() => this.#driver?.input({ kind: 'stop' }))
  }

  async drain(): Promise<void> {
    await Promise.all([this.takeFinalSnapshot(), this.#access.drain(this.#finalSnapshot.startClock())])
  }

  async quieten(): Promise<void> {
    this.#driver?.stop()
    this.#thread?.stop()
    const end = this.#core?.end
    this.#times.close(end?.isWhole === true ? [end.commitIndex, end.commitEpoch] : undefined)
    this.#finalSnapshot.end()
    this.#process.stop?.()
    this.#reads.clear()
    this.#process.backupPace.groups.delete(this.#commitTotals)
    this.#stalls.stop()
    await this.#leadership.end()
    await this.#access.end()
    await this.#wire.close()
    this.#lookout.close()
    await this.#timeline?.written
    await this.#loading?.catch(() => undefined)
  }

  /** Tells a new core which clients are connected, and passes it the messages that arrived meanwhile. */
  #resume(): void {
    for (const [connection, caller] of this.#callers) this.#driver?.input({ kind: 'caller', connection, caller })
    for (const input of this.#held.release()) this.#driver?.input(input)
  }

  #onWritten(token: number): void {
    const durable = this.#onDurable.get(token)
    this.#onDurable.delete(token)
    durable?.()
  }

  #onClient(input: ClientInput): void {
    if (this.#driver === undefined || this.#loading !== undefined) return this.#held.hold(input)
    // The answer to a time query depends on the core's clock readings, so refresh those readings first.
    if (input.kind === 'client' && input.message.kind === 'time') this.#driver.lookNow()
    this.#driver.input(input)
  }

  #execute(effect: HostEffect): void {
    switch (effect.kind) {
      case 'readLog': {
        const { token } = effect
        const read = (): Promise<LogSlice> => this.store.readLog(effect.from, effect.to, effect.maxBytes)
        return this.#answer(read, (slice) => ({ kind: 'logRead', token, ...slice }))
      }
      case 'readSnapshot': {
        const { token, chunk } = effect
        const read = (): Promise<SnapshotPiece> => this.store.readSnapshot(effect.snapshotId, chunk)
        return this.#answer(read, (piece) => ({ kind: 'snapshotRead', token, chunk, ...piece }))
      }
      case 'journal': {
        const generation = this.#generation
        return void executeJournal(this.store.journal!, effect).then((done) => {
          if (generation === this.#generation) this.#driver?.input(done)
        })
      }
      case 'keepTime':
        return this.#times.keep(effect)
      case 'keepTimeline':
        return this.#timeline?.keep(effect.spans)
      case 'left':
        return this.life.left()
      case 'mayStop':
        return this.#finalSnapshot.end()
      case 'valuesLoaded':
        return this.#valueLoads.onLoaded(effect.token)
      case 'reload':
        return this.#reload(effect.rebuilt)
      default:
        return unreachable(effect)
    }
  }

  #answer<T>(read: () => Promise<T>, input: (answer: T) => ReplicaInput): void {
    const generation = this.#generation
    const isWanted = (): boolean => generation === this.#generation && !this.life.ended
    this.#reads.add(() => {
      if (!isWanted()) return
      read().then(
        (found) => {
          if (isWanted()) this.#driver?.input(input(found))
        },
        // A store that cannot read has already reported its failure.
        () => undefined,
      )
    })
  }

  #reload(rebuilt: Rebuilt | undefined): void {
    this.#core = undefined
    this.#driver?.replaceCore(undefined)
    this.#load(rebuilt).then(
      (core) => {
        if (this.life.ended) return
        this.#core = core
        this.#driver?.replaceCore(core)
        if (this.life.leaving) this.#driver?.input({ kind: 'leave' })
        this.#resume()
      },
      (error: unknown) => this.life.halt((error as Error).message),
    )
  }

  #load(rebuilt?: Rebuilt): Promise<HostedCore> {
    this.#generation++
    const { machine, logger } = this.#options
    if (machine.thread !== undefined)
      this.#thread ??= new CoreThread({
        machine: machine.thread,
        pulsed: this.#process.isPulsed,
        logger,
        input: (input) => this.#driver?.input(input),
        health: () => this.#health(0, 0),
        halt: (reason) => this.life.halt(reason),
      })
    const loaded = loadCore({
      store: this.store,
      options: this.#coreOptions(),
      machine,
      thread: this.#thread,
      rebuilt,
      time: () => this.#times.time,
      timeline: this.#timeline,
      freeDiskBytes: () => this.#machine.diskBytes,
      scrubHost: {
        onDamaged: (damage) => {
          if (this.#core === undefined) return false
          this.#driver?.input({ kind: 'fileDamaged', damage })
          return true
        },
        warn: (message) => logger.warn(message),
      },
      valueHost: {
        cacheBytes: this.#options.valueCacheBytes,
        space: () => spaceOf(this.#machine),
        load: (into, gaps) => this.#valueLoads.load(into, gaps),
        warn: (message) => logger.warn(message),
      },
      logger,
      given: () => this.life.ended,
    })
    const core = loaded.then((found) => {
      this.#loadCost = found.cost
      return found.core
    })
    this.#loading = core.then(() => undefined)
    // A failure is handled by the caller that requested the core.
    this.#loading.catch(() => undefined)
    return core.finally(() => (this.#loading = undefined))
  }

  #coreOptions(): ReplicaOptions {
    const { id, zone, configServers, snapshotEveryBytes, minLogBytesKept, clockErrorMs, wanted } = this.#options
    // An additional group may be created or started after the config servers that it knows have been replaced.
    const known = new Set([...configServers, ...(this.store.meta.configServers ?? [])].map((each) => each.id))
    const newer = this.#process.configServers.filter((each) => !known.has(each.id))
    return {
      id,
      address: this.#process.reached!,
      ...(zone === undefined ? {} : { zone }),
      ...(clockErrorMs === undefined ? {} : { clockErrorMs }),
      ...(wanted === undefined ? {} : { wanted }),
      ...this.#process.quiescence,
      holdVersion: this.#options.holdVersion,
      nonVoting: this.#options.nonVoting,
      counts: this.#counts,
      maxFeeds: Math.floor(watchMemory.limitBytes / FEED_BYTES),
      configServers: [...configServers, ...newer],
      listHistory: this.#process.listHistory,
      pid: process.pid,
      startedAt: this.#startedAt,
      version: VERSION,
      seed: randomSeed(),
      snapshotEveryBytes: snapshotEveryBytes ?? SNAPSHOT_EVERY_BYTES,
      minLogBytesKept: minLogBytesKept ?? MIN_LOG_BYTES_KEPT,
    }
  }

  #stats(): OwnStats {
    const loopDelays = this.#driver?.loopDelays.counted ?? new Durations().counted
    const own = this.#core?.stats
    const clientCertificates = this.#access.certificates.inUse()
    return {
      loopDelays,
      ...(clientCertificates.length > 0 && { clientCertificates }),
      ...(own && { replica: { ...own, watchers: own.watchers + this.#access.watchers } }),
    }
  }

  #vitals(): ReplicaVitals {
    const counted = this.#core?.counted ?? { watches: { count: 0, mostOfOne: 0 }, writes: [] }
    const diskMs = this.#machine.diskMs
    const formats = { format: this.#core?.format, holdVersion: this.#options.holdVersion }
    const stored = this.store.journal?.values?.isInUse() === true && { storeFormat: `store/${VALUES_STORE_FORMAT}` }
    const ofCallers = { limits: this.#core?.stats.limits, refusedRenewal: this.#access.refusedRenewal }
    return { ...counted, ...ofCallers, ...formats, ...stored, ...(diskMs === undefined ? {} : { diskMs }) }
  }

  #health(sleptMs: number, lateMs: number): ReplicaInput {
    this.#lookout.beat()
    this.#access.onLeaseCount(this.#core?.etcdLeases ?? 0)
    if (sleptMs > 0) this.#process.onStall?.(sleptMs)
    const wallAfter = systemClock.now()
    const { doubtMs } = systemClock
    const cpu = cpuLoad()
    return {
      kind: 'health',
      wallMs: (this.#options.wallMs ?? wallMs)(),
      wallAfter,
      doubtMs,
      sleptMs,
      lateMs: Math.max(lateMs, cpu.waitMs),
      cpuUsage: cpu.usage,
      cpuMs: cpuUsedMs(),
      freeDiskBytes: this.#machine.diskBytes,
      bareDiskBytes: this.#machine.bareDiskBytes,
      diskRefusal: this.#machine.diskRefusal,
      ballastBytes: this.#machine.ballast?.bytes,
      memory: this.#machine.memory,
      diskMs: this.#machine.diskMs,
      hasBacklog: hasBacklog(),
      hasStorm: hasStorm(),
      hasLeases: hasLeases(sleptMs),
    }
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
        void Promise.all([this.#process.onLinkRefused?.(fields), this.#started]).then(() => {
          if (wrong !== undefined) this.life.halt(`data directory ${dataDir} ${wrong}`)
        })
      },
    }
  }

  #event(name: EventName, fields: LogFields): void {
    this.#leadership.onEvent(name)
    if (name === 'historyForked') this.#process.shared.fenceForked?.(fields)
    if (name === 'groupEnded') this.#options.onGroupEnded?.()
    const more = name === 'recovered' ? { ...fields, ...this.#loadCost } : fields
    this.logger.event(name, this.#stalls.onEvent(name, more))
  }
}

function timesIn({ dataDir, store, logger }: HostReplicaOptions): TimeFile | undefined {
  return dataDir === undefined ? undefined : new TimeFile(dataDir, store.meta.storeId, logger)
}
