// Runs the core of one replica: it passes on the inputs, and executes the effects. A core is loaded from disk at startup,
// and again whenever it requests a reload.
import { unreachable, type Caller, type ConnectionId, type EventName, type Millis } from '@coppice/protocol'
import { systemClock, wallMs } from '@coppice/runtime'
import { NodeDriver, type LogFields, type ServerLife } from '@coppice/runtime/server'
import { Counts } from '../../core/counts.js'
import type { ReplicaEffect, ReplicaInput } from '../../core/io.js'
import { LoadingInbox, type ClientInput } from '../../core/parts/inbox/loading-inbox.js'
import type { DiskWrite, Rebuilt } from '../../core/stored.js'
import { ValueLoads } from '../backup/value-loads.js'
import { CoreThread, type HostedCore } from '../groups/core-thread.js'
import { spaceOf } from '../monitor/host-monitor.js'
import type { HostReplicaOptions } from '../options.js'
import { BulkReads } from '../store/bulk-reads.js'
import type { LogSlice, SnapshotPiece } from '../store/storage.js'
import { TimeFile, TimeKeeper } from '../store/time/time-notes.js'
import { TimelineFile } from '../store/time/timeline-file.js'
import { coreOptionsOf, healthOf } from './core-inputs.js'
import { FinalSnapshot } from './final-snapshot.js'
import type { GroupProcess } from './group-process.js'
import { executeJournal, loadCore } from './load-core.js'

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

export interface RunnerHost {
  readonly life: ServerLife
  readonly process: GroupProcess
  event(name: EventName, fields: LogFields): void
  /** Called before each report of the host's health to the core. */
  onHealthCheck(sleptMs: Millis): void
}

export class CoreRunner {
  /** The current core, or undefined while it is being loaded. */
  core: HostedCore | undefined
  /** Undefined until the first core has been loaded. */
  driver: NodeDriver<ReplicaInput, ReplicaEffect> | undefined
  readonly finalSnapshot = new FinalSnapshot()
  readonly timeline: TimelineFile | undefined
  readonly #options: HostReplicaOptions
  readonly #host: RunnerHost
  readonly #kept = { counts: new Counts(), startedAt: systemClock.now() }
  readonly #held = new LoadingInbox((connection, message) => this.#host.process.wire.reply(connection, message))
  /** The identity of each connected client. Connections outlive a core, so each new core must be told these identities. */
  readonly #callers = new Map<ConnectionId, Caller>()
  readonly #reads = new BulkReads()
  readonly #valueLoads = new ValueLoads((input) => this.input(input))
  readonly #times: TimeKeeper
  /** Set if the core runs in a thread of its own. */
  #thread: CoreThread | undefined
  readonly #onDurable = new Map<number, () => void>()
  #writes = 0
  /** Incremented for every new core, so that answers meant for an old core never reach its successor. */
  #generation = 0
  #loading: Promise<void> | undefined
  /** The cost of the last load, which is logged with the core's recovery event. */
  #loadCost: LogFields = {}

  constructor(options: HostReplicaOptions, host: RunnerHost) {
    const { dataDir, logger, store } = options
    this.#options = options
    this.#host = host
    this.#times = new TimeKeeper(options.times ?? timesIn(options))
    if (dataDir !== undefined)
      this.timeline = new TimelineFile(dataDir, store.meta.storeId, (message) => logger.warn(message))
    store.onWritten = (token) => this.#onWritten(token)
  }

  /** Runs the first core, which `load` has returned. The clients' messages wait until `admitClients` is called. */
  start(core: HostedCore): void {
    const { life, process } = this.#host
    this.core = core
    this.driver = new NodeDriver<ReplicaInput, ReplicaEffect>({
      core,
      clock: systemClock,
      wire: process.wire,
      write: (_token, writes, durable) => this.#write(writes, durable),
      other: (effect) => this.#execute(effect),
      onHalt: (reason) => life.halt(reason),
      onEvent: (name, fields) =>
        this.#host.event(name, name === 'recovered' ? { ...fields, ...this.#loadCost } : fields),
      health: (sleptMs, lateMs) => this.health(sleptMs, lateMs),
      pulsed: process.isPulsed,
    })
  }

  /** Tells a new core which clients are connected, and passes it the messages that arrived meanwhile. */
  admitClients(): void {
    for (const [connection, caller] of this.#callers) this.input({ kind: 'caller', connection, caller })
    for (const input of this.#held.release()) this.input(input)
  }

  stop(): void {
    this.driver?.stop()
    this.#thread?.stop()
    const end = this.core?.end
    this.#times.close(end?.isWhole === true ? [end.commitIndex, end.commitEpoch] : undefined)
    this.finalSnapshot.end()
    this.#reads.clear()
  }

  /** Resolves when a stopped runner no longer uses the data directory. */
  async settled(): Promise<void> {
    await this.timeline?.written
    await this.#loading?.catch(() => undefined)
  }

  get isLoading(): boolean {
    return this.driver === undefined || this.#loading !== undefined
  }

  input(input: ReplicaInput): void {
    this.driver?.input(input)
  }

  onCaller(connection: ConnectionId, caller: Caller): void {
    this.#callers.set(connection, caller)
    this.input({ kind: 'caller', connection, caller })
  }

  onClient(input: ClientInput): void {
    if (input.kind === 'clientGone') this.#callers.delete(input.connection)
    if (this.isLoading) return this.#held.hold(input)
    // The answer to a time query depends on the core's clock readings, so refresh those readings first.
    if (input.kind === 'client' && input.message.kind === 'time') this.driver!.lookNow()
    this.input(input)
  }

  health(sleptMs: Millis, lateMs: Millis): ReplicaInput {
    this.#host.onHealthCheck(sleptMs)
    return healthOf(this.#host.process.machine, this.#options.wallMs ?? wallMs, sleptMs, lateMs)
  }

  #write(writes: readonly DiskWrite[], durable: () => void): void {
    const token = ++this.#writes
    const list = writes.findLast((write) => write.kind === 'meta')?.meta.configServers
    this.#onDurable.set(token, list === undefined ? durable : () => (this.#host.process.onListStored(list), durable()))
    this.#options.store.write(token, writes)
  }

  #onWritten(token: number): void {
    const durable = this.#onDurable.get(token)
    this.#onDurable.delete(token)
    durable?.()
  }

  #execute(effect: HostEffect): void {
    switch (effect.kind) {
      case 'readLog': {
        const { token } = effect
        const read = (): Promise<LogSlice> => this.#options.store.readLog(effect.from, effect.to, effect.maxBytes)
        return this.#answer(read, (slice) => ({ kind: 'logRead', token, ...slice }))
      }
      case 'readSnapshot': {
        const { token, chunk } = effect
        const read = (): Promise<SnapshotPiece> => this.#options.store.readSnapshot(effect.snapshotId, chunk)
        return this.#answer(read, (piece) => ({ kind: 'snapshotRead', token, chunk, ...piece }))
      }
      case 'journal': {
        const generation = this.#generation
        return void executeJournal(this.#options.store.journal!, effect).then((done) => {
          if (generation === this.#generation) this.input(done)
        })
      }
      case 'keepTime':
        return this.#times.keep(effect)
      case 'keepTimeline':
        return this.timeline?.keep(effect.spans)
      case 'left':
        return this.#host.life.left()
      case 'mayStop':
        return this.finalSnapshot.end()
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
    const isWanted = (): boolean => generation === this.#generation && !this.#host.life.ended
    this.#reads.add(() => {
      if (!isWanted()) return
      read().then(
        (found) => {
          if (isWanted()) this.input(input(found))
        },
        // A store that cannot read has already reported its failure.
        () => undefined,
      )
    })
  }

  #reload(rebuilt: Rebuilt | undefined): void {
    this.core = undefined
    this.driver?.replaceCore(undefined)
    this.load(rebuilt).then(
      (core) => {
        if (this.#host.life.ended) return
        this.core = core
        this.driver?.replaceCore(core)
        if (this.#host.life.leaving) this.input({ kind: 'leave' })
        this.admitClients()
      },
      (error: unknown) => this.#host.life.halt((error as Error).message),
    )
  }

  load(rebuilt?: Rebuilt): Promise<HostedCore> {
    this.#generation++
    const { machine, logger } = this.#options
    if (machine.thread !== undefined)
      this.#thread ??= new CoreThread({
        machine: machine.thread,
        pulsed: this.#host.process.isPulsed,
        logger,
        input: (input) => this.input(input),
        health: () => this.health(0, 0),
        halt: (reason) => this.#host.life.halt(reason),
      })
    const loaded = loadCore({
      store: this.#options.store,
      options: coreOptionsOf(this.#options, this.#host.process, this.#kept),
      machine,
      thread: this.#thread,
      rebuilt,
      time: () => this.#times.time,
      timeline: this.timeline,
      freeDiskBytes: () => this.#host.process.machine.diskBytes,
      scrubHost: {
        onDamaged: (damage) => {
          if (this.core === undefined) return false
          this.input({ kind: 'fileDamaged', damage })
          return true
        },
        warn: (message) => logger.warn(message),
      },
      valueHost: {
        cacheBytes: this.#options.valueCacheBytes,
        space: () => spaceOf(this.#host.process.machine),
        load: (into, gaps) => this.#valueLoads.load(into, gaps),
        warn: (message) => logger.warn(message),
      },
      logger,
      given: () => this.#host.life.ended,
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
}

function timesIn({ dataDir, store, logger }: HostReplicaOptions): TimeFile | undefined {
  return dataDir === undefined ? undefined : new TimeFile(dataDir, store.meta.storeId, logger)
}
