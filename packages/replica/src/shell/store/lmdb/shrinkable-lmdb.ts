// The lmdb environment of a store, whose file can be replaced by a compact copy while it is in use (PROTOCOL 7 V5). lmdb
// never shortens its file, and after a conversion the snapshots are too small to use that space again.
import { dirname } from 'node:path'
import type { FileSystem, Lmdb, LmdbKey, LmdbOptions, LmdbTable } from '@coppice/runtime/server'
import type { StorePorts } from '../store-ports.ts'
import { TABLES } from './store-tables.ts'

const COMMIT_BYTES = 2 * 1024 * 1024
const COPY_SUFFIXES = ['.copy', '.copy-lock', '.copy-written']

const removeCopy = (fs: FileSystem, path: string): Promise<unknown> =>
  Promise.all(COPY_SUFFIXES.map((suffix) => fs.remove(path + suffix)))

export class ShrinkableLmdb implements Lmdb {
  /** Set while the file is being replaced, during which no table may be read. It never rejects. */
  replacing: Promise<void> | undefined
  readonly #ports: StorePorts
  readonly #path: string
  readonly #options: LmdbOptions
  #lmdb: Lmdb
  /** The commits that wait for the new file. */
  #held: Parameters<Lmdb['commit']>[] | undefined

  private constructor(ports: StorePorts, path: string, options: LmdbOptions) {
    this.#ports = ports
    this.#path = path
    this.#options = options
    this.#lmdb = ports.openLmdb(path, options)
  }

  static async open(ports: StorePorts, path: string, options: LmdbOptions): Promise<ShrinkableLmdb> {
    // A crash may have left a copy.
    await removeCopy(ports.fs, path)
    return new ShrinkableLmdb(ports, path, options)
  }

  get wasWritten(): boolean {
    return this.#lmdb.wasWritten
  }

  get file(): Lmdb['file'] {
    return this.#lmdb.file
  }

  table(name: string): LmdbTable {
    return this.#lmdb.table(name)
  }

  commit(...commit: Parameters<Lmdb['commit']>): void {
    if (this.#held === undefined) this.#lmdb.commit(...commit)
    else this.#held.push(commit)
  }

  close(): Promise<void> {
    return this.#lmdb.close()
  }

  /**
   * Copies the chunks, and then holds back commits for as long as it takes to copy the metadata and to replace the file.
   * It gives up as soon as `isUnchanged` says that the chunks have changed. After a rejection, the old file stays in use.
   */
  async shrink(isUnchanged: () => boolean): Promise<void> {
    const path = `${this.#path}.copy`
    const { fs, openLmdb } = this.#ports
    await removeCopy(fs, this.#path)
    try {
      if (!(await this.#copyTo(path, isUnchanged))) return
      // The copy has fewer transactions than the record of the last durable one. An empty record demands none.
      const written = await fs.open(`${this.#path}-written`, 'write')
      // Freeing a large file takes long, and happens when its last handle is closed. Windows cannot replace an open file.
      const old = process.platform === 'win32' ? undefined : await fs.open(this.#path, 'read')
      const replace = async (): Promise<void> => {
        await this.#lmdb.close()
        await written.truncate(0)
        await written.flush()
        // The watch of the data directory must not find the new file under the old environment.
        fs.renameSync(path, this.#path)
        this.#lmdb = openLmdb(this.#path, this.#options)
        await fs.syncDirectory(dirname(path))
      }
      await (this.replacing = replace().then(
        () => this.#release(),
        (error: Error) => this.#options.onFailure(`its file could not be replaced: ${error.message}`),
      ))
      await Promise.all([written.close(), old?.close()])
    } finally {
      if (this.replacing === undefined) this.#release()
      this.replacing = undefined
      await removeCopy(fs, this.#path)
    }
  }

  #release(): void {
    for (const commit of this.#held?.splice(0) ?? []) this.#lmdb.commit(...commit)
    this.#held = undefined
  }

  async #copyTo(path: string, isUnchanged: () => boolean): Promise<boolean> {
    let fail: (error: Error) => void = () => undefined
    const copy = this.#ports.openLmdb(path, { tables: TABLES, onFailure: (reason) => fail(new Error(reason)) })
    const copyTable = async (name: (typeof TABLES)[number]): Promise<void> => {
      const keys = this.table(name).keys().reverse()
      while (keys.length > 0 && isUnchanged()) {
        const entries: [LmdbKey, Uint8Array][] = []
        for (let bytes = 0; keys.length > 0 && bytes < COMMIT_BYTES; bytes += entries.at(-1)![1].length)
          entries.push([keys.at(-1)!, this.table(name).get(keys.pop()!)!])
        await new Promise<void>((resolve, reject) => {
          fail = reject
          copy.commit(() => entries.forEach(([key, value]) => copy.table(name).put(key, value)), resolve)
        })
      }
    }
    try {
      await copyTable('chunks')
      this.#held = []
      await this.#lmdb.idle()
      await copyTable('marks')
      return isUnchanged()
    } finally {
      await copy.close()
    }
  }

  idle(): Promise<void> {
    return this.#lmdb.idle()
  }
}
