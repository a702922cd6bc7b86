// The journal's files and the value files of a store on disk (PROTOCOL 7), which depend on each other: blocks name values,
// and dropping blocks makes values obsolete.
import { join } from 'node:path'
import { CHANGE_LOG_BYTES, type Index } from '@coppice/protocol'
import { noSpaceCodeOf } from '@coppice/runtime/server'
import { decodeMark, storedEnd } from '../../../core/journal/mark.ts'
import type { Position } from '../../../core/journal/record.ts'
import type { JournalRequest } from '../../../core/journal/requests.ts'
import { isScrubRequest, type FileDamage, type ScrubRequest } from '../../../core/journal/scrub-ports.ts'
import { gapsOf } from '../../../core/journal/values/packing.ts'
import { withHistory } from '../../backup/held-history.ts'
import { withValues } from '../../backup/held-values.ts'
import { ValueFileCheck } from '../../values/file-check.ts'
import { Reclaimer } from '../../values/reclaimer.ts'
import { ValueFiles, VALUES_DIR } from '../../values/value-files.ts'
import { JOURNAL_DIR, JournalFiles } from './journal-files.ts'
import type { CommittedSnapshot, HeldStore, JournalStorage, ScrubStorage, ValueHost, ValueStorage } from '../storage.ts'
import type { StorePorts } from '../store-ports.ts'
import type { StoreSpace } from '../store-space.ts'

const UPKEEP_MS = 1_000

interface Store extends CommittedSnapshot {
  /** The stored chunks of a snapshot that was being fetched. */
  unfinishedChunks(): Iterable<Uint8Array>
  /** Returns the space of its other files that it does not need, given this much free space. */
  upkeep(freeBytes: number): Promise<void>
  readonly space: StoreSpace
  /** Whether a snapshot of the replica's own state is being written. It waits for the journal and the values. */
  readonly writesSnapshot: () => boolean
  readonly scrub: ScrubStorage & {
    readonly cured: readonly number[]
    execute(request: ScrubRequest): Promise<Uint8Array | undefined>
  }
  hasValuesFormat(): boolean
  fail(reason: string): void
}

/** ValueFileCheck without its files, because the published declarations must not need Node's types. */
interface ValueCheck {
  expectValuesOf(chunk: Uint8Array): void
  findDamage(report: (damage: FileDamage) => void): Promise<void>
  restoreIndexes(): Promise<string[]>
}

export class DiskJournal implements JournalStorage {
  readonly scrub: ScrubStorage
  readonly valueCheck: ValueCheck
  readonly #ports: StorePorts
  readonly #store: Store
  readonly #blocks: JournalFiles
  readonly #values: ValueFiles
  /** Only a running replica reclaims space. */
  #reclaimer: Reclaimer | undefined
  #host: ValueHost | undefined
  #timer: { cancel(): void } | undefined
  #upkeep: Promise<void> | undefined
  #isClosed = false

  constructor(ports: StorePorts, dataDir: string, store: Store) {
    this.#ports = ports
    this.#store = store
    const dir = join(dataDir, JOURNAL_DIR)
    this.#blocks = new JournalFiles(ports, dir, (append) => store.space.attempt(dir, append, store.writesSnapshot))
    this.#values = new ValueFiles(ports, join(dataDir, VALUES_DIR))
    this.valueCheck = new ValueFileCheck(this.#values)
    this.scrub = store.scrub
  }

  readonly values: ValueStorage = {
    isInUse: () => this.#values.end > 0 || this.#store.hasValuesFormat(),
    restart: async (host) => {
      const store = this.#store
      await this.idle()
      let end = store.snapshot()?.values?.end ?? 0
      for (const chunk of store.hasValuesFormat() ? store.unfinishedChunks() : []) {
        for (const { address, length } of gapsOf(chunk)) end = Math.max(end, address + length)
      }
      await this.#values.restart(end)
      this.#host = host
      const attempt = (write: () => Promise<void>) => store.space.attempt(this.#values.dir, write, () => true)
      this.#reclaimer ??= new Reclaimer(this.#values, this.#blocks, { ...store, ...host, attempt })
      if (end > 0) this.#scheduleUpkeep()
      return this.#values
    },
  }

  open(): Promise<void> {
    return this.#values.open()
  }

  async execute(request: JournalRequest): Promise<Uint8Array | undefined> {
    if ('id' in request) return this.#blocks.execute(request)
    if (isScrubRequest(request)) return this.#store.scrub.execute(request)
    this.#scheduleUpkeep()
    const { space, writesSnapshot } = this.#store
    const { dir } = this.#values
    const execute = (): Promise<void> => this.#values.execute(request)
    // The core repeats a refused append. A refused sync cannot be repeated, because the kernel has dropped its data.
    const needsSpace = request.op === 'appendValues' || request.op === 'keepValues'
    await (needsSpace ? space.attempt(dir, execute, writesSnapshot) : execute()).catch((error: Error) => {
      const isRepeated = needsSpace && noSpaceCodeOf(error) !== undefined
      if (!isRepeated && !this.#isClosed) this.#store.fail(`${dir}: ${this.#ports.explainNoSpace(dir, error).message}`)
      throw error
    })
    return undefined
  }

  async start(): Promise<Position> {
    await this.#blocks.drained()
    const journal = this.#store.snapshot()?.journal
    if (journal === undefined) return 0
    const mark = decodeMark(journal)
    return this.#blocks.startOf(mark.id, storedEnd(mark))
  }

  /** Resolves when the store's `upkeep` is not running. */
  async idle(): Promise<void> {
    await this.#upkeep
  }

  /** A store without value files has no timer. */
  #scheduleUpkeep(): void {
    const host = this.#host
    if (this.#timer !== undefined || host === undefined || this.#isClosed) return
    this.#timer = this.#ports.housekeeping(() => {
      this.#timer = undefined
      this.#scheduleUpkeep()
      this.#reclaimer!.look()
      const { freeBytes, isRefused } = host.space()
      this.#upkeep ??= this.#values
        .endKeeping(this.#store.snapshot()?.values?.end ?? 0)
        .then(() => this.#store.upkeep(isRefused ? 0 : freeBytes))
        .catch((error: Error) => host.warn(`unused space of the store cannot be freed: ${error.message}`))
        .finally(() => (this.#upkeep = undefined))
    }, UPKEEP_MS)
  }

  /** Returns the space that is given up before a write is refused. */
  heldBytes(freeDiskBytes: number): number {
    const holeBytes = this.values.isInUse() ? this.#blocks.holeBytes : 0
    const blockBytes = Math.max(0, this.#blocks.bytes - holeBytes - CHANGE_LOG_BYTES)
    return blockBytes + (this.#reclaimer?.creditBytes(freeDiskBytes) ?? 0)
  }

  /** Reports the files that have been deleted or truncated. */
  async findDamage(report: (damage: FileDamage) => void): Promise<void> {
    for (const path of await this.#blocks.findDamage()) report({ reason: `${path} was deleted or truncated` })
    await this.valueCheck.findDamage(report)
  }

  /** Returns a held store whose snapshot is complete in itself. */
  portable(held: HeldStore, historyFrom: Index): HeldStore {
    const state = withValues(held, this.#values, this.#host)
    return withHistory(state, this.#blocks, this.#values, this.#host, historyFrom, new Set(this.#store.scrub.cured))
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#timer?.cancel()
    await this.#reclaimer?.stop()
    await this.#upkeep
    await this.#blocks.close()
    await this.#values.close()
  }
}
