// The files of a disk in memory as one process sees them, behind the port of file-system.ts.
import { basename, dirname } from 'node:path'
import type { DiskFile, FileStat, FileSystem, OpenMode } from '../file-system.ts'
import { noSpaceError } from '../no-space.ts'
import { MemoryDirectory, MemoryInode, type MemoryDisk } from './memory-disk.ts'

/** `flush` stands for every call that waits for the medium, and `name` for all other calls that use a directory. */
export type DiskCall = 'read' | 'write' | 'flush' | 'name'

/** Decides when the calls of a process complete. */
export interface DiskTiming {
  /** True once the process has ended. Its remaining calls change nothing. */
  readonly hasEnded: boolean
  /** Calls `complete` when a call has taken its time, unless the process ends first. */
  schedule(call: DiskCall, path: string, complete: () => void): void
  /** Accounts for a synchronous call. */
  block(call: DiskCall, path: string): void
}

export const INSTANT: DiskTiming = {
  hasEnded: false,
  schedule: (_call, _path, complete) => complete(),
  block: () => undefined,
}

function systemError(code: string, syscall: string, path: string): Error {
  return Object.assign(new Error(`${code}: ${syscall} '${path}'`), { code, syscall })
}

export class MemoryFiles implements FileSystem {
  readonly disk: MemoryDisk
  readonly timing: DiskTiming

  constructor(disk: MemoryDisk, timing = INSTANT) {
    this.disk = disk
    this.timing = timing
  }

  /** Resolves to the result of `complete`, which runs when the call has taken its time. */
  later<T>(call: DiskCall, path: string, complete: () => T): Promise<T> {
    return new Promise((resolve, reject) =>
      this.timing.schedule(call, path, () => {
        try {
          resolve(complete())
        } catch (error) {
          reject(error)
        }
      }),
    )
  }

  open(path: string, mode: OpenMode): Promise<DiskFile> {
    return this.later('name', path, () => this.openSync(path, mode))
  }

  openSync(path: string, mode: OpenMode): MemoryFile {
    const mayCreate = (mode === 'create' || mode === 'replace') && !this.timing.hasEnded
    if (mayCreate && this.disk.find(path) === undefined) this.#add(path, this.disk.newInode())
    const file = new MemoryFile(this, path, this.#inodeAt(path), mode)
    if (mayCreate && mode === 'replace') file.resize(0)
    return file
  }

  stat(path: string): Promise<FileStat> {
    return this.later('name', path, () => this.statSync(path))
  }

  statSync(path: string): FileStat {
    return this.openSync(path, 'read').stat()
  }

  list(dir: string): Promise<string[]> {
    return this.later('name', dir, () => this.listSync(dir))
  }

  listSync(dir: string): string[] {
    return this.disk.find(dir) === undefined ? [] : [...this.#directoryAt(dir).entries.keys()]
  }

  makeDirectory(dir: string): Promise<void> {
    return this.later('name', dir, () => {
      if (this.disk.find(dir) === undefined) this.#add(dir, new MemoryDirectory(this.disk.mayLosePower))
    })
  }

  async syncDirectory(dir: string): Promise<void> {
    await this.later('flush', dir, this.#directoryAt(dir).beginSync())
  }

  rename(from: string, to: string): Promise<void> {
    return this.later('name', to, () => this.renameSync(from, to))
  }

  /** Both names must be in one directory. */
  renameSync(from: string, to: string): void {
    if (this.timing.hasEnded) return
    const inode = this.#inodeAt(from)
    this.#directoryAt(dirname(to)).change((entries) => entries.set(basename(to), inode).delete(basename(from)))
  }

  link(from: string, to: string): Promise<void> {
    return this.later('name', to, () => {
      if (this.disk.find(to) !== undefined) throw systemError('EEXIST', 'link', to)
      this.#add(to, this.#inodeAt(from))
    })
  }

  remove(path: string): Promise<void> {
    return this.later('name', path, () => {
      if (this.disk.find(path) !== undefined)
        this.#directoryAt(dirname(path)).change((entries) => entries.delete(basename(path)))
    })
  }

  freeBytes(dir: string): Promise<number> {
    return this.later('name', dir, () => this.disk.freeBytes)
  }

  #add(path: string, entry: MemoryInode | MemoryDirectory): void {
    if (this.disk.freeBytes === 0) throw noSpaceError('ENOSPC', `ENOSPC: open '${path}'`)
    this.#directoryAt(dirname(path)).change((entries) => entries.set(basename(path), entry))
  }

  #inodeAt(path: string): MemoryInode {
    const entry = this.disk.find(path)
    if (entry instanceof MemoryInode) return entry
    throw systemError(entry === undefined ? 'ENOENT' : 'EISDIR', 'open', path)
  }

  #directoryAt(path: string): MemoryDirectory {
    const entry = this.disk.find(path)
    if (entry instanceof MemoryDirectory) return entry
    throw systemError(entry === undefined ? 'ENOENT' : 'ENOTDIR', 'open', path)
  }
}

class MemoryFile implements DiskFile {
  isOpen = true
  readonly inode: MemoryInode
  readonly #files: MemoryFiles
  readonly #path: string
  readonly #mode: OpenMode
  #running = 0
  #onIdle: (() => void)[] = []

  constructor(files: MemoryFiles, path: string, inode: MemoryInode, mode: OpenMode) {
    this.#files = files
    this.#path = path
    this.inode = inode
    this.#mode = mode
  }

  read(into: Uint8Array, at: number, length: number, offset: number): Promise<number> {
    return this.#call('read', () => () => this.inode.content.read(into, at, length, offset))
  }

  readSync(into: Uint8Array, at: number, length: number, offset: number): number {
    this.#refuseMisuse('read')
    this.#files.timing.block('read', this.#path)
    return this.inode.content.read(into, at, length, offset)
  }

  /** A durable write changes the page cache at once, and so may be torn by a power failure until it completes. */
  write(buffers: readonly Uint8Array[], offset: number): Promise<number> {
    if (this.#mode !== 'durable') return this.#call('write', () => () => this.#write(buffers, offset))
    return this.#call('flush', () => {
      const bytes = this.#write(buffers, offset)
      return () => this.#flushRange(offset, bytes)
    })
  }

  writeSync(buffers: readonly Uint8Array[], offset: number): number {
    this.#refuseMisuse('write')
    this.#files.timing.block(this.#mode === 'durable' ? 'flush' : 'write', this.#path)
    const bytes = this.#write(buffers, offset)
    return this.#mode === 'durable' ? this.#flushRange(offset, bytes) : bytes
  }

  truncate(size: number): Promise<void> {
    return this.#call('write', () => () => this.resize(size))
  }

  resize(size: number): void {
    this.inode.content.truncate(size)
    this.inode.usedBytes = Math.min(this.inode.usedBytes, size)
  }

  flush(): Promise<void> {
    return this.#call('flush', () => this.inode.beginFlush())
  }

  stat(): FileStat {
    this.#refuseMisuse('read')
    const { inode } = this
    return {
      size: inode.content.size,
      usedBytes: inode.usedBytes,
      links: this.#files.disk.linksOf(inode),
      inode: inode.number,
    }
  }

  async close(): Promise<void> {
    this.isOpen = false
    if (this.#running > 0) await new Promise<void>((resolve) => this.#onIdle.push(resolve))
  }

  closeSync(): void {
    this.#refuseMisuse('read')
    if (this.#running > 0) throw new Error(`${this.#path} is closed while a call is in flight`)
    this.isOpen = false
  }

  /** `begin` runs at once, and returns what happens when the call completes. */
  async #call<T>(call: DiskCall, begin: () => () => T): Promise<T> {
    this.#refuseMisuse(call)
    const complete = begin()
    this.#running++
    return this.#files.later(call, this.#path, () => {
      if (--this.#running === 0) for (const resolve of this.#onIdle.splice(0)) resolve()
      return complete()
    })
  }

  #refuseMisuse(call: DiskCall): void {
    if (!this.isOpen || (call !== 'read' && this.#mode === 'read')) throw systemError('EBADF', call, this.#path)
  }

  #write(buffers: readonly Uint8Array[], offset: number): number {
    const { inode } = this
    const { size } = inode.content
    const wanted = buffers.reduce((sum, { length }) => sum + length, 0)
    if (this.#files.timing.hasEnded) return wanted
    const bytes = Math.min(wanted, Math.max(0, size - offset) + this.#files.disk.freeBytes)
    if (bytes === 0 && wanted > 0) throw noSpaceError('ENOSPC', `ENOSPC: write '${this.#path}'`)
    let done = 0
    for (const buffer of buffers) {
      const part = done + buffer.length <= bytes ? buffer : buffer.subarray(0, bytes - done)
      if (part.length > 0) inode.content.write(part, offset + done)
      done += part.length
    }
    inode.usedBytes += Math.max(0, offset + bytes - Math.max(size, offset))
    return bytes
  }

  #flushRange(offset: number, length: number): number {
    const { content, durable } = this.inode
    if (durable === undefined || this.#files.timing.hasEnded) return length
    const bytes = Buffer.allocUnsafe(length)
    content.read(bytes, 0, length, offset)
    durable.write(bytes, offset)
    return length
  }
}
