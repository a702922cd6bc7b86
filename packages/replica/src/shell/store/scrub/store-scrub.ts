// The host's side of the scrub (PROTOCOL 7 V6). It verifies the log, the snapshot and the metadata for the core, and
// notices deleted and truncated files. Unlike other reads, these do not stop the replica, which can still replace the data.
// None of them uses a memory map, in which a bad sector would kill the process.
import { writeU53 } from '@coppice/protocol'
import type { FileSystem } from '@coppice/runtime/server'
import type { FileDamage, ScrubProgress, ScrubRequest } from '../../../core/journal/scrub-ports.ts'
import { SCRUB } from '../../../core/tuning.ts'
import type { SegmentLog } from '../../log/segment-log.ts'
import type { DiskJournal } from '../journal/disk-journal.ts'
import { ScrubFile } from './scrub-file.ts'
import type { ScrubHost, ScrubStorage } from '../storage.ts'
import type { StoreView } from '../lmdb/store-image.ts'
import { readChunk, readEntry } from '../lmdb/store-metadata.ts'
import type { StoreTables } from '../lmdb/store-tables.ts'

interface Store {
  readonly tables: StoreTables
  journal(): DiskJournal
  log(): SegmentLog
  /** Calls `read` when the tables can be read, unless the store has closed. */
  readTables<T>(read: (view: StoreView) => T): Promise<T | undefined>
  rewriteMetadata(): void
}

export class StoreScrub implements ScrubStorage {
  readonly #store: Store
  readonly #file: ScrubFile
  #host: ScrubHost | undefined
  /** The findings that no core has received yet. */
  #unreported: FileDamage[] = []
  #looking: Promise<void> | undefined
  #lastWarning: string | undefined

  constructor(fs: FileSystem, store: Store) {
    this.#store = store
    this.#file = new ScrubFile(fs, store.tables.path)
  }

  attach(host: ScrubHost): Promise<ScrubProgress> {
    this.#host = host
    return this.#file.load(host.warn)
  }

  /** See `ValueStore.cured`. */
  get cured(): readonly number[] {
    return this.#file.cured
  }

  async execute(request: ScrubRequest): Promise<Uint8Array | undefined> {
    if (this.#host === undefined) return undefined
    switch (request.op) {
      case 'saveScrub':
        return void this.#file.save(request.progress)
      case 'checkMetadata':
        return this.#checkMetadata()
      case 'checkSnapshot':
        return this.#store.readTables((view) => this.#readChunk(view, request.chunk))
      case 'checkLog': {
        const next = await this.#store.log().verify(request.from, SCRUB.pieceBytes)
        if (next === undefined) return undefined
        const bytes = new Uint8Array(8)
        writeU53(bytes, 0, next)
        return bytes
      }
    }
  }

  /** Looks for deleted and truncated files. Call it regularly, while the data directory is in its place. */
  look(): Promise<void> {
    const host = this.#host
    if (host === undefined) return Promise.resolve()
    this.#looking ??= this.#findDamage()
      .catch(({ message }: Error) => {
        if (message !== this.#lastWarning) host.warn(`the files of the store cannot be checked: ${message}`)
        this.#lastWarning = message
      })
      .finally(() => {
        this.#looking = undefined
        this.#unreported = this.#unreported.filter((damage) => !host.onDamaged(damage))
      })
    return this.#looking
  }

  async close(): Promise<void> {
    this.#host = undefined
    await this.#looking
    await this.#file.close()
  }

  async #findDamage(): Promise<void> {
    for (const path of await this.#store.log().restoreSizes())
      this.#unreported.push({ reason: `${path} was truncated` })
    await this.#store.journal().findDamage((damage) => this.#unreported.push(damage))
  }

  async #checkMetadata(): Promise<undefined> {
    const { tables } = this.#store
    await this.look()
    if (this.#host === undefined) return
    const damaged = [
      ...(await this.#store.log().restoreHeaders()),
      ...(await this.#store.journal().valueCheck.restoreIndexes()),
    ]
    await this.#store.readTables(() => {
      if (tables.marks.keys().every((name) => readEntry(tables.marks, name) instanceof Uint8Array)) return
      damaged.push(tables.path)
      this.#store.rewriteMetadata()
    })
    if (damaged.length > 0) throw new Error(`the metadata in ${damaged.join(', ')} is damaged`)
  }

  #readChunk({ manifest: { snapshot } }: StoreView, chunk: number): Uint8Array | undefined {
    if (snapshot === null || chunk >= snapshot.header.chunks) return undefined
    const { tables } = this.#store
    const bytes = readChunk(tables, snapshot, chunk)
    if (typeof bytes === 'string') throw new Error(`${tables.path}: ${bytes}`)
    return bytes
  }
}
