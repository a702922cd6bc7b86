// A disk in memory, which outlives the processes that use it (memory-files.ts). It knows which changes have been flushed, so a
// power failure loses, tears and reorders exactly those that file-system.ts allows it to.
import { FileContent, randomPart } from './file-content.ts'
import type { MemoryTables } from './memory-lmdb.ts'

export class MemoryInode {
  readonly number: bigint
  content = new FileContent()
  /** The size without holes. */
  usedBytes = 0
  /** The state that a power failure cannot undo. A disk without power failures does not keep it. */
  durable: FileContent | undefined
  /** The tables of the environment whose file this is. They are durable. */
  tables: MemoryTables | undefined
  /** The numbers of the last flush that has begun, and of the newest that has completed. */
  readonly #flushes = { begun: 0, completed: 0 }

  constructor(number: bigint, mayLosePower: boolean) {
    this.number = number
    if (mayLosePower) this.durable = new FileContent()
  }

  /** Returns the function that completes the flush. Changes that are made meanwhile do not become durable. */
  beginFlush(): () => void {
    const flushed = this.durable && this.content.copy()
    const number = ++this.#flushes.begun
    return () => {
      if (number < this.#flushes.completed) return
      this.#flushes.completed = number
      this.durable = flushed
    }
  }
}

type Entries = Map<string, MemoryInode | MemoryDirectory>

export class MemoryDirectory {
  entries: Entries = new Map()
  #durable: Entries = new Map()
  /** The changes since `#durable`, each of which is atomic. */
  #unsynced: ((entries: Entries) => void)[] = []
  readonly #mayLosePower: boolean

  constructor(mayLosePower: boolean) {
    this.#mayLosePower = mayLosePower
  }

  change(change: (entries: Entries) => void): void {
    change(this.entries)
    if (this.#mayLosePower) this.#unsynced.push(change)
  }

  /** Returns the function that completes the sync. Changes that are made meanwhile do not become durable. */
  beginSync(): () => void {
    const synced = new Set(this.#unsynced)
    return () => {
      for (const change of this.#unsynced) if (synced.has(change)) change(this.#durable)
      this.#unsynced = this.#unsynced.filter((change) => !synced.has(change))
    }
  }

  /** Returns a copy of this tree as it is after a power failure. `copies` keeps two names of one file together. */
  afterPowerFailure(random: () => number, copies: Map<MemoryInode, MemoryInode>): MemoryDirectory {
    const kept = new Map(this.#durable)
    const keptPart = randomPart(random)
    for (const change of this.#unsynced) if (random() < keptPart) change(kept)
    const copyOf = (inode: MemoryInode): MemoryInode => {
      const copy = new MemoryInode(inode.number, true)
      copy.content = inode.content.torn(inode.durable!, random)
      copy.durable = copy.content.copy()
      copy.usedBytes = Math.min(inode.usedBytes, copy.content.size)
      copy.tables = inode.tables?.copy()
      return copy
    }
    const directory = new MemoryDirectory(true)
    for (const [name, entry] of kept) {
      const isFile = entry instanceof MemoryInode
      directory.entries.set(
        name,
        isFile ? copies.getOrInsertComputed(entry, copyOf) : entry.afterPowerFailure(random, copies),
      )
    }
    directory.#durable = new Map(directory.entries)
    return directory
  }

  /** All files of this tree, once for each name. */
  *files(): Generator<MemoryInode> {
    for (const entry of this.entries.values()) {
      if (entry instanceof MemoryInode) yield entry
      else yield* entry.files()
    }
  }
}

/** Paths are relative to the disk's root, which always exists. */
export class MemoryDisk {
  /** A file cannot be created or grow beyond this total. */
  capacityBytes = Infinity
  readonly mayLosePower: boolean
  #root: MemoryDirectory
  #inodes = 0n

  /** Without power failures, the disk needs half the memory. */
  constructor({ mayLosePower }: { readonly mayLosePower: boolean }) {
    this.mayLosePower = mayLosePower
    this.#root = new MemoryDirectory(mayLosePower)
  }

  get usedBytes(): number {
    return this.#root.files().reduce((sum, { usedBytes }) => sum + usedBytes, 0)
  }

  get freeBytes(): number {
    return this.capacityBytes === Infinity ? Infinity : Math.max(0, this.capacityBytes - this.usedBytes)
  }

  find(path: string): MemoryInode | MemoryDirectory | undefined {
    let entry: MemoryInode | MemoryDirectory | undefined = this.#root
    for (const name of path.split(/[/\\]/)) {
      if (name !== '' && name !== '.') entry = entry instanceof MemoryDirectory ? entry.entries.get(name) : undefined
    }
    return entry
  }

  newInode(): MemoryInode {
    return new MemoryInode(++this.#inodes, this.mayLosePower)
  }

  linksOf(inode: MemoryInode): number {
    return this.#root.files().reduce((count, each) => count + Number(each === inode), 0)
  }

  /** Returns a disk with what is left if the power fails now. `random` is in [0, 1). */
  afterPowerFailure(random: () => number): MemoryDisk {
    const disk = new MemoryDisk(this)
    disk.capacityBytes = this.capacityBytes
    disk.#inodes = this.#inodes
    disk.#root = this.#root.afterPowerFailure(random, new Map())
    return disk
  }

  /** Flips bits of a stored byte, as a bad medium would. */
  damage(path: string, offset: number, bits = 1): void {
    const { content, durable } = this.find(path) as MemoryInode
    const byte = new Uint8Array(1)
    for (const each of [content, durable])
      if (each?.read(byte, 0, 1, offset) === 1) each.write(Uint8Array.of(byte[0]! ^ bits), offset)
  }
}
