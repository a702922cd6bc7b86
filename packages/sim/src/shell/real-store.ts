// Runs production's store on a disk in memory, as the disk of a simulated replica. Half of the crashes end only the process, so
// that its unflushed changes stay at risk. The others are power failures. Each restart is checked by `StorePromises`.
import type { DiskWrite } from '@coppice/replica'
import {
  executeJournal,
  openStoreOn,
  SET_ASIDE_DIR,
  type DiskStore,
  type FileSizes,
} from '@coppice/replica/internal/store'
import { MemoryDisk } from '@coppice/runtime/internal/memory'
import type { DiskSurroundings, HostDisk, Recovered, StoreAccess } from '../hosts/host-disk.ts'
import { Violation } from '../kernel/violation.ts'
import { StorePromises } from '../oracle/store-promises.ts'
import { StoreProcess } from './store-process.ts'

/** The data directory is the disk's root. */
const DIR = '/'
/** The first 4,096 bytes of a segment are its header. */
const SMALL_FILES: readonly FileSizes[] = [
  { firstSegment: 4_500, segment: 5_000, journal: 500, values: 400, lmdbSlack: 0 },
  { firstSegment: 6_000, segment: 12_000, journal: 2_000, values: 1_000, lmdbSlack: 500 },
  { firstSegment: 8_000, segment: 32_000, journal: 8_000, values: 4_000, lmdbSlack: 100_000 },
]

export class RealStore implements HostDisk {
  slowness = 1
  hanging = false
  hasTail = true
  readonly journalCounts = { reads: 0, tornTails: 0 }
  disk = new MemoryDisk({ mayLosePower: true })
  /** The store of the running process, once it has been opened. */
  opened: DiskStore | undefined
  readonly #around: DiskSurroundings
  readonly #sizes: FileSizes
  readonly #promises: StorePromises
  #process: StoreProcess | undefined
  #isFull = false
  #isFormatted = false
  #earlierFlushes = 0
  #tokens = 0
  readonly #onWritten = new Map<number, () => void>()

  constructor(around: DiskSurroundings) {
    this.#around = around
    this.#sizes = around.random.pick(SMALL_FILES)
    this.#promises = new StorePromises(around.store)
  }

  get commits(): number {
    return this.#earlierFlushes + (this.#process?.flushes ?? 0)
  }

  get snapshotCommits(): number {
    return this.#promises.snapshotCommits
  }

  get isFull(): boolean {
    return this.#isFull
  }

  /** A new store cannot be created on a full disk, so only a used disk fills up. */
  set isFull(isFull: boolean) {
    this.#isFull = isFull && this.#isFormatted
    this.disk.capacityBytes = this.#isFull ? this.disk.usedBytes : Infinity
  }

  release(): void {
    this.hanging = false
    this.#process?.release()
  }

  load(done: (found: Recovered) => void): void {
    const process = (this.#process ??= new StoreProcess(this.disk, this.#sizes, this, this.#around))
    this.#whenSettled(this.#recover(process), done)
  }

  write(writes: readonly DiskWrite[], done: () => void): void {
    const acknowledge = this.#promises.beginWrite(writes)
    this.#onWritten.set(++this.#tokens, () => {
      acknowledge()
      done()
    })
    this.#around.kernel.touchClients()
    this.opened!.write(this.#tokens, writes)
  }

  drained(run: () => void): void {
    this.#whenSettled(this.opened!.drained(), run)
  }

  /** As in production, a read waits for a turn of its own, and not for the writes. */
  readonly queueRead: StoreAccess['queueRead'] = (read) => this.#whenSettled(this.#process!.ports.nextTurn(), read)

  readonly readLog: StoreAccess['readLog'] = (from, to, maxBytes, done) =>
    this.#whenSettled(this.opened!.readLog(from, to, maxBytes), done)

  readonly readSnapshot: StoreAccess['readSnapshot'] = (snapshotId, chunk, done) =>
    this.#whenSettled(this.opened!.readSnapshot(snapshotId, chunk), done)

  readonly journal: StoreAccess['journal'] = (effect, done) => {
    const isRead = effect.request.op === 'read' || effect.request.op === 'readValues'
    if (isRead) this.journalCounts.reads++
    const record = isRead ? undefined : this.#promises.beginRequest(effect.request)
    this.#whenSettled(executeJournal(this.opened!.journal, effect), (result) => {
      record?.(result.error !== undefined)
      done(result)
    })
  }

  crash(losesPower = this.#around.random.chance(0.5)): void {
    const { random } = this.#around
    if (this.#process !== undefined) this.#process.hasEnded = true
    this.#earlierFlushes = this.commits
    this.#process = this.opened = undefined
    this.#onWritten.clear()
    const hasUnsynced = this.#promises.onCrash()
    if (!losesPower) return
    if (hasUnsynced) this.journalCounts.tornTails++
    this.disk = this.disk.afterPowerFailure(() => random.next())
  }

  /** No fault of the simulated disk may make the store fail. */
  #whenSettled<T>(work: Promise<T>, done: (result: T) => void): void {
    const process = this.#process!
    this.#around.kernel.touchClients()
    work.then(
      (result) => process.deliver(() => done(result)),
      (error: Error) => this.#fail(process, error),
    )
  }

  #fail(process: StoreProcess, error: Error): void {
    process.deliver(() => {
      if (error instanceof Violation) throw error
      throw new Violation('disk', `the store of ${this.#around.store.meta.id} fails: ${error.stack ?? error.message}`)
    })
  }

  async #open(process: StoreProcess): Promise<DiskStore> {
    const { id, group, storeId } = this.#around.store.meta
    const store = await openStoreOn(process.ports, DIR, { id, group }, storeId)
    store.onFailed = (reason) => this.#fail(process, new Error(reason))
    store.onWritten = (token) =>
      process.deliver(() => {
        const onWritten = this.#onWritten.get(token)!
        this.#onWritten.delete(token)
        onWritten()
      })
    store.outlastFullDisk({ ballast: undefined, warn: () => undefined })
    return store
  }

  /** Takes the steps of production's `loadCore`, but collects the data, so that it can be checked first. */
  async #recover(process: StoreProcess): Promise<Recovered> {
    /** Each check changes the model, so it must not run after the process has ended. */
    const inProcess = (): Promise<void> => new Promise((resolve) => process.schedule('name', DIR, resolve))
    const store = this.opened ?? (await this.#open(process))
    await store.drained()
    const values = await store.journal.values.restart({
      cacheBytes: undefined,
      space: () => ({ freeBytes: this.disk.freeBytes, isRefused: false }),
      table: { locate: () => [] },
      load: async () => false,
      warn: () => undefined,
    })
    const journalStart = await store.journal.start()
    const [chunks, records]: [Uint8Array[], Uint8Array[]] = [[], []]
    const sink = {
      snapshotChunk: (_: unknown, chunk: number, bytes: Uint8Array) => void (chunks[chunk] = bytes),
      record: (bytes: Uint8Array) => void records.push(bytes),
    }
    await store.recover(sink, undefined, () => undefined)
    await inProcess()
    const { meta, commitIndex, durableSnapshot: snapshot, unfinished } = store
    const found = { meta, commitIndex, snapshot, chunks, records, unfinished, journalStart, values }
    this.#promises.checkContent(found)
    this.#promises.checkValues(found)
    this.#promises.checkSetAside(this.#setAsideFiles(process))
    const read = (id: number, at: number, length: number): Promise<Uint8Array | undefined> =>
      executeJournal(store.journal, { kind: 'journal', token: 0, request: { op: 'read', id, at, length } }).then(
        ({ bytes }) => bytes,
      )
    await this.#promises.checkJournal(read)
    await this.#promises.adoptJournal(found, read)
    await inProcess()
    this.opened = store
    this.#isFormatted = true
    return found
  }

  #setAsideFiles({ files }: StoreProcess): Uint8Array[] {
    return files.listSync(SET_ASIDE_DIR).map((name) => {
      const file = files.openSync(`${SET_ASIDE_DIR}/${name}`, 'read')
      const bytes = new Uint8Array(file.stat().size)
      file.readSync(bytes, 0, bytes.length, 0)
      return bytes
    })
  }
}
