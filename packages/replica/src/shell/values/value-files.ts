// The directory of a replica's value files (PROTOCOL 7 V2, V4). All files stay open, so that a read is one system call and
// cannot fail for lack of file descriptors.
import { dirname, join } from 'node:path'
import { assert, firstWhere } from '@coppice/protocol'
import type { FileSystem } from '@coppice/runtime/server'
import type { ValueRef } from '../../core/journal/values/packing.ts'
import type { ValueDisk, ValueRequest } from '../../core/journal/values/ports.ts'
import type { StorePorts } from '../store/store-ports.ts'
import { isValueFile, nameOf, ValueFile } from './value-file.ts'
import { ValueReads } from './value-reads.ts'
import type { Run } from '../../core/journal/values/sweep.ts'

/** The directory of the value files within a data directory. */
export const VALUES_DIR = 'values'

/** The name of a compacted file until it is durable. */
const UNFINISHED = 'compaction.tmp'
/** The name of a deleted file's copy until that copy is durable. */
const RESTORED = 'restore.tmp'

/** An empty file of this name says that a restart keeps the values below that address. */
const KEPT = /^kept-(\d+)$/

export class ValueFiles implements ValueDisk {
  readonly dir: string
  readonly ports: StorePorts
  end = 0
  keptEnd = 0
  /** Invariant: their ranges ascend and do not overlap. */
  files: readonly ValueFile[] = []
  /** The file that takes the next values. */
  current: ValueFile | undefined
  readonly #fs: FileSystem
  readonly #reads: ValueReads
  /** Settles when all requests so far, except reads, have ended. */
  #queue: Promise<unknown> = Promise.resolve()
  /** Resolves when the files before the current one are durable, to the first error if there was one. */
  #retired: Promise<Error | undefined> = Promise.resolve(undefined)
  #isDirectoryDurable = true
  #isClosed = false

  constructor(ports: StorePorts, dir: string) {
    this.dir = dir
    this.ports = ports
    this.#fs = ports.fs
    this.#reads = new ValueReads((value) => this.fileAt(value.address), ports)
  }

  /** Opens the existing files, and completes a compaction that a crash has interrupted. */
  async open(): Promise<void> {
    const names = await this.#fs.list(this.dir)
    if (names.length === 0) return
    this.keptEnd = Math.max(0, ...names.map((name) => Number(KEPT.exec(name)?.[1] ?? 0)))
    // The name of a compacted file must be durable before its sources are removed.
    await this.#fs.syncDirectory(this.dir)
    for (const name of [UNFINISHED, RESTORED]) await this.#fs.remove(join(this.dir, name))
    await this.remove(await this.#load(names, 'write'))
  }

  /** Opens the existing files only for reading, and changes nothing. */
  async openReadOnly(): Promise<void> {
    const replaced = await this.#load(await this.#fs.list(this.dir), 'read')
    this.files = this.files.filter((file) => !replaced.includes(file))
    for (const { handle } of replaced) await handle.close()
  }

  /** Fills `files`, and returns those of them that a compacted file has replaced. */
  async #load(names: readonly string[], mode: 'read' | 'write'): Promise<ValueFile[]> {
    const found: ValueFile[] = (this.files = [])
    for (const name of names.filter(isValueFile)) {
      const file = await this.#openFile(name, name, mode)
      found.push(file)
      file.size = file.handle.stat().size
      if (file.isCompacted) await file.loadIndex()
    }
    found.sort((a, b) => a.from - b.from || Number(b.isCompacted) - Number(a.isCompacted) || b.to - a.to)
    const replaced: ValueFile[] = []
    let last: ValueFile | undefined
    for (const file of found) {
      if (last?.isCompacted === true && file.from < last.to) replaced.push(file)
      else {
        // A failed write may have left bytes after the last value.
        if (last !== undefined && last.to > file.from) last.size = file.from - last.from
        last = file
      }
    }
    this.end = last?.to ?? 0
    return replaced
  }

  /** The size of the files with addresses below `end`. */
  bytesBelow(end: number): number {
    return this.files.reduce((sum, { from, size, to }) => sum + (to <= end ? size : Math.max(0, end - from)), 0)
  }

  get bytes(): number {
    return this.bytesBelow(Infinity)
  }

  fileAt(address: number): ValueFile | undefined {
    return this.files[firstWhere(this.files, ({ from }) => from > address) - 1]
  }

  has(value: Run): boolean {
    return (this.fileAt(value.address)?.offsetOf(value) ?? -1) >= 0
  }

  get blockedMs(): number {
    return this.#reads.blockedMs
  }

  read(value: ValueRef, into: Uint8Array, at: number, mayWait = true): boolean {
    return this.#reads.readNow(value, into, at, mayWait)
  }

  execute(request: ValueRequest): Promise<void> {
    switch (request.op) {
      case 'readValues':
        return this.#reads.fill(request.into, request.gaps, request.scan)
      case 'appendValues':
        return this.#queued(() => this.#append(request.address, request.parts))
      case 'syncValues':
        return this.#queued(() => this.#sync())
      case 'keepValues':
        return this.#queued(() => this.#keep(request.end))
      case 'dropValues':
        return this.#queued(() => this.remove(this.files.filter((f) => f.from >= request.from && f.to <= request.to)))
    }
  }

  /**
   * Prepares the files for a new core, whose snapshots name values below `end`. Replaying the log adds the later ones
   * again, so they are discarded, unless they are kept for the history.
   */
  restart(end: number): Promise<void> {
    return this.#queued(async () => {
      this.current = undefined
      this.end = Math.max(end, this.keptEnd)
      // A power failure may bring these files back, but only until the next value is durable, because it needs a new name.
      await this.remove(this.files.filter(({ from }) => from >= this.end))
      const last = this.files.at(-1)
      if (last === undefined || last.to <= this.end) return
      assert(!last.isCompacted, 'only the values before a snapshot are compacted')
      await last.handle.truncate((last.size = this.end - last.from))
    })
  }

  /** Removes the effect of `keepValues` once a durable snapshot has this `end`, or a later one. */
  async endKeeping(snapshotEnd: number): Promise<void> {
    if (this.keptEnd === 0) return
    await this.#queued(async () => {
      if (this.keptEnd <= snapshotEnd) await this.#keep(0)
    })
  }

  async #keep(end: number): Promise<void> {
    const name = `kept-${end}`
    if (end > 0) {
      await this.#fs.makeDirectory(this.dir)
      await (await this.#fs.open(join(this.dir, name), 'create')).close()
      await this.#fs.syncDirectory(this.dir)
    }
    this.keptEnd = end
    // The highest address counts, so it does no harm if a crash brings an older name back.
    for (const other of await this.#fs.list(this.dir))
      if (KEPT.test(other) && other !== name) await this.#fs.remove(join(this.dir, other))
  }

  /** Replaces adjacent files with a compacted one, which `write` fills. At any moment, one of the two is durable. */
  async replace(sources: readonly ValueFile[], write: (file: ValueFile) => Promise<void>): Promise<void> {
    const file = await this.#openFile(UNFINISHED, nameOf(sources[0]!.from, sources.at(-1)!.to), 'replace')
    const overlaps = ({ from }: ValueFile): boolean => from >= file.from && from < file.to
    try {
      await write(file)
      await file.handle.flush()
      if (!(await file.loadIndex())) throw new Error(`the index of ${file.name} cannot be read back`)
      assert(
        this.files.every((each) => !overlaps(each) || (sources.includes(each) && each !== this.current)),
        'a compacted file replaces only its sources',
      )
      await this.#fs.rename(join(this.dir, UNFINISHED), join(this.dir, file.name))
    } catch (error) {
      await file.handle.close()
      await this.#fs.remove(join(this.dir, UNFINISHED))
      throw error
    }
    this.files = [...this.files.filter((each) => !overlaps(each)), file].sort((a, b) => a.from - b.from)
    for (const { handle } of sources) await handle.close()
    await this.#fs.syncDirectory(this.dir)
    await this.remove(sources.filter(({ name }) => name !== file.name))
  }

  /** Gives a truncated file its size again, so that its remaining values can be compacted. */
  extend(file: ValueFile): Promise<void> {
    return this.#queued(async () => {
      file.wasCut = false
      await file.handle.truncate(file.size)
    })
  }

  /** Writes a deleted file again from its open descriptor. Rejects if compaction removes it meanwhile. */
  restore(file: ValueFile): Promise<void> {
    return this.#queued(async () => {
      const { handle } = file
      await this.#fs.makeDirectory(this.dir)
      const copy = await this.#openFile(RESTORED, file.name, 'replace')
      try {
        while (copy.size < file.size) {
          const piece = new Uint8Array(Math.min(this.ports.sizes.values / 16, file.size - copy.size))
          await handle.read(piece, 0, piece.length, copy.size)
          await copy.append([piece])
        }
        await copy.handle.flush()
        if (this.files.includes(file)) await this.#fs.rename(join(this.dir, RESTORED), join(this.dir, file.name))
        if (!this.files.includes(file)) throw new Error(`${file.name} is obsolete`)
      } catch (error) {
        await copy.handle.close()
        await this.#fs.remove(join(this.dir, RESTORED))
        throw error
      }
      file.handle = copy.handle
      await handle.close()
      await this.#syncNames()
    })
  }

  async remove(files: readonly ValueFile[]): Promise<void> {
    const removed = new Set(files)
    this.files = this.files.filter((file) => !removed.has(file))
    if (this.current !== undefined && removed.has(this.current)) this.current = undefined
    for (const { handle, name } of files) {
      // Closing waits for the reads and the sync that are in flight.
      await handle.close()
      await this.#fs.remove(join(this.dir, name))
    }
  }

  /** Waits for the request that is running, and rejects all later ones. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#queue
    const { files } = this
    this.files = []
    for (const { handle } of files) await handle.close()
  }

  #queued(run: () => Promise<void>): Promise<void> {
    const result = this.#queue.then(() => (this.#isClosed ? Promise.reject(new Error('it is closed')) : run()))
    // The caller receives the error.
    this.#queue = result.catch(() => undefined)
    return result
  }

  async #append(address: number, parts: readonly Uint8Array[]): Promise<void> {
    assert(address === this.end, 'values are appended at the end of the files')
    if (this.current === undefined) {
      await this.#fs.makeDirectory(this.dir)
      this.current = await this.#openFile(nameOf(address), nameOf(address), 'replace')
      this.files = [...this.files, this.current]
      this.#isDirectoryDurable = false
    }
    const file = this.current
    await file.append(parts)
    this.end = file.to
    if (file.size < this.ports.sizes.values) return
    // A full file is made durable in the background, so that little is left for the next sync.
    this.current = undefined
    const synced = file.handle.flush().catch((error: Error) => error)
    this.#retired = this.#retired.then(async (earlier) => earlier ?? (await synced) ?? undefined)
  }

  async #sync(): Promise<void> {
    const error = await this.#retired
    if (error !== undefined) throw error
    await this.current?.handle.flush()
    if (!this.#isDirectoryDurable) await this.#syncNames()
  }

  async #syncNames(): Promise<void> {
    for (const dir of [this.dir, dirname(this.dir)]) await this.#fs.syncDirectory(dir)
    this.#isDirectoryDurable = true
  }

  async #openFile(entry: string, name: string, mode: 'read' | 'write' | 'replace'): Promise<ValueFile> {
    return new ValueFile(name, await this.#fs.open(join(this.dir, entry), mode), 0)
  }
}
