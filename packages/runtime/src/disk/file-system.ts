// The port through which a replica's store uses files (PROTOCOL 7). Production gives it those of the operating system
// (node-files.ts). The simulator and embedded clusters give it files in memory (memory/).
//
// A power failure may undo any part of a file's changes since its last `flush`, and any change of a directory's entries since
// its last `syncDirectory`. Errors have the `code` and the `syscall` of those that Node throws.

/**
 * `read`, `write` and `durable` need an existing file, and each write in `durable` mode includes a flush of its bytes.
 * `create` keeps the content of an existing file, and `replace` discards it. Only its owner can use a new file.
 */
export type OpenMode = 'read' | 'write' | 'durable' | 'create' | 'replace'

export interface FileStat {
  readonly size: number
  /** The space that the file takes, which is less than its size if it has holes. */
  readonly usedBytes: number
  /** The number of its names, which is 0 after it has been removed. */
  readonly links: number
  readonly inode: bigint
}

/** An open file. It stays usable after its name has been removed. */
export interface DiskFile {
  readonly isOpen: boolean
  /** Resolves to the number of bytes that were read, which is less than `length` at the end of the file. */
  read(into: Uint8Array, at: number, length: number, offset: number): Promise<number>
  readSync(into: Uint8Array, at: number, length: number, offset: number): number
  /** Resolves to the number of bytes that were written. A disk that fills up cuts a write short without an error. */
  write(buffers: readonly Uint8Array[], offset: number): Promise<number>
  writeSync(buffers: readonly Uint8Array[], offset: number): number
  /** Shortens the file, or extends it with a hole. */
  truncate(size: number): Promise<void>
  /** Makes the content and the size durable, but not the name. */
  flush(): Promise<void>
  /** The inode of an open file is in memory, so this does not wait for the disk. */
  stat(): FileStat
  /** Waits for the calls in flight. */
  close(): Promise<void>
  /** No call may be in flight. */
  closeSync(): void
}

export interface FileSystem {
  open(path: string, mode: OpenMode): Promise<DiskFile>
  openSync(path: string, mode: OpenMode): DiskFile
  stat(path: string): Promise<FileStat>
  statSync(path: string): FileStat
  /** A missing directory counts as empty. */
  list(dir: string): Promise<string[]>
  listSync(dir: string): string[]
  /** Does nothing if it exists. The parent is not created, because a data directory that was deleted must not come back. */
  makeDirectory(dir: string): Promise<void>
  /** Makes the entries of a directory durable, but not its own entry in its parent. */
  syncDirectory(dir: string): Promise<void>
  rename(from: string, to: string): Promise<void>
  renameSync(from: string, to: string): void
  link(from: string, to: string): Promise<void>
  /** Does nothing if the file does not exist. */
  remove(path: string): Promise<void>
  /** The space that this process can still use on the disk of `dir`. */
  freeBytes(dir: string): Promise<number>
}
