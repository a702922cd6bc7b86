// The value files of a store that is being restored (PROTOCOL 7 V1). They are written while the backup is read, so its
// values need not fit into memory, and get their final name once the whole backup is known to be valid.
import { existsSync } from 'node:fs'
import { rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { makeDirectory } from '@coppice/runtime'
import { syncDirectory } from '@coppice/runtime/server'
import type { ValueDisk } from '../../core/journal/values/ports.js'
import type { ValueStore } from '../../core/journal/values/value-store.js'
import { ChunkPacker } from '../../core/storage/snapshot/chunk-packer.js'
import type { StoredState } from '../../core/storage/stored-state.js'
import type { RecoverySink } from '../store/storage.js'
import { ValueFiles, VALUES_DIR } from '../values/value-files.js'

export class RestoredValues {
  readonly #files: ValueFiles
  readonly #dataDir: string
  #hasBegun = false

  constructor(dataDir: string) {
    this.#dataDir = dataDir
    this.#files = new ValueFiles(join(dataDir, `${VALUES_DIR}.restoring`))
  }

  get disk(): ValueDisk {
    return this.#files
  }

  /** Returns the sink that loads a backup into `state`, which must use `disk`. */
  sinkInto(state: StoredState): RecoverySink {
    const { values } = state.changes
    const packer = values && new ChunkPacker(values, state.machine.journalUser!.values!)
    return {
      snapshotChunk: (header, chunk, bytes) => state.addSnapshotChunk(header, chunk, packer?.pack(bytes) ?? bytes),
      record: (bytes) => state.addRecord(bytes),
      pause: () => this.#write(values),
    }
  }

  /** Executes the requests of `values` until there are none. */
  async #write(values: ValueStore | undefined): Promise<void> {
    for (let next = values?.requests.shift(); next !== undefined; next = values!.requests.shift()) {
      if (!this.#hasBegun) {
        makeDirectory(this.#dataDir)
        await rm(this.#files.dir, { recursive: true, force: true })
        this.#hasBegun = true
      }
      const [request, then] = next
      await this.#files.execute(request)
      then(undefined)
    }
  }

  /** Makes all values durable, as those of the data directory's store. */
  async install(values: ValueStore | undefined): Promise<void> {
    values?.writer.sync(() => undefined)
    await this.#write(values)
    await this.#files.close()
    if (!this.#hasBegun) return
    await rename(this.#files.dir, join(this.#dataDir, VALUES_DIR))
    await syncDirectory(this.#dataDir)
  }

  /** Removes what has not been installed. */
  async discard(): Promise<void> {
    await this.#files.close()
    if (existsSync(this.#files.dir)) await rm(this.#files.dir, { recursive: true })
  }
}
