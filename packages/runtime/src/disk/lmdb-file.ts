// Validates an lmdb file before lmdb opens it. If the first pages are corrupt or the file is shorter than its page
// count, lmdb-js 3.5 kills the process with a signal instead of throwing. If one of the two meta pages is lost,
// lmdb-js silently uses the older page.
//
// A separate file (`-written`) therefore records the last durable transaction. With this record, a store that has lost
// transactions is rejected, and a missing store is not mistaken for a new one. Other versions of this package ignore
// the `-written` file.
import {
  closeSync,
  existsSync,
  fdatasync,
  fdatasyncSync,
  fstatSync,
  ftruncateSync,
  openSync,
  readSync,
  writeSync,
} from 'node:fs'
import { open, type FileHandle } from 'node:fs/promises'
import { dirname, extname, join } from 'node:path'
import { promisify } from 'node:util'
import { crc32 } from 'node:zlib'
import { checkTree, LmdbDamaged, type LmdbPages } from './lmdb-tree.ts'
import { syncDirectoryNow } from './sync-directory.ts'

// The layout of a meta page as lmdb-js 3.5 writes it, little-endian.
const FLAGS_AT = 18
const META_FLAG = 0x08
const MAGIC_AT = 24
const MAGIC = 0xbeefc0de
const VERSION_AT = 28
const VERSION = 2
const PAGE_SIZE_AT = 48
/** The root page numbers of lmdb's two trees: that of the free pages, and that of the tables. */
const FREE_ROOT_AT = 88
const TABLES_ROOT_AT = 136
const LAST_PAGE_AT = 144
const TXN_AT = 152
const HEADER_BYTES = 168
const LARGEST_PAGE = 65_536
/** The disk space in bytes that a new lmdb environment needs immediately, with a margin. */
const FIRST_BYTES = 32_768

/** The size of the `-written` file, whose layout is u64 transaction id · u32 CRC. */
const WRITTEN_BYTES = 12
const CHECKED_BYTES = 8

/**
 * The paths of the files of the lmdb environment at `path`. If `path` has no extension, it is a directory that contains
 * the data and lock files. Otherwise `path` is the data file, and the lock file is next to it.
 */
export function lmdbPaths(path: string): { readonly data: string; readonly lock: string; readonly written: string } {
  // The `-written` file is stored outside the environment, so that it is not lost or restored together with the data
  // that it describes.
  const written = `${path}-written`
  if (extname(path) !== '') return { data: path, lock: `${path}-lock`, written }
  return { data: join(path, 'data.mdb'), lock: join(path, 'lock.mdb'), written }
}

interface Meta {
  readonly bytes: Buffer
  readonly at: number
  readonly lastPage: bigint
  readonly txn: bigint
}

/**
 * Throws an LmdbDamaged unless lmdb can open the environment at `path` and no durable transaction is missing. The
 * callback `used` returns evidence that the environment was used before, if there is any; a missing file is then an
 * error. Returns false if the environment is new, or the server's first start exited before it was complete.
 */
export function checkLmdbFile(path: string, used: () => string | undefined): boolean {
  const { data, written } = lmdbPaths(path)
  const fd = openIfThere(data)
  try {
    if (fd !== undefined && !isUnmade(fd, fstatSync(fd).size)) {
      checkPages(fd, readWritten(written))
      return true
    }
  } finally {
    if (fd !== undefined) closeSync(fd)
  }
  const known = existsSync(written) ? 'transactions were written to it' : used()
  if (known === undefined) return false
  throw new LmdbDamaged(`the file is ${fd === undefined ? 'missing' : 'empty'}, although ${known}`)
}

/** Prepares the file for lmdb. `isMade` is the result of `checkLmdbFile`. */
export function prepareLmdbFile(path: string, isMade: boolean): void {
  const { data } = lmdbPaths(path)
  const fd = openSync(data, isMade ? 'r+' : 'w+', 0o600)
  try {
    if (isMade) return prepareMade(fd)
    // Write zeros first to check for disk space, because lmdb kills the process with a signal if its first pages do not
    // fit.
    writeSync(fd, Buffer.alloc(FIRST_BYTES), 0, FIRST_BYTES, 0)
    ftruncateSync(fd, 0)
    // lmdb flushes the file's content, but not its name.
    syncDirectoryNow(dirname(data))
  } finally {
    closeSync(fd)
  }
}

/** Returns the tree of tables of the newest transaction. */
export function newestTables(fd: number): { readonly pages: LmdbPages; readonly root: bigint } {
  const { newest, pages } = readMetas(fd)
  return { pages, root: newest.bytes.readBigUInt64LE(TABLES_ROOT_AT) }
}

function readMetas(fd: number): { metas: Meta[]; newest: Meta; pages: LmdbPages; neededBytes: number } {
  const first = readMeta(fd, 0)
  const pageSize = first.bytes.readUInt32LE(PAGE_SIZE_AT)
  if (!isPageSize(pageSize)) throw new LmdbDamaged(`the file header is damaged (page size ${pageSize})`)
  const metas = [first, readMeta(fd, pageSize)]
  const newest = metas[0]!.txn >= metas[1]!.txn ? metas[0]! : metas[1]!
  const lastPage = Math.max(...metas.map((meta) => Number(meta.lastPage)))
  const neededBytes = (lastPage + 1) * pageSize
  if (neededBytes > Number.MAX_SAFE_INTEGER) throw new LmdbDamaged(`the file header is damaged (last page ${lastPage})`)
  return { metas, newest, pages: { fd, pageSize, lastPage: Number(newest.lastPage) }, neededBytes }
}

function checkPages(fd: number, written: bigint): void {
  const { newest, pages } = readMetas(fd)
  if (newest.txn < written)
    throw new LmdbDamaged(
      `the file is out of date: transaction ${written} was committed, but the file ends with transaction ${newest.txn}`,
    )
  for (const at of [FREE_ROOT_AT, TABLES_ROOT_AT]) checkTree(pages, newest.bytes.readBigUInt64LE(at))
}

function prepareMade(fd: number): void {
  const { metas, neededBytes } = readMetas(fd)
  // Extend a short file with zeros, because its last pages may be unused and so never written. If one of those pages is
  // in use, the zeros are detected as corruption, whereas a missing page would cause SIGBUS.
  if (fstatSync(fd).size < neededBytes) ftruncateSync(fd, neededBytes)
  // Write the headers again, because after a failed write the page cache may hold a header that is not on disk. This is
  // safe because the pages that a header refers to were durable before the header was written.
  for (const { bytes, at } of metas) writeSync(fd, bytes, 0, bytes.length, at)
  fdatasyncSync(fd)
}

/**
 * Records the last durable transaction of an open environment, in the background. The recorded transaction may be older
 * than the last durable one, but is never newer.
 */
export class WrittenMark {
  readonly #data: number
  readonly #path: string
  readonly #pageSize: number
  #file: FileHandle | undefined
  #txn = 0n
  #busy: Promise<void> | undefined

  constructor(path: string) {
    const { data, written } = lmdbPaths(path)
    this.#data = openSync(data, 'r')
    this.#pageSize = readMeta(this.#data, 0).bytes.readUInt32LE(PAGE_SIZE_AT)
    this.#path = written
  }

  /** Flushes the data file, including the drive's cache. */
  flushData(): Promise<void> {
    return promisify(fdatasync)(this.#data)
  }

  /** Called when all commits are durable and none is in flight. */
  onDurable(): void {
    const txns = [0, this.#pageSize].map((at) => readMeta(this.#data, at).txn)
    this.#txn = txns[0]! > txns[1]! ? txns[0]! : txns[1]!
    this.#busy ??= this.#write()
  }

  async close(): Promise<void> {
    await this.#busy
    closeSync(this.#data)
    await this.#file?.close()
  }

  async #write(): Promise<void> {
    try {
      // Create the `-written` file only after the first durable commit. If the file existed earlier, a later start
      // could report a lost store although nothing had been durable.
      this.#file ??= await open(this.#path, existsSync(this.#path) ? 'r+' : 'w+', 0o600)
      for (let seen = -1n; seen !== this.#txn;) {
        seen = this.#txn
        const bytes = Buffer.alloc(WRITTEN_BYTES)
        bytes.writeBigUInt64LE(seen)
        bytes.writeUInt32LE(crc32(bytes.subarray(0, CHECKED_BYTES)), CHECKED_BYTES)
        await this.#file.write(bytes, 0, WRITTEN_BYTES, 0)
      }
    } catch {
      // Ignore the error, because lmdb reports a full or failing disk. The record stays outdated until the next write.
    }
    this.#busy = undefined
  }
}

function readWritten(path: string): bigint {
  const fd = openIfThere(path)
  if (fd === undefined) return 0n
  try {
    const bytes = Buffer.alloc(WRITTEN_BYTES)
    readSync(fd, bytes, 0, WRITTEN_BYTES, 0)
    // A power failure may have left the record incomplete.
    return bytes.readUInt32LE(CHECKED_BYTES) === crc32(bytes.subarray(0, CHECKED_BYTES)) ? bytes.readBigUInt64LE() : 0n
  } finally {
    closeSync(fd)
  }
}

function openIfThere(path: string): number | undefined {
  try {
    return openSync(path, 'r')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
}

/**
 * Whether the server's first start exited before lmdb had written both meta pages. In that case the file is too short
 * for the two pages, or contains only zeros.
 */
function isUnmade(fd: number, size: number): boolean {
  if (size > 2 * LARGEST_PAGE) return false
  const bytes = Buffer.alloc(size)
  readSync(fd, bytes, 0, size, 0)
  if (size < HEADER_BYTES || bytes.every((byte) => byte === 0)) return true
  const pageSize = bytes.readUInt32LE(PAGE_SIZE_AT)
  return isPageSize(pageSize) && size < 2 * pageSize
}

function isPageSize(bytes: number): boolean {
  return bytes >= 512 && bytes <= LARGEST_PAGE && (bytes & (bytes - 1)) === 0
}

function readMeta(fd: number, at: number): Meta {
  const bytes = Buffer.alloc(HEADER_BYTES)
  const wrong =
    readSync(fd, bytes, 0, HEADER_BYTES, at) < HEADER_BYTES ||
    (bytes.readUInt16LE(FLAGS_AT) & META_FLAG) === 0 ||
    bytes.readUInt32LE(MAGIC_AT) !== MAGIC ||
    (bytes.readUInt32LE(VERSION_AT) & 0xffff) !== VERSION
  if (wrong) throw new LmdbDamaged(`the file header at byte ${at} is damaged`)
  return { bytes, at, lastPage: bytes.readBigUInt64LE(LAST_PAGE_AT), txn: bytes.readBigUInt64LE(TXN_AT) }
}
