// The value files and the journal of a store that is being restored (PROTOCOL 7). They are written while the backup is read,
// so neither its values nor its history need fit into memory. They get their final names once the whole backup is known
// to be valid.
import { existsSync, rmSync, statfsSync } from 'node:fs'
import { rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { CHANGE_LOG_BYTES, type Index } from '@coppice/protocol'
import { makeDirectory, monotonicMs, randomSeed } from '@coppice/runtime'
import { freeMemory, syncDirectory } from '@coppice/runtime/server'
import type { SnapshotHeader } from '../../core/stored.ts'
import { isScrubRequest } from '../../core/journal/scrub-ports.ts'
import { JournalIo } from '../../core/journal/journal-io.ts'
import { encodeSummaries } from '../../core/journal/summary.ts'
import { historyGrowthOf } from '../../core/services/space.ts'
import type { StateOptions, StoredState } from '../../core/storage/stored-state.ts'
import { JOURNAL, VALUES } from '../../core/tuning.ts'
import { storeBytes } from '../store/checksums.ts'
import { JOURNAL_DIR, JournalFiles } from '../store/journal/journal-files.ts'
import { SYSTEM_PORTS } from '../store/store-ports.ts'
import { ValueFiles, VALUES_DIR } from '../values/value-files.ts'
import { HistoryScratch } from './history-scratch.ts'

const STAGING_DIR = 'restore.unfinished'
const SCRATCH_FILE = 'history'

export type FileMarks = Pick<SnapshotHeader, 'journal' | 'summaries' | 'values'>

export class RestoredFiles {
  readonly #dataDir: string
  readonly #dir: string
  readonly #values: ValueFiles
  /** Undefined unless a state uses the files. */
  #user: { readonly state: StoredState; readonly blocks: JournalFiles; readonly io: JournalIo } | undefined
  #scratch: HistoryScratch | undefined

  constructor(dataDir: string) {
    this.#dataDir = dataDir
    this.#dir = join(dataDir, STAGING_DIR)
    this.#values = new ValueFiles(SYSTEM_PORTS, join(this.#dir, VALUES_DIR))
  }

  /** The options of a state that uses these files. A smaller cache would make a small store use value files. */
  get options(): Pick<StateOptions, 'journalStart' | 'seed' | 'values'> {
    return { journalStart: 0, seed: randomSeed(), values: { disk: this.#values, cacheBytes: VALUES.startBytes } }
  }

  /** `state` must be empty, and have these `options`. */
  attach(state: StoredState): void {
    rmSync(this.#dir, { recursive: true, force: true })
    makeDirectory(this.#dir)
    const blocks = new JournalFiles(SYSTEM_PORTS, join(this.#dir, JOURNAL_DIR))
    this.#user = { state, blocks, io: new JournalIo(state.changes, CHANGE_LOG_BYTES, storeBytes) }
    this.#scratch = new HistoryScratch(join(this.#dir, SCRATCH_FILE), () => this.#freeBytes > JOURNAL.reservedBytes)
    state.changes.scratch = this.#scratch
  }

  /** Frees the scratch file. Call it when the history of the backup is in the journal. */
  endImport(): void {
    if (this.#scratch === undefined) return
    this.#scratch.close()
    this.#scratch = undefined
    rmSync(join(this.#dir, SCRATCH_FILE))
  }

  /** Drops the oldest key history if disk space or memory is scarce, as a server does. */
  limitHistory(): void {
    if (this.#user === undefined) return
    const { state, blocks, io } = this.#user
    io.trim(monotonicMs(), this.#freeBytes + blocks.bytes - blocks.holeBytes - (state.machine.size?.bytes ?? 0))
    const memory = freeMemory()
    if (memory !== undefined) state.machine.limitHistoryGrowth?.(historyGrowthOf(memory))
  }

  /** Executes the requests of the state until there are none. */
  async write(): Promise<void> {
    if (this.#user === undefined) return
    const { blocks, io } = this.#user
    for (let effects = io.take(); effects.length > 0; effects = io.take()) {
      await Promise.all(
        effects.map(async ({ request }) => {
          if ('id' in request) await blocks.execute(request)
          else if (!isScrubRequest(request)) await this.#values.execute(request)
        }),
      )
      for (const { token } of effects) io.onDone({ kind: 'journalDone', token })
    }
  }

  /** Makes the files durable, as those of the data directory's store, whose log begins at `index`. */
  async install(index: Index, withHistory: boolean): Promise<FileMarks> {
    if (this.#user === undefined) return {}
    const { state, io } = this.#user
    const { changes: journal, log } = state
    const values = journal.values!.mark()
    let marks: FileMarks = values === undefined ? {} : { values }
    journal.values!.writer.sync(() => undefined)
    // Watches of the old cluster must not continue, because they may have seen changes that the backup lacks.
    journal.floor = index
    if (withHistory)
      io.mark(log.elapsedMs, (found) => {
        if (found === undefined) throw new Error(`a value in ${this.#values.dir} cannot be read back`)
        marks = { ...found, summaries: encodeSummaries(journal.blocks) }
      })
    await this.write()
    await this.#close()
    for (const name of withHistory ? [VALUES_DIR, JOURNAL_DIR] : [VALUES_DIR])
      if (existsSync(join(this.#dir, name))) await rename(join(this.#dir, name), join(this.#dataDir, name))
    await syncDirectory(this.#dataDir)
    return marks
  }

  /** Removes what has not been installed. */
  async discard(): Promise<void> {
    await this.#close()
    await rm(this.#dir, { recursive: true, force: true })
  }

  async #close(): Promise<void> {
    this.endImport()
    await this.#values.close()
    await this.#user?.blocks.close()
  }

  get #freeBytes(): number {
    const { bavail, frsize } = statfsSync(this.#dir)
    return bavail * frsize
  }
}
