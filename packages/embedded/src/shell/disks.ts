// The disks of a cluster. They are either in memory or directories, and replicas run production's store on both.
import { join } from 'node:path'
import { openRegisterStore, type RegisterStore } from '@coppice/configsvc/server'
import { ZERO_BALLOT } from '@coppice/configsvc'
import type { GroupName, Millis, NodeId } from '@coppice/protocol'
import { openStoreOn, SYSTEM_PORTS, type StorePorts } from '@coppice/replica/internal/store'
import { openReplicaStore, type NotedTime, type ReplicaStorage, type TimeNotes } from '@coppice/replica/server'
import { monotonicMs, randomId } from '@coppice/runtime'
import { MemoryDisk, MemoryFiles, MemoryLmdb } from '@coppice/runtime/internal/memory'
import { MemoryRegister, type RegisterContent } from './memory-register.ts'

/** The log shares the process's memory with the application's tests. */
const SMALL_LOG = { ...SYSTEM_PORTS.sizes, firstSegment: 128 * 1024, segment: 1024 * 1024 }

export interface Disks {
  /** Returns the directory of a server, or undefined if its data is in memory. */
  dirOf(id: NodeId): string | undefined
  /**
   * Opens a replica's store. A restarted replica gets the store that it used before; a new replica gets an empty store.
   */
  openReplica(id: NodeId, group: GroupName): Promise<ReplicaStorage>
  openRegister(id: NodeId): Promise<RegisterStore>
  /**
   * Returns the object in which a replica records the log's time. Undefined means that the replica uses a file next to
   * its store.
   */
  timesOf(id: NodeId): TimeNotes | undefined
}

export function disksIn(storage: string): Disks {
  return storage === 'memory' ? new MemoryDisks() : new DirectoryDisks(storage)
}

class MemoryDisks implements Disks {
  readonly #files = new MemoryFiles(new MemoryDisk({ mayLosePower: false }))
  readonly #ports: StorePorts = {
    ...SYSTEM_PORTS,
    fs: this.#files,
    openLmdb: (path, options) => new MemoryLmdb(this.#files, path, options),
    sizes: SMALL_LOG,
  }
  readonly #registerById = new Map<NodeId, RegisterContent>()
  readonly #timesById = new Map<NodeId, MemoryTimes>()

  dirOf(): undefined {
    return undefined
  }

  timesOf(id: NodeId): TimeNotes {
    return this.#timesById.getOrInsertComputed(id, () => new MemoryTimes())
  }

  async openReplica(id: NodeId, group: GroupName): Promise<ReplicaStorage> {
    const dir = `the memory of ${id}`
    await this.#files.makeDirectory(dir)
    return openStoreOn(this.#ports, dir, { id, group }, randomId())
  }

  async openRegister(id: NodeId): Promise<RegisterStore> {
    const content = this.#registerById.getOrInsertComputed(id, () => ({
      register: { storeId: randomId(), promised: ZERO_BALLOT, accepted: [] },
    }))
    return new MemoryRegister(content)
  }
}

/** Records the log's time in memory. Like the replica's store, the record survives a restart of the replica. */
class MemoryTimes implements TimeNotes {
  #noted: (NotedTime & { readonly at: Millis }) | undefined

  read(): (NotedTime & { readonly agoMs: Millis }) | undefined {
    const noted = this.#noted
    return noted === undefined ? undefined : { ...noted, agoMs: monotonicMs() - noted.at }
  }

  write({ epoch, elapsedMs }: NotedTime): void {
    this.#noted = { epoch, elapsedMs, at: monotonicMs() }
  }

  close(): void {}
}

class DirectoryDisks implements Disks {
  readonly #dir: string

  constructor(dir: string) {
    this.#dir = dir
  }

  dirOf(id: NodeId): string {
    return join(this.#dir, id)
  }

  /** The time is recorded in a file beside the store. */
  timesOf(): undefined {
    return undefined
  }

  openReplica(id: NodeId, group: GroupName): Promise<ReplicaStorage> {
    return openReplicaStore(this.dirOf(id), { id, group })
  }

  openRegister(id: NodeId): Promise<RegisterStore> {
    return openRegisterStore(this.dirOf(id), id)
  }
}
