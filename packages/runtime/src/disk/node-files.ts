// The files of the operating system, behind the port of file-system.ts.
import * as fs from 'node:fs'
import { link, mkdir, readdir, rename, rm, stat, statfs } from 'node:fs/promises'
import { retryWhileOutOfFiles } from '../process/open-files.ts'
import type { DiskFile, FileStat, FileSystem, OpenMode } from './file-system.ts'
import { syncDirectory } from './sync-directory.ts'

const OWNER_ONLY = { file: 0o600, directory: 0o700 }

/** On macOS, O_DSYNC leaves the data in the drive's cache, whereas Node's `fdatasync` (F_FULLFSYNC) flushes that cache. */
const hasDurableFlag = (): boolean => process.platform === 'linux'

function flagsOf(mode: OpenMode): number {
  const { O_CREAT, O_DSYNC, O_RDONLY, O_RDWR, O_TRUNC } = fs.constants
  switch (mode) {
    case 'read':
      return O_RDONLY
    case 'write':
      return O_RDWR
    case 'durable':
      return hasDurableFlag() ? O_RDWR | O_DSYNC : O_RDWR
    case 'create':
      return O_RDWR | O_CREAT
    case 'replace':
      return O_RDWR | O_CREAT | O_TRUNC
  }
}

type Callback<T> = (error: Error | null, result?: T) => void

class NodeFile implements DiskFile {
  isOpen = true
  readonly #descriptor: number
  readonly #flushesWrites: boolean
  #running = 0
  #onIdle: (() => void) | undefined
  #closed: Promise<void> | undefined

  constructor(descriptor: number, mode: OpenMode) {
    this.#descriptor = descriptor
    this.#flushesWrites = mode === 'durable' && !hasDurableFlag()
  }

  /** After the file is closed, its descriptor may belong to another file. */
  get #fd(): number {
    if (!this.isOpen) throw Object.assign(new Error('the file is closed'), { code: 'EBADF', syscall: 'fstat' })
    return this.#descriptor
  }

  read(into: Uint8Array, at: number, length: number, offset: number): Promise<number> {
    return this.#call((fd, done) => fs.read(fd, into, at, length, offset, done))
  }

  readSync(into: Uint8Array, at: number, length: number, offset: number): number {
    return fs.readSync(this.#fd, into, at, length, offset)
  }

  write(buffers: readonly Uint8Array[], offset: number): Promise<number> {
    return this.#call((fd, done) =>
      fs.writev(fd, buffers, offset, (error, bytes) => {
        if (error === null && this.#flushesWrites) fs.fdatasync(fd, (error) => done(error, bytes))
        else done(error, bytes)
      }),
    )
  }

  writeSync(buffers: readonly Uint8Array[], offset: number): number {
    const bytes = fs.writevSync(this.#fd, buffers, offset)
    if (this.#flushesWrites) fs.fdatasyncSync(this.#fd)
    return bytes
  }

  truncate(size: number): Promise<void> {
    return this.#call((fd, done) => fs.ftruncate(fd, size, done))
  }

  flush(): Promise<void> {
    return this.#call((fd, done) => fs.fdatasync(fd, done))
  }

  stat(): FileStat {
    return statOf(fs.fstatSync(this.#fd, { bigint: true }))
  }

  close(): Promise<void> {
    this.isOpen = false
    return (this.#closed ??= new Promise((resolve, reject) => {
      this.#onIdle = () => fs.close(this.#descriptor, (error) => (error === null ? resolve() : reject(error)))
      if (this.#running === 0) this.#onIdle()
    }))
  }

  closeSync(): void {
    const fd = this.#fd
    this.isOpen = false
    this.#closed = Promise.resolve()
    fs.closeSync(fd)
  }

  #call<T>(start: (fd: number, done: Callback<T>) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      start(this.#fd, (error, result) => {
        if (--this.#running === 0) this.#onIdle?.()
        if (error === null) resolve(result as T)
        else reject(error)
      })
      this.#running++
    })
  }
}

function statOf({ size, blocks, nlink, ino }: fs.BigIntStats): FileStat {
  return { size: Number(size), usedBytes: 512 * Number(blocks), links: Number(nlink), inode: ino }
}

function openFile(path: string, mode: OpenMode): Promise<DiskFile> {
  return new Promise((resolve, reject) =>
    fs.open(path, flagsOf(mode), OWNER_ONLY.file, (error, fd) =>
      error === null ? resolve(new NodeFile(fd, mode)) : reject(error),
    ),
  )
}

function emptyIfMissing(error: unknown): string[] {
  if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
  return []
}

/** The files of this host. The asynchronous calls that need a descriptor wait for a while if there is none. */
export const nodeFiles: FileSystem = {
  open: (path, mode) => retryWhileOutOfFiles(() => openFile(path, mode)),
  openSync: (path, mode) => new NodeFile(fs.openSync(path, flagsOf(mode), OWNER_ONLY.file), mode),
  stat: async (path) => statOf(await stat(path, { bigint: true })),
  statSync: (path) => statOf(fs.statSync(path, { bigint: true })),
  list: (dir) => retryWhileOutOfFiles(() => readdir(dir)).catch(emptyIfMissing),
  listSync(dir) {
    try {
      return fs.readdirSync(dir)
    } catch (error) {
      return emptyIfMissing(error)
    }
  },
  makeDirectory: (dir) =>
    mkdir(dir, OWNER_ONLY.directory).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'EEXIST') throw error
    }),
  syncDirectory: (dir) => retryWhileOutOfFiles(() => syncDirectory(dir)),
  rename: (from, to) => rename(from, to),
  renameSync: (from, to) => fs.renameSync(from, to),
  link: (from, to) => link(from, to),
  remove: (path) => rm(path, { force: true }),
  async freeBytes(dir) {
    const { bavail, bfree, frsize } = await statfs(dir)
    return (process.getuid?.() === 0 ? Math.max(bavail, bfree) : bavail) * frsize
  },
}
