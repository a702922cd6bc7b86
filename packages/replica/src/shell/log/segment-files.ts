// Manages the log's segment files: finds them, prepares the next file before it is needed, and reuses obsolete files.
// Preparing is slow, because the file is filled with zeros and made durable.
import { dirname, join } from 'node:path'
import { crc32 } from 'node:zlib'
import { noSpaceCodeOf, type FileSystem } from '@coppice/runtime/server'
import { noteRefusal } from '../monitor/space-refusals.ts'
import type { FileSizes, StorePorts } from '../store/store-ports.ts'
import type { StoreSpace } from '../store/store-space.ts'
import { damaged } from '../store/lmdb/store-metadata.ts'
import { writeAll } from '../store/write-all.ts'
import { fillWithZeros } from './fill-with-zeros.ts'
import { decodeHeader, encodeHeader, FRAME_BYTES, frameHeadAt, HEADER_BYTES } from './segment-format.ts'
import { Segment } from './segment.ts'

const MiB = 1024 * 1024
/**
 * This many obsolete segment files are kept for reuse, which is about as many as the snapshot of a small state frees. A
 * store that reports ample free space keeps as many as a recent snapshot has freed, up to a limit, because a new file must
 * be filled with zeros first. The intervals vary, so that number falls only by `decay` for each obsolete file.
 */
const MAX_IDLE_FILES = 8
const AMPLE = { freeBytes: 4096 * MiB, idleFiles: 80, decay: 0.05 }
const NAME = /^(\d{8})\.log$/
const IDLE = /\.idle$/

/** The minimum size of a segment's file. */
function sizeOf({ firstSegment, segment }: FileSizes, number: number): number {
  return Math.min(segment, firstSegment * 2 ** Math.min(number - 1, 16))
}

/**
 * Returns a description of any log data in `dir`, which proves that the store there is not new. Returns undefined if
 * there is none.
 */
export function recordsIn(fs: FileSystem, dir: string): string | undefined {
  const number = numbersIn(fs, dir).find((each) => holdsRecords(fs, pathOf(dir, each), each))
  return number === undefined ? undefined : `its write-ahead log has records (${pathOf(dir, number)})`
}

/** Whether segment `number` was ever written to. */
export function holdsRecords(fs: FileSystem, path: string, number: number): boolean {
  const bytes = new Uint8Array(HEADER_BYTES + FRAME_BYTES)
  const file = fs.openSync(path, 'read')
  try {
    file.readSync(bytes, 0, bytes.length, 0)
  } finally {
    file.closeSync()
  }
  const header = decodeHeader(bytes)
  return header?.number === number && frameHeadAt(bytes, HEADER_BYTES, header.tag) !== undefined
}

function numbersIn(fs: FileSystem, dir: string): number[] {
  const found = fs.listSync(dir).flatMap((name) => NAME.exec(name)?.[1] ?? [])
  return found.map(Number).sort((a, b) => a - b)
}

function pathOf(dir: string, number: number): string {
  return join(dir, `${String(number).padStart(8, '0')}.log`)
}

/** Finds and opens the existing segments, and changes nothing. */
export class SegmentDirectory {
  readonly ports: StorePorts
  readonly dir: string
  /** The checksum of the store's id. */
  protected readonly store: number
  readonly #isReadOnly: boolean

  constructor(ports: StorePorts, dir: string, storeId: string, isReadOnly: boolean) {
    this.ports = ports
    this.dir = dir
    this.store = crc32(storeId)
    this.#isReadOnly = isReadOnly
  }

  /** The numbers of the existing segments, in ascending order. */
  numbers(): number[] {
    return numbersIn(this.ports.fs, this.dir)
  }

  pathOf(number: number): string {
    return pathOf(this.dir, number)
  }

  /**
   * Opens a prepared segment. Throws a StartupError that names the file if the file is corrupt, is truncated or belongs
   * to another store.
   */
  async open(number: number): Promise<Segment> {
    const path = this.pathOf(number)
    const file = await this.ports.fs.open(path, this.#isReadOnly ? 'read' : 'durable')
    try {
      const bytes = new Uint8Array(HEADER_BYTES)
      await file.read(bytes, 0, HEADER_BYTES, 0)
      const header = decodeHeader(bytes)
      if (header?.number !== number) throw damaged(path, 'the file header is damaged')
      if (header.store !== 0 && header.store !== this.store)
        throw damaged(path, 'the file belongs to a different store')
      const segment = new Segment(path, number, header.tag, file)
      if (segment.capacity >= sizeOf(this.ports.sizes, number)) return segment
      throw damaged(path, `the file was truncated to ${segment.capacity} bytes`)
    } catch (error) {
      await file.close()
      throw error
    }
  }
}

export class SegmentFiles extends SegmentDirectory {
  readonly space: StoreSpace
  readonly #idle: { readonly path: string; readonly bytes: number }[] = []
  #idleNumber = 0
  #isAmple = false
  #mostFreed = 0

  constructor(ports: StorePorts, dir: string, storeId: string, space: StoreSpace) {
    super(ports, dir, storeId, false)
    this.space = space
    space.dropIdleFile = () => this.#dropIdle()
  }

  /** Creates the directory, or deletes the obsolete files that an earlier process has left in it. */
  async prepareDirectory(): Promise<void> {
    const { fs } = this.ports
    await fs.makeDirectory(this.dir)
    // This also makes the names durable that a killed process has created there.
    await fs.syncDirectory(dirname(this.dir))
    for (const name of await fs.list(this.dir)) if (IDLE.test(name)) await fs.remove(join(this.dir, name))
  }

  /** The total size of the obsolete segment files that the log is sure to reuse, in bytes. */
  get idleBytes(): number {
    return this.#idle.slice(-MAX_IDLE_FILES).reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** Writes the header of an open segment again if `open` would reject it. Returns whether it did. */
  restoreHeader({ file, number, tag }: Segment): boolean {
    const bytes = new Uint8Array(HEADER_BYTES)
    file.readSync(bytes, 0, HEADER_BYTES, 0)
    const header = decodeHeader(bytes)
    if (header?.number === number && header.tag === tag && [0, this.store].includes(header.store)) return false
    file.writeSync([encodeHeader({ number, tag, store: this.store })], 0)
    return true
  }

  /**
   * Prepares segment `number` for writing, and resolves when its existence is durable. On a full disk it waits for space,
   * which loses no data. Deletes pass through the log, so it may use the ballast once `isNeeded` says that records wait.
   */
  async prepare(number: number, isNeeded: () => boolean = () => false): Promise<Segment> {
    const { fs, sizes } = this.ports
    const hasSpace = async (): Promise<boolean> => (await fs.freeBytes(this.dir)) >= sizeOf(sizes, number)
    let refusal: unknown
    const attempt = async (): Promise<Segment> => {
      // An attempt that cannot succeed would fill the disk for everybody else.
      if (refusal !== undefined && this.#idle.length === 0 && !(await hasSpace())) throw refusal
      return this.#prepare(number).catch(async (error: unknown) => {
        const code = noSpaceCodeOf(error)
        if (code === undefined) throw error
        await fs.remove(this.pathOf(number))
        noteRefusal(this.dir, (await hasSpace()) ? code : undefined)
        throw (refusal = error)
      })
    }
    return this.space.retry(this.dir, attempt, isNeeded).finally(() => noteRefusal(this.dir, undefined))
  }

  async #prepare(number: number): Promise<Segment> {
    const path = this.pathOf(number)
    const { fs, sizes, random } = this.ports
    const size = sizeOf(sizes, number)
    const again = this.#idle.pop()
    if (again !== undefined && again.bytes >= size) await fs.rename(again.path, path)
    else if (again !== undefined) await fs.remove(again.path)
    // The tag marks every record that is written during this use of the file. It must not be zero, because a new file
    // is full of zeros.
    const tag = (random() | 1) >>> 0
    const file = await fs.open(path, 'create')
    try {
      // The name comes first. A power failure could otherwise give a reused file its old name back, with its new header.
      await fs.syncDirectory(this.dir)
      // Write zeros only beyond the current end of the file. The old contents of a reused file need not be erased,
      // because the old records carry a different tag and are ignored.
      await fillWithZeros(file, file.stat().size, size)
      await writeAll(file, [encodeHeader({ number, tag, store: this.store })], 0)
      await file.flush()
    } finally {
      await file.close()
    }
    return new Segment(path, number, tag, await fs.open(path, 'durable'))
  }

  /**
   * Deletes a segment, or keeps its file for reuse. The durable manifest must no longer reference the segment. The
   * segment's number is never used again. `together` is the number of segments that have become obsolete with it.
   */
  async retire(segment: Segment, together = 1): Promise<void> {
    const { fs, sizes } = this.ports
    segment.close()
    this.#mostFreed = Math.max(together, this.#mostFreed - AMPLE.decay)
    const most = this.#isAmple ? Math.min(Math.ceil(this.#mostFreed) + MAX_IDLE_FILES, AMPLE.idleFiles) : MAX_IDLE_FILES
    while (this.#idle.length > most) await this.#dropIdle()
    // Removing a file of this size takes milliseconds, so it must not run on the event loop.
    if (this.#idle.length >= most || segment.capacity > sizes.segment) return fs.remove(segment.path)
    const path = join(this.dir, `${++this.#idleNumber}.idle`)
    try {
      await fs.rename(segment.path, path)
      this.#idle.push({ path, bytes: segment.capacity })
    } catch (error) {
      if (noSpaceCodeOf(error) === undefined) throw error
      await fs.remove(segment.path)
    }
  }

  /** Takes a measurement of the free space, and deletes the obsolete files that are kept only while it is ample. */
  async dropSurplus(freeBytes: number): Promise<void> {
    this.#isAmple = freeBytes >= AMPLE.freeBytes
    while (!this.#isAmple && this.#idle.length > MAX_IDLE_FILES) await this.#dropIdle()
  }

  /** Deletes one of the files that are kept for reuse. The last one stays, so that the log can take deletes. */
  async #dropIdle(): Promise<boolean> {
    if (this.#idle.length <= 1) return false
    await this.ports.fs.remove(this.#idle.pop()!.path)
    return true
  }

  /** Deletes a segment file that is obsolete, or that an earlier process created but never used. */
  remove(number: number): Promise<void> {
    return this.ports.fs.remove(this.pathOf(number))
  }
}
