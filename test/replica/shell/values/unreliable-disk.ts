// One directory of a file system in memory, which knows what a power cut may undo: any unsynced write, in part or in
// whole, and any unsynced change of the directory.
import { basename } from 'node:path'
import type { FileSystem } from '../../../../packages/replica/src/shell/values/value-file.ts'

interface Inode {
  bytes: Buffer
  durable: Buffer
}
type Names = Map<string, Inode>

const failure = (code: string) => Object.assign(new Error(code), { code, syscall: 'test' })

export class UnreliableDisk {
  /** Called before each change. If it returns true, a change that needs space fails. */
  beforeChange: () => boolean = () => false
  readonly names: Names
  #durableNames: Names
  #unsynced: ((names: Names) => void)[] = []

  constructor(names: Names = new Map()) {
    this.names = names
    this.#durableNames = new Map(names)
  }

  /** Returns a disk with what is left if the power fails now. */
  afterPowerCut(random: () => number): UnreliableDisk {
    const names = new Map(this.#durableNames)
    for (const change of this.#unsynced) if (random() < 0.5) change(names)
    const torn = ({ bytes, durable }: Inode): Inode => {
      const left = Buffer.from(random() < 0.3 ? durable : bytes)
      const from = durable.length + Math.floor(random() * Math.max(0, left.length - durable.length + 1))
      const kept = random() < 0.5 ? left.subarray(0, from) : left.fill(0xa5, Math.min(from, left.length))
      return { bytes: kept, durable: kept }
    }
    return new UnreliableDisk(new Map([...names].map(([name, inode]) => [name, torn(inode)])))
  }

  readonly fs = {
    mkdir: async () => undefined,
    readdir: async () => [...this.names.keys()],
    readSync: (inode: Inode, into: Uint8Array, at: number, length: number, offset: number) =>
      inode.bytes.subarray(offset, offset + length).copy(into, at),
    open: async (path: string, flags: string) => {
      const inode = flags === 'w+' ? { bytes: Buffer.alloc(0), durable: Buffer.alloc(0) } : undefined
      if (inode !== undefined) this.#changeNames((names) => names.set(basename(path), inode), true)
      return this.#handleOf(this.names.get(basename(path))!)
    },
    rename: async (from: string, to: string) => {
      const inode = this.names.get(basename(from))!
      this.#changeNames((names) => names.set(basename(to), inode).delete(basename(from)), true)
    },
    rm: async (path: string) => this.#changeNames((names) => names.delete(basename(path)), false),
    syncDirectory: async () => {
      this.beforeChange()
      this.#durableNames = new Map(this.names)
      this.#unsynced = []
    },
  } as unknown as FileSystem

  #changeNames(change: (names: Names) => void, needsSpace: boolean): void {
    if (this.beforeChange() && needsSpace) throw failure('ENOSPC')
    change(this.names)
    this.#unsynced.push(change)
  }

  #handleOf(inode: Inode) {
    const handle = {
      fd: inode as Inode | undefined,
      close: async () => void (handle.fd = undefined),
      stat: async () => ({ size: handle.fd!.bytes.length }),
      read: async (into: Uint8Array, at: number, length: number, offset: number) => ({
        bytesRead: handle.fd!.bytes.subarray(offset, offset + length).copy(into, at),
      }),
      // Every write is short: the first buffer, or half of it on a full disk.
      writev: async ([buffer]: Uint8Array[], offset: number) => {
        const isFull = this.beforeChange()
        const part = buffer!.subarray(0, isFull ? buffer!.length >> 1 : undefined)
        const { bytes } = handle.fd!
        inode.bytes = Buffer.concat([bytes.subarray(0, offset), part, bytes.subarray(offset + part.length)])
        if (isFull) throw failure('ENOSPC')
        return { bytesWritten: part.length }
      },
      truncate: async (length: number) => {
        this.beforeChange()
        inode.bytes = handle.fd!.bytes.subarray(0, length)
      },
      datasync: async () => {
        this.beforeChange()
        inode.durable = handle.fd!.bytes
      },
    }
    return handle
  }
}
