// The files of the journal (PROTOCOL 7). A journal is a sequence of bytes, which is split into files so that its oldest
// part can be removed. A file's name gives the journal's id and the position of its first byte. The files have no
// structure of their own, because the snapshot holds the boundaries and the checksums of the blocks. A packed
// block (V1) is followed by a hole up to its original length, so the files may be sparse.
import { basename, dirname, join } from 'node:path'
import type { DiskFile, FileSystem } from '@coppice/runtime/server'
import { contiguousStart } from '../../../core/journal/block-reader.ts'
import type { Position } from '../../../core/journal/record.ts'
import type { BlockRequest, FillRequest } from '../../../core/journal/requests.ts'
import { gather, readBlocks } from './journal-reads.ts'
import type { StorePorts } from '../store-ports.ts'
import { writeAll, writePieces, type Piece } from '../write-all.ts'

/** The directory of the journal's files within a data directory. */
export const JOURNAL_DIR = 'journal'

/** One search for truncated files measures this many, in turn. */
const MEASURED_FILES = 16
const PAGE_BYTES = 4_096
const NAME = /^([0-9a-f]{8})-(\d{16})\.journal$/
/** The name of a file that fills a gap, until it is complete. */
const UNFINISHED = 'fill.tmp'

interface JournalFile {
  readonly id: number
  readonly at: Position
  length: number
  /** About the part of `length` that takes no space. */
  holeBytes?: number | undefined
  /** Whether the file is shorter than `length` for now. It is extended before it is synced. */
  endsInHole?: boolean
  /** The file's size while it ends in a hole. */
  writtenBytes?: number
}

/** Adjacent bytes. */
interface Write {
  readonly at: Position
  end: Position
  readonly buffers: Uint8Array[]
}

/** Consecutive appends that are written together. */
interface Batch {
  readonly id: number
  readonly at: Position
  end: Position
  readonly writes: Write[]
  readonly written: Promise<undefined>
}

/** Reads a part of a journal, whatever is removed meanwhile. */
export interface HeldJournal {
  /** Resolves to undefined if some of the bytes are missing. */
  read(at: Position, length: number, lengths?: readonly number[]): Promise<Uint8Array | undefined>
  release(): void
}

export class JournalFiles {
  readonly #fs: FileSystem
  readonly #fileBytes: number
  readonly #dir: string
  readonly #attempt: (append: () => Promise<void>) => Promise<void>
  /** The files of all journals. Those of one journal are in ascending order. */
  #files: JournalFile[]
  /** The file that was written last. */
  #current: { readonly file: JournalFile; readonly handle: DiskFile } | undefined
  /** Settles when all requests so far, except reads, have ended. */
  #queue: Promise<unknown> = Promise.resolve()
  /** Resolves when the files before the current one are durable and closed, to the first error if there was one. */
  #retired: Promise<Error | undefined> = Promise.resolve(undefined)
  /** The queued appends that a further one may join. */
  #batch: Batch | undefined
  #isDirectoryDurable: boolean
  #isClosed = false
  #nextMeasured = 0

  /** `attempt` runs every append, and may repeat it after making room. */
  constructor({ fs, sizes }: StorePorts, dir: string, attempt = (append: () => Promise<void>) => append()) {
    this.#fs = fs
    this.#fileBytes = sizes.journal
    this.#dir = dir
    this.#attempt = attempt
    this.#files = fs
      .listSync(dir)
      .sort()
      .flatMap((name) => {
        const [, id, at] = NAME.exec(name) ?? []
        if (id === undefined) return []
        const { size, usedBytes } = fs.statSync(join(dir, name))
        return { id: parseInt(id, 16), at: Number(at), length: size, holeBytes: Math.max(0, size - usedBytes) }
      })
    // A killed process may have left changes of the directory unsynced.
    this.#isDirectoryDurable = this.#files.length === 0
  }

  /** The size of all files. */
  get bytes(): number {
    return this.#files.reduce((sum, file) => sum + file.length, 0)
  }

  /** About the part of `bytes` that takes no space. */
  get holeBytes(): number {
    return this.#files.reduce((sum, { holeBytes = 0, length }) => sum + Math.min(holeBytes, length), 0)
  }

  /** Returns the position of a journal's first file, or Infinity. */
  firstOf(id: number): Position {
    return this.#files.find((file) => file.id === id)?.at ?? Infinity
  }

  execute(request: BlockRequest): Promise<Uint8Array | undefined> {
    if (request.op === 'read') return this.#read(request)
    if (request.op === 'append') return this.#queueAppend(request)
    // An append may overtake only a request that cannot affect it.
    if (request.op !== 'drop' || request.below > (this.#batch?.at ?? 0)) this.#batch = undefined
    return this.#queued(async () => {
      if (request.op === 'sync') await this.#sync()
      else if (request.op === 'fill') await this.#fill(request)
      else if (request.op === 'link') await this.#link(request)
      else if (request.op === 'keep') await this.#remove((file) => file.id !== request.id)
      else await this.#remove((file) => file.id === request.id && file.at + file.length <= request.below)
      return undefined
    })
  }

  /** Returns the paths of the files that somebody has deleted or truncated. What they lack counts as a gap from now on. */
  findDamage(): Promise<string[]> {
    return this.#queued(async () => {
      const files = this.#files
      if (files.length === 0) return []
      const names = new Set(await this.#fs.list(this.#dir))
      const damaged = files.filter((file) => !names.has(basename(this.#pathOf(file))))
      await this.#remove((file) => damaged.includes(file))
      const first = this.#nextMeasured < this.#files.length ? this.#nextMeasured : 0
      this.#nextMeasured = first + MEASURED_FILES
      const measured = this.#files.slice(first, this.#nextMeasured)
      const stats = await Promise.all(measured.map((file) => this.#fs.stat(this.#pathOf(file))))
      for (const [i, file] of measured.entries()) {
        const { size } = stats[i]!
        if (size >= (file.endsInHole === true ? file.writtenBytes! : file.length)) continue
        damaged.push(file)
        file.length = size
        file.endsInHole = false
      }
      return damaged.map((file) => this.#pathOf(file))
    })
  }

  /** Resolves when the requests so far, except reads, have ended. */
  async drained(): Promise<void> {
    await this.#queue
  }

  /** Returns the lowest position from which all bytes up to `end` exist. */
  startOf(id: number, end: Position): Position {
    return contiguousStart(
      this.#files.filter((file) => file.id === id),
      end,
    )
  }

  /** Opens the files that hold [from, to). A file that is open can be read even after it has been removed. */
  hold(id: number, from: Position, to: Position): HeldJournal {
    const held: (JournalFile & { readonly handle: DiskFile })[] = []
    const release = (): void => held.splice(0).forEach(({ handle }) => handle.closeSync())
    try {
      for (const file of this.#filesWith(id, from, to))
        held.push({ ...file, handle: this.#fs.openSync(this.#pathOf(file), 'read') })
    } catch (error) {
      release()
      throw error
    }
    const readPart = ({ handle }: (typeof held)[number], into: Uint8Array, offset: number): Promise<number> =>
      handle.read(into, 0, into.length, offset)
    return {
      read: (at, length, lengths) =>
        readBlocks(at, length, lengths, (from, into) => gather(held, from, into, readPart)),
      release,
    }
  }

  /** Waits for the request that is running, and rejects all later ones. No snapshot names what they would write. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#queue
    await this.#current?.handle.close()
    this.#current = undefined
    await this.#retired
  }

  #queued<T>(run: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(() => (this.#isClosed ? Promise.reject(new Error('it is closed')) : run()))
    // The caller receives the error.
    this.#queue = result.catch(() => undefined)
    return result
  }

  /** A write takes a turn of the event loop, and a busy turn produces many blocks, so the waiting ones are joined. */
  #queueAppend({ id, at, bytes, holeBytes = 0 }: Extract<BlockRequest, { op: 'append' }>): Promise<undefined> {
    let batch = this.#batch
    if (batch?.id !== id || batch.end !== at || at - batch.at >= this.#fileBytes) {
      const written = this.#queued(async () => {
        if (this.#batch === batch) this.#batch = undefined
        await this.#attempt(() => this.#append(batch!))
        return undefined
      })
      batch = this.#batch = { id, at, end: at, writes: [], written }
    }
    if (batch.writes.at(-1)?.end !== at) batch.writes.push({ at, end: at, buffers: [] })
    const write = batch.writes.at(-1)!
    write.buffers.push(bytes)
    write.end += bytes.length
    batch.end = write.end + holeBytes
    return batch.written
  }

  async #read({ id, at, length, lengths }: Extract<BlockRequest, { op: 'read' }>): Promise<Uint8Array> {
    const files = this.#filesWith(id, at, at + length)
    const handles = new Map<JournalFile, DiskFile>()
    const readPart = async (file: JournalFile, into: Uint8Array, offset: number): Promise<number> => {
      const { endsInHole } = file
      if (!handles.has(file)) handles.set(file, await this.#fs.open(this.#pathOf(file), 'read'))
      const bytesRead = await handles.get(file)!.read(into, 0, into.length, offset)
      return endsInHole === true ? into.fill(0, bytesRead).length : bytesRead
    }
    const bytes = await readBlocks(at, length, lengths, (from, into) => gather(files, from, into, readPart)).finally(
      () => Promise.all([...handles.values()].map((handle) => handle.close())),
    )
    if (bytes === undefined) throw new Error(`${this.#dir} lacks some of the bytes from ${at} to ${at + length}`)
    return bytes
  }

  async #append({ id, at, end, writes }: Batch): Promise<void> {
    const isReplaced = (file: JournalFile): boolean => file.id === id && file.at >= at
    // A replaced file that came back after a power failure would overlap the new bytes.
    if (this.#files.some(isReplaced)) this.#isDirectoryDurable = false
    await this.#remove(isReplaced)
    let file = this.#files.findLast((each) => each.id === id)
    if (file !== undefined && file.at + file.length > at) {
      await (await this.#handleOf(file, 'write')).truncate(at - file.at)
      file.length = at - file.at
    }
    if (file === undefined || file.at + file.length < at || file.length >= this.#fileBytes) {
      await this.#fs.makeDirectory(this.#dir)
      await this.#handleOf((file = { id, at, length: 0 }), 'replace')
      this.#files.push(file)
      this.#isDirectoryDurable = false
    }
    const handle = await this.#handleOf(file, 'write')
    const calls = writes.map((write) => writeAll(handle, write.buffers, write.at - file.at))
    for (const result of await Promise.allSettled(calls)) if (result.status === 'rejected') throw result.reason
    file.length = end - file.at
    file.endsInHole = writes.at(-1)!.end < end
    file.writtenBytes = writes.at(-1)!.end - file.at
    const usedBytes = writes.reduce((sum, write) => sum + write.end - write.at + PAGE_BYTES, 0)
    file.holeBytes = (file.holeBytes ?? 0) + Math.max(0, end - at - usedBytes)
  }

  /** Overwrites the files that overlap the bytes, and creates a file for each gap between them. */
  async #fill({ id, at, blocks, lengths }: FillRequest): Promise<void> {
    const pieces: Piece[] = []
    let end = at
    for (const [i, bytes] of blocks.entries()) {
      pieces.push({ at: end, bytes })
      end += lengths?.[i] ?? bytes.length
    }
    for (let next = at; next < end;) {
      const [file] = this.#filesWith(id, next, end)
      if (file === undefined || file.at > next) {
        await this.#insert({ id, at: next, length: (file?.at ?? end) - next }, pieces)
        next = file?.at ?? end
        continue
      }
      const handle = await this.#fs.open(this.#pathOf(file), 'write').catch((error: NodeJS.ErrnoException) => {
        if (error.code !== 'ENOENT') throw error
        // Somebody has deleted the file, so it is a gap now.
        return this.#remove((each) => each === file)
      })
      if (!handle) continue
      try {
        await writePieces(handle, file, pieces)
        next = file.at + file.length
        await handle.flush()
      } finally {
        await handle.close()
      }
    }
    await this.#sync()
  }

  /** Gives whole files a second name. A file that reaches beyond the range, or that may still grow, is copied. */
  async #link({ id, source, from, to }: Extract<BlockRequest, { op: 'link' }>): Promise<void> {
    await this.#remove((file) => file.id === id && file.at < to)
    const newest = this.#files.findLast((file) => file.id === source)
    // The newest come first, because a failure ends the request.
    for (const file of this.#filesWith(source, from, to).toReversed()) {
      const at = Math.max(from, file.at)
      const length = Math.min(to, file.at + file.length) - at
      if (length < file.length || file === newest)
        await this.#insert({ id, at, length }, [
          { at, bytes: await this.#read({ op: 'read', id: source, at, length }) },
        ])
      else {
        await this.#fs.link(this.#pathOf(file), this.#pathOf({ id, at, length }))
        this.#add({ ...file, id })
      }
    }
  }

  /** A restart takes the bytes of a file for intact, so the file gets its name only when they are durable. */
  async #insert(file: JournalFile, pieces: readonly Piece[]): Promise<void> {
    const { id, at, length } = file
    const unfinished = join(this.#dir, UNFINISHED)
    await this.#fs.makeDirectory(this.#dir)
    const handle = await this.#fs.open(unfinished, 'replace')
    try {
      await writePieces(handle, file, pieces)
      await handle.truncate(length)
      await handle.flush()
      file.holeBytes = Math.max(0, length - handle.stat().usedBytes)
    } finally {
      await handle.close()
    }
    await this.#remove((each) => each.id === id && each.at === at)
    await this.#fs.rename(unfinished, this.#pathOf(file))
    this.#add(file)
  }

  #add(file: JournalFile): void {
    this.#files = [...this.#files, file].sort((a, b) => a.at - b.at)
    this.#isDirectoryDurable = false
  }

  async #handleOf(file: JournalFile, mode: 'write' | 'replace'): Promise<DiskFile> {
    if (this.#current?.file === file) return this.#current.handle
    await this.#extend()
    this.#retire()
    const handle = await this.#fs.open(this.#pathOf(file), mode)
    this.#current = { file, handle }
    return handle
  }

  /** Makes the current file durable in the background, so that little is left for the next `sync`. */
  #retire(): void {
    const handle = this.#current?.handle
    this.#current = undefined
    if (handle === undefined) return
    this.#retired = this.#retired.then((earlier) =>
      handle
        .flush()
        .finally(() => handle.close())
        .then(
          () => earlier,
          (error: Error) => earlier ?? error,
        ),
    )
  }

  async #extend(): Promise<void> {
    const { file, handle } = this.#current ?? {}
    if (file?.endsInHole !== true) return
    await handle!.truncate(file.length)
    file.endsInHole = false
  }

  async #sync(): Promise<void> {
    await this.#extend()
    const error = await this.#retired
    this.#retired = Promise.resolve(undefined)
    await this.#current?.handle.flush()
    if (!this.#isDirectoryDurable) for (const dir of [this.#dir, dirname(this.#dir)]) await this.#fs.syncDirectory(dir)
    this.#isDirectoryDurable = true
    if (error !== undefined) throw error
  }

  async #remove(isObsolete: (file: JournalFile) => boolean): Promise<void> {
    const obsolete = this.#files.filter(isObsolete)
    if (obsolete.length === 0) return
    this.#files = this.#files.filter((file) => !isObsolete(file))
    const current = this.#current
    if (current !== undefined && isObsolete(current.file)) {
      this.#current = undefined
      await current.handle.close()
    }
    for (const file of obsolete) await this.#fs.remove(this.#pathOf(file))
  }

  #filesWith(id: number, from: Position, to: Position): JournalFile[] {
    return this.#files.filter((file) => file.id === id && file.at < to && file.at + file.length > from)
  }

  #pathOf({ id, at }: JournalFile): string {
    return join(this.#dir, `${id.toString(16).padStart(8, '0')}-${String(at).padStart(16, '0')}.journal`)
  }
}
