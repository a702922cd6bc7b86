// Gives a replica's driver the ports of production: the system's clock, the process's connections and the store. A core
// is loaded from disk at startup, and again whenever it requests a reload.
import type { EventName, Millis } from '@coppice/protocol'
import { systemClock, wallMs } from '@coppice/runtime'
import { systemLoop, type LogFields, type ServerLife } from '@coppice/runtime/server'
import { Counts } from '../../core/counts.ts'
import type { ReplicaInput } from '../../core/io.ts'
import type { Rebuilt } from '../../core/stored.ts'
import { ReplicaDriver, type DiskPort } from '../../driver/replica-driver.ts'
import { ValueLoads } from '../backup/value-loads.ts'
import { CoreThread, type HostedCore } from '../groups/core-thread.ts'
import { spaceOf } from '../monitor/host-monitor.ts'
import type { HostReplicaOptions } from '../options.ts'
import { BulkReads } from '../store/bulk-reads.ts'
import { executeJournal } from '../store/journal/execute-journal.ts'
import { TimeFile, TimeKeeper } from '../store/time/time-notes.ts'
import { TimelineFile } from '../store/time/timeline-file.ts'
import { coreOptionsOf, healthOf, journalFilesOf } from './core-inputs.ts'
import { FinalSnapshot } from './final-snapshot.ts'
import type { GroupProcess } from './group-process.ts'
import { loadCore } from './load-core.ts'

export interface RunnerHost {
  readonly life: ServerLife
  readonly process: GroupProcess
  event(name: EventName, fields: LogFields): void
  /** Called before each report of the host's health to the core. */
  onHealthCheck(sleptMs: Millis): void
}

export class CoreRunner {
  readonly driver: ReplicaDriver<HostedCore>
  readonly finalSnapshot = new FinalSnapshot()
  readonly timeline: TimelineFile | undefined
  readonly #options: HostReplicaOptions
  readonly #host: RunnerHost
  readonly #kept = { counts: new Counts(), startedAt: systemClock.now() }
  readonly #reads = new BulkReads()
  readonly #valueLoads = new ValueLoads((input) => this.driver.input(input))
  readonly #times: TimeKeeper
  /** Set if the core runs in a thread of its own. */
  #thread: CoreThread | undefined
  readonly #onDurable = new Map<number, () => void>()
  #writes = 0
  #loading: Promise<void> | undefined
  /** The cost of the last load, which is logged with the core's recovery event. */
  #loadCost: LogFields = {}

  constructor(options: HostReplicaOptions, host: RunnerHost) {
    const { dataDir, logger, store } = options
    this.#options = options
    this.#host = host
    this.#times = new TimeKeeper(options.times ?? timesIn(options))
    if (dataDir !== undefined) this.timeline = new TimelineFile(dataDir, store.meta, (message) => logger.warn(message))
    store.onWritten = (token) => this.#onWritten(token)
    const { life, process } = host
    this.driver = new ReplicaDriver({
      clock: systemClock,
      loop: systemLoop,
      wire: process.wire,
      disk: this.#disk(),
      life,
      onHalt: (reason) => life.halt(reason),
      onEvent: (name, fields) => host.event(name, name === 'recovered' ? { ...fields, ...this.#loadCost } : fields),
      onListStored: (list) => process.onListStored(list),
      onMayStop: () => this.finalSnapshot.end(),
      onValuesLoaded: (token) => this.#valueLoads.onLoaded(token),
      health: (sleptMs, lateMs) => this.health(sleptMs, lateMs),
      pulsed: process.isPulsed,
    })
  }

  /** The current core, or undefined while it is being loaded. */
  get core(): HostedCore | undefined {
    return this.driver.core
  }

  stop(): void {
    this.driver.node?.stop()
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

  health(sleptMs: Millis, lateMs: Millis): ReplicaInput {
    this.#host.onHealthCheck(sleptMs)
    return healthOf(this.#host.process.machine, this.#options.wallMs ?? wallMs, sleptMs, lateMs)
  }

  #disk(): DiskPort<HostedCore> {
    const { store } = this.#options
    // A store that cannot read has already reported its failure.
    const ignore = (): void => undefined
    return {
      write: (writes, done) => {
        this.#onDurable.set(++this.#writes, done)
        store.write(this.#writes, writes)
      },
      queueRead: (read) => this.#reads.add(read),
      readLog: (from, to, maxBytes, done) => void store.readLog(from, to, maxBytes).then(done, ignore),
      readSnapshot: (snapshotId, chunk, done) => void store.readSnapshot(snapshotId, chunk).then(done, ignore),
      journal: (effect, done) => void executeJournal(store.journal!, effect).then(done),
      keepTime: (effect) => this.#times.keep(effect),
      keepTimeline: (spans) => this.timeline?.keep(spans),
      reload: (rebuilt, done) =>
        void this.load(rebuilt).then(done, (error: Error) => this.#host.life.halt(error.message)),
    }
  }

  #onWritten(token: number): void {
    const durable = this.#onDurable.get(token)
    this.#onDurable.delete(token)
    durable?.()
  }

  load(rebuilt?: Rebuilt): Promise<HostedCore> {
    const { machine, logger } = this.#options
    if (machine.thread !== undefined)
      this.#thread ??= new CoreThread({
        machine: machine.thread,
        pulsed: this.#host.process.isPulsed,
        logger,
        input: (input) => this.driver.input(input),
        health: () => this.health(0, 0),
        halt: (reason) => this.#host.life.halt(reason),
      })
    const loaded = loadCore({
      store: this.#options.store,
      journal: journalFilesOf(this.#options),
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
          this.driver.input({ kind: 'fileDamaged', damage })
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
