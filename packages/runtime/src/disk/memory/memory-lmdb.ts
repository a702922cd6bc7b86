// Tables in memory that stand in for an lmdb environment on a disk in memory. They keep lmdb's contract (lmdb.ts): commits are
// atomic, ordered and grouped, and one may be durable before it is reported. The file is one hole, whose name can be lost.
// Like lmdb's, it never shrinks, and a file beside it records the last transaction without a flush.
import { dirname } from 'node:path'
import type { OpenFile } from '../directory-watch.ts'
import type { DiskFile } from '../file-system.ts'
import type { LmdbRange } from '../lmdb-reader.ts'
import type { Lmdb, LmdbKey, LmdbOptions, LmdbTable } from '../lmdb.ts'
import { noSpaceError } from '../no-space.ts'
import type { MemoryDirectory, MemoryInode } from './memory-disk.ts'
import type { MemoryFiles } from './memory-files.ts'

interface Entry {
  readonly key: LmdbKey
  readonly value: Uint8Array
}

/** A put, or a remove if it has no value. */
interface Change {
  readonly table: string
  readonly key: LmdbKey
  readonly value?: Uint8Array
}

/** Returns a text that sorts like the key among the keys of its type. Numbers must be natural. */
function textOf(key: LmdbKey): string {
  if (Array.isArray(key)) return key.map(textOf).join('\0')
  return typeof key === 'number' ? String(key).padStart(16, '0') : String(key)
}

export class MemoryTables {
  transactions = 0
  /** The size of all values. */
  bytes = 0
  readonly #byName = new Map<string, Map<string, Entry>>()

  entriesOf(table: string): Map<string, Entry> {
    return this.#byName.getOrInsertComputed(table, () => new Map())
  }

  apply(changes: readonly Change[]): void {
    this.transactions++
    for (const { table, key, value } of changes) {
      const [entries, text] = [this.entriesOf(table), textOf(key)]
      this.bytes += (value?.length ?? 0) - (entries.get(text)?.value.length ?? 0)
      if (value === undefined) entries.delete(text)
      else entries.set(text, { key, value: new Uint8Array(value) })
    }
  }

  copy(): MemoryTables {
    const copy = new MemoryTables()
    copy.transactions = this.transactions
    copy.bytes = this.bytes
    for (const [name, entries] of this.#byName) copy.#byName.set(name, new Map(entries))
    return copy
  }
}

export class MemoryLmdb implements Lmdb {
  readonly wasWritten: boolean
  readonly file: OpenFile
  readonly #files: MemoryFiles
  readonly #options: LmdbOptions
  readonly #inode: MemoryInode
  readonly #stored: MemoryTables
  readonly #written: DiskFile
  readonly #tables = new Map<string, LmdbTable>()
  #waiting: Parameters<Lmdb['commit']>[] = []
  /** The changes of the transaction that is being built. */
  readonly #changes: Change[] = []
  #running: Promise<void> | undefined
  #hasFailed = false

  /** Like `openLmdb`, it throws if other files show that this one is missing or out of date. */
  constructor(files: MemoryFiles, path: string, options: LmdbOptions) {
    const isNew = files.disk.find(path) === undefined
    const proof = isNew ? options.used?.() : undefined
    if (proof !== undefined) throw new Error(`${path}: the file is missing, although ${proof}`)
    const { inode } = files.openSync(path, 'create')
    if (isNew && !files.timing.hasEnded) (files.disk.find(dirname(path)) as MemoryDirectory).beginSync()()
    this.#files = files
    this.#options = options
    this.#stored = inode.tables ??= new MemoryTables()
    this.#inode = inode
    this.#written = files.openSync(`${path}-written`, 'create')
    const written = Buffer.alloc(8)
    this.#written.readSync(written, 0, written.length, 0)
    // The second half is a checksum.
    if (written.readUInt32LE(0) === ~written.readInt32LE(4) && written.readUInt32LE(0) > this.#stored.transactions)
      throw new Error(`${path}: the file is out of date`)
    this.wasWritten = this.#stored.transactions > 0
    this.file = { path, inode: inode.number }
  }

  table(name: string): LmdbTable {
    return this.#tables.getOrInsertComputed(name, (table) => {
      const entries = this.#stored.entriesOf(table)
      const within = ({ start, end, limit }: LmdbRange = {}): Entry[] => {
        const [from, to] = [start, end].map((key) => (key === undefined ? key : textOf(key)))
        const texts = [...entries.keys()].filter((text) => text >= (from ?? '') && (to === undefined || text < to))
        return texts
          .sort()
          .slice(0, limit)
          .map((text) => entries.get(text)!)
      }
      const keys = (range?: LmdbRange): LmdbKey[] => within(range).map(({ key }) => key)
      return {
        get: (key) => {
          this.#files.timing.block('read', this.file.path)
          return entries.get(textOf(key))?.value.slice()
        },
        range: (range) => within(range).map(({ key, value }) => ({ key, value: value.slice() })),
        keys,
        removableKeys: async (range) => keys(range),
        put: (key, value) => void this.#changes.push({ table, key, value }),
        remove: (key) => void this.#changes.push({ table, key }),
      }
    })
  }

  commit(...commit: Parameters<Lmdb['commit']>): void {
    if (this.#hasFailed) return
    this.#waiting.push(commit)
    if (this.#running === undefined) this.#next()
  }

  async idle(): Promise<void> {
    while (this.#running !== undefined) await this.#running
  }

  close(): Promise<void> {
    return this.idle()
  }

  #next(): void {
    const group = this.#waiting.splice(0)
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#running = promise
    for (const [writes] of group) writes()
    const changes = this.#changes.splice(0)
    const transact = (): Promise<void> => this.#transact(changes)
    ;(this.#options.retry?.(transact) ?? transact()).then(
      () => {
        this.#running = undefined
        resolve()
        if (this.#waiting.length > 0) this.#next()
        for (const [, durable] of group) durable()
      },
      (error: Error) => {
        this.#running = undefined
        this.#hasFailed = true
        resolve()
        this.#options.onFailure(`writing to the store failed: ${error.message}`)
      },
    )
  }

  async #transact(changes: readonly Change[]): Promise<void> {
    const files = this.#files
    const { path } = this.file
    await files.later('flush', path, () => {
      const bytes = changes.reduce((sum, { value }) => sum + (value?.length ?? 0), 0)
      if (bytes > files.disk.freeBytes) throw noSpaceError('ENOSPC', `ENOSPC: write '${path}'`)
      this.#stored.apply(changes)
      this.#inode.content.truncate(Math.max(this.#inode.content.size, this.#stored.bytes))
    })
    const { transactions } = this.#stored
    await files.later('write', path, () => {
      if (files.disk.freeBytes >= 8)
        this.#written.writeSync([new Uint8Array(Int32Array.of(transactions, ~transactions).buffer)], 0)
    })
  }
}
