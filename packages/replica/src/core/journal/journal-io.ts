// Moves the blocks of a journal between memory and the disk (PROTOCOL 7). Complete blocks are written in the
// background, and only the newest stay in memory. An older block is read when a watcher or a query needs it, and its
// checksum is verified then. A block that cannot be read is fetched from another replica. If none has it, its reader
// drops it with everything before it, unless it only lacks values.
import { changeEnd, EMPTY_BYTES, type BytesPort, type Millis } from '@coppice/protocol'
import { BlockReader, type LocalBlock, type LocalBlocks } from './block-reader.ts'
import type { Journal } from './journal.ts'
import { JournalWrites } from './journal-writes.ts'
import { encodeMark, type Block } from './mark.ts'
import { Outline } from './outline.ts'
import { changeOf, type Position } from './record.ts'
import type { JournalDone, JournalEffect, JournalRequest } from './requests.ts'
import { crcWithGaps } from './values/checksum.ts'
import { bytesIn, pack, type Gap } from './values/packing.ts'
import type { ValueMark } from './values/ports.ts'
import { JOURNAL } from '../tuning.ts'

type OnDone = (done: JournalDone) => void

/** The copies of the journal that other replicas have. */
interface Copies {
  /** Calls `then` later with the verified bytes of a block, or with undefined if no replica supplies it. */
  fetch(block: Block, then: (bytes: Uint8Array | undefined) => void): void
  /** Called when the journal's `intactFrom` has been raised, with a reason if damage is the cause. */
  repair(reason?: string): void
  betweenEntries(run: () => void): void
}

interface CachedRead {
  readonly blocks: readonly Block[]
  readonly bytes: number
  readonly isOutline: boolean
}

export class JournalIo {
  /** Set once the core runs. */
  copies: Copies | undefined
  /** Called when `take` has something to return. */
  onWork: (() => void) | undefined
  /** Called when the disk has failed or has returned damaged data. */
  onProblem: ((reason: string) => void) | undefined
  /** Starts the repair of a written block that names these damaged values. */
  onValuesDamaged: ((block: Block, damaged: readonly Gap[]) => void) | undefined
  readonly reader: BlockReader
  readonly #journal: Journal
  readonly #crc32: BytesPort['crc32']
  readonly #shareBytes: number
  #effects: JournalEffect[] = []
  readonly #callbacks = new Map<number, OnDone>()
  #token = 0
  readonly #writes = new JournalWrites((request, then) => this.request(request, then))
  /** The newest written blocks, which stay in memory, and their size. */
  readonly #tail: Block[] = []
  #tailBytes = 0
  /** The blocks up to this position leave memory as soon as they are written. */
  #evictedTo: Position = -1
  /** The recent reads, oldest first, and their size. */
  readonly #cache: CachedRead[] = []
  #cacheBytes = 0
  /** The time since which nothing was read, or undefined if there was a read since the last `trim`. */
  #quietSince: Millis | undefined
  /** The blocks that are needed, in the order of their first request, each with its waiters. */
  readonly #waiting = new Map<Block, (() => void)[]>()
  /** The blocks in `#waiting` that are needed with their values. */
  readonly #neededWhole = new Set<Block>()
  readonly #reading = new Set<Block>()
  #readsInFlight = 0
  /** The disk was told to remove everything below this position. */
  #droppedTo: Position = 0
  /** The bytes from this position on stay on the disk for a transfer, even if the journal has dropped them. */
  #pinnedFrom: Position = Infinity
  #pinnedUntil: Millis = -Infinity
  #isFailing = false
  /** The end of the last block whose write has failed, until `copyFailedWrites` is called. */
  #failedTo: Position = 0
  /** The addresses of the damaged values, once there are any. */
  #damaged: ReadonlySet<number> | undefined

  /** The journal must have resumed from its mark, if it has one. `shareBytes` is its limit for watchers. */
  constructor(journal: Journal, shareBytes: number, { crc32 }: BytesPort) {
    this.#journal = journal
    this.#shareBytes = shareBytes
    this.#crc32 = crc32
    this.reader = new BlockReader((request, then) => this.request(request, then), journal.values)
    if (journal.id === undefined) return
    journal.onChange = () => this.onWork?.()
    if (journal.values !== undefined) journal.values.onRequest = journal.onChange
    this.request({ op: 'keep', id: journal.id })
  }

  /** Returns the requests that are due. */
  take(): readonly JournalEffect[] {
    const { id, watchStart, values } = this.#journal
    if (id === undefined) return this.#effects
    this.#write(id)
    for (const [request, then] of values?.requests.splice(0) ?? []) this.request(request, ({ error }) => then(error))
    const below = Math.min(watchStart, this.#pinnedFrom)
    if (below > this.#droppedTo) this.request({ op: 'drop', id, below: (this.#droppedTo = below) })
    const effects = this.#effects
    this.#effects = []
    return effects
  }

  /** Queues a request, which may concern another journal. `then` runs when it has completed or failed. */
  request(request: JournalRequest, then?: OnDone): void {
    const token = ++this.#token
    this.#effects.push({ kind: 'journal', token, request })
    this.#callbacks.set(token, (done) => {
      const isRepeated = request.op === 'append' && request.id === this.#journal.id && done.isNoSpace === true
      if ((request.op === 'append' || request.op === 'sync') && !isRepeated) this.#noteWrite(done.error)
      then?.(done)
    })
    this.onWork?.()
  }

  onDone(done: JournalDone): void {
    const then = this.#callbacks.get(done.token)!
    this.#callbacks.delete(done.token)
    then(done)
  }

  /**
   * Marks the journal and the value files for a snapshot that is taken now. The journal must have a disk. `durable` is
   * called in a later step, when all that the marks name is durable, or with undefined if the snapshot must begin again.
   */
  mark(elapsedMs: Millis, durable: (marks: { journal: Uint8Array; values?: ValueMark } | undefined) => void): void {
    const journal = this.#journal
    const id = journal.id!
    journal.completeIfFull()
    this.#write(id)
    const mark = journal.mark(elapsedMs)
    const { open } = mark
    const values = journal.values?.mark(open?.stored?.gaps)
    this.#writes.add({ op: 'sync', id }, () => {
      if (values === undefined) return durable({ journal: encodeMark(mark) })
      const onFilled = (isFilled: boolean): void =>
        isFilled
          ? journal.values!.writer.sync(() => durable({ journal: encodeMark(mark), values }))
          : durable(undefined)
      journal.values!.fill(open?.bytes ?? EMPTY_BYTES, open?.stored?.holes ?? [], (damaged) =>
        damaged.length === 0 ? onFilled(true) : this.#fillFromCopy(open!, damaged.at(-1)!, onFilled),
      )
    })
  }

  /** Keeps the snapshots that begin from now on from being completed, until the returned function is called. */
  holdSnapshots(): () => void {
    return this.#writes.holdSyncs()
  }

  /**
   * Fills the holes of the open block, up to `last`, from another replica. Only if none supplies it is the block ended
   * early, because the later blocks then differ from those of the other replicas, which can no longer repair them.
   */
  #fillFromCopy(block: Block, last: Gap, then?: (isFilled: boolean) => void): void {
    const length = last.at + last.length
    const holes = block.stored!.holes.filter(({ at }) => at < length)
    const onCopy = (copy: Uint8Array | undefined): void => {
      const { bytes, stored } = block
      if (copy === undefined) this.#evictUpTo(block.at)
      else if (bytes !== undefined && stored !== undefined) {
        bytes.set(copy)
        block.stored = { ...stored, holes: stored.holes.filter(({ at }) => at >= length) }
        this.#unpackDamaged()
      }
      then?.(copy !== undefined)
    }
    const { copies } = this
    if (copies === undefined) return onCopy(undefined)
    const start = { ...block, length, crc: crcWithGaps(this.#crc32, block.bytes!, length, holes) }
    copies.fetch(start, (copy) => copies.betweenEntries(() => onCopy(copy)))
  }

  /** Drops the blocks up to this position from memory. Call it only between two entries. */
  #evictUpTo(position: Position): void {
    this.#journal.completeAt(position)
    this.#evictedTo = Math.max(this.#evictedTo, position)
    this.#trimTail()
  }

  /** Reads the block at `position`, which must not be in memory. Calls `then` when it is loaded or has been dropped. */
  whenLoaded(position: Position, then?: () => void): void {
    const journal = this.#journal
    const block = journal.blockAt(position)
    const isOutlineEnough = journal.wantedOutline === position && journal.usesOutlines && block.outline === undefined
    if (!isOutlineEnough || journal.values?.isInUse !== true) this.#neededWhole.add(block)
    journal.wantedOutline = undefined
    const waiters = this.#waiting.get(block) ?? []
    this.#waiting.set(block, waiters)
    if (then !== undefined) waiters.push(then)
    this.#readNext()
  }

  /** Keeps the bytes from `position` on the disk, at least until `until`. */
  pin(position: Position, until: Millis): void {
    this.#pinnedFrom = Math.min(this.#pinnedFrom, position)
    this.#pinnedUntil = until
  }

  /** Notes that these bytes could not be read. They and all before them are then verified and repaired. */
  suspect({ at, length }: Pick<Block, 'at' | 'length'>, reason = `the journal is damaged at byte ${at}`): void {
    const journal = this.#journal
    this.copyFailedWrites()
    if (at < journal.intactFrom || at + length <= journal.start) return
    // The scrub tries such a block again. Otherwise two replicas that ask each other for it would never stop.
    if (journal.blocks.some((each) => each.lacksValues && each.at < at + length && each.at + each.length > at)) return
    journal.intactFrom = at + length
    this.copies?.repair(reason)
  }

  /** Has the blocks whose writes have failed copied like any missing history (H2), because they are no sign of damage. */
  copyFailedWrites(): void {
    const journal = this.#journal
    const failedTo = this.#failedTo
    this.#failedTo = 0
    if (failedTo <= Math.max(journal.intactFrom, journal.start)) return
    journal.intactFrom = failedTo
    this.copies?.repair()
  }

  /**
   * Drops the blocks from memory that lack one of these damaged values. Their readers then go to the disk, where such a
   * block is repaired or given up. The open block is filled instead. Call it only between two entries.
   */
  evictLacking(addresses: ReadonlySet<number>): void {
    this.#damaged = addresses
    this.#journal.usesOutlines = false
    this.#unpackDamaged()
    const lastLacking = ({ stored }: Block): Gap | undefined =>
      stored?.holes.findLast(({ address }) => addresses.has(address))
    const block = this.#journal.blocks.findLast(lastLacking)
    if (block === undefined) return
    this.#journal.completeIfFull()
    if (!this.#journal.isOpen(block)) return this.#evictUpTo(block.at)
    this.#evictUpTo(block.at - 1)
    this.#fillFromCopy(block, lastLacking(block)!)
  }

  /** Lets the open block store its own copies of damaged values, instead of naming them. */
  #unpackDamaged(): void {
    const block = this.#journal.blocks.at(-1)
    if (block?.stored === undefined || !this.#journal.isOpen(block)) return
    const { holes } = block.stored
    const gaps = block.stored.gaps.filter((gap) => this.#damaged?.has(gap.address) !== true || holes.includes(gap))
    block.stored = gaps.length === 0 ? undefined : { gaps, holes }
  }

  /** Gives up the history below `end`, because a part of it cannot be read. */
  #lose(end: Position, reason: string): void {
    if (end <= this.#journal.start) return this.#journal.releaseUndelivered(end)
    this.#journal.dropBefore(end)
    this.onProblem?.(reason)
  }

  /**
   * Fits the journal into the disk, repeats refused writes, and frees the cached and the pinned blocks that nobody needs.
   * Call it regularly. `freeBytes` is the free space beyond the next snapshot, including what the journal could give up.
   */
  trim(now: Millis, freeBytes: number): void {
    if (this.#journal.id === undefined) return
    this.#journal.fitInto(freeBytes - JOURNAL.reservedBytes)
    this.#writes.retry(this.#droppedTo)
    this.#quietSince ??= now
    if (now - this.#quietSince >= JOURNAL.cacheIdleMs) while (this.#cache.length > 0) this.#evictRead()
    this.reader.trim(now)
    if (this.#pinnedFrom === Infinity || (now < this.#pinnedUntil && freeBytes >= JOURNAL.reservedBytes)) return
    this.#pinnedFrom = Infinity
    this.onWork?.()
  }

  /** Returns the size that a second journal may have beside this one. `freeBytes` is as for `trim`. */
  spaceBeside(freeBytes: number): number {
    const { start, end } = this.#journal
    return this.#shareBytes + Math.max(0, freeBytes - JOURNAL.reservedBytes - (end - start))
  }

  #write(id: number): void {
    for (const block of this.#journal.unwritten.splice(0)) {
      const { at, length, stored } = block
      const whole = block.bytes!.subarray(0, length)
      block.crc = crcWithGaps(this.#crc32, whole, length, stored?.gaps)
      const bytes = stored === undefined ? whole : pack(whole, stored.gaps)
      this.#writes.add({ op: 'append', id, at, bytes, holeBytes: length - bytes.length }, (error) => {
        if (error !== undefined) this.#failedTo = at + length
        this.#onWritten(block)
      })
    }
  }

  /** A block that a failing disk has not taken leaves memory like any other. A reader or the scrub has it copied later. */
  #onWritten(block: Block): void {
    this.#journal.writtenTo = block.at + block.length
    const damaged = this.#damaged && block.stored?.gaps.filter(({ address }) => this.#damaged!.has(address))
    if (damaged !== undefined && damaged.length > 0) this.onValuesDamaged?.(block, damaged)
    this.#tail.push(block)
    this.#tailBytes += block.length
    this.#trimTail()
  }

  #trimTail(): void {
    while (
      this.#tailBytes > this.#shareBytes * JOURNAL.tailPart ||
      (this.#tail[0]?.at ?? Infinity) <= this.#evictedTo
    ) {
      const oldest = this.#tail.shift()!
      this.#tailBytes -= oldest.length
      // A queued message may point into a block that holds one large record.
      if (!isOneRecord(oldest)) this.#journal.recycle(oldest.bytes!)
      oldest.bytes = oldest.stored = undefined
    }
  }

  #noteWrite(error: string | undefined): void {
    if (error !== undefined && !this.#isFailing) this.onProblem?.(`the journal cannot be written: ${error}`)
    // A failure during recovery is reported when it recurs.
    this.#isFailing = error !== undefined && this.onProblem !== undefined
  }

  #readNext(): void {
    const journal = this.#journal
    for (const first of this.#waiting.keys()) {
      if (this.#readsInFlight >= JOURNAL.maxReadsInFlight) return
      if (this.#reading.has(first)) continue
      const isWhole = this.#neededWhole.has(first)
      const blocks = [first]
      let end = first.at + first.length
      while (end >= journal.start && end < journal.end) {
        const next = journal.blockAt(end)
        const isTooFar = end + next.length - first.at > this.#shareBytes * JOURNAL.readAheadPart
        const isLoaded = next.bytes !== undefined || (!isWhole && next.outline !== undefined)
        if (isTooFar || isLoaded || this.#reading.has(next)) break
        blocks.push(next)
        end += next.length
      }
      for (const block of blocks) this.#reading.add(block)
      this.#readsInFlight++
      if (isWhole) this.reader.read(journal.id!, blocks, (done) => this.#onRead(blocks, done))
      else this.reader.readStored(journal.id!, blocks, ({ bytes }) => this.#onOutlinesRead(blocks, bytes))
    }
  }

  /** A block that cannot be verified is read again as a whole, which repairs it. */
  #onOutlinesRead(blocks: readonly Block[], bytes: Uint8Array = EMPTY_BYTES): void {
    this.#readsInFlight--
    this.#quietSince = undefined
    for (const block of blocks) {
      this.#reading.delete(block)
      const from = block.at - blocks[0]!.at
      const own = bytes.subarray(from, from + block.length)
      const outline = own.length === block.length ? Outline.of(own, block.crc, this.#crc32) : undefined
      if (outline !== undefined) this.#journal.loadOutline(block, outline)
      else if (this.#waiting.has(block)) this.#neededWhole.add(block)
    }
    const memoryBytes = blocks.reduce((sum, { outline }) => sum + (outline?.memoryBytes ?? 0), 0)
    this.#addToCache({ blocks, bytes: memoryBytes, isOutline: true })
    this.#wake(blocks.filter((block) => !this.#neededWhole.has(block)))
  }

  #onRead(blocks: readonly Block[], { bytes = EMPTY_BYTES, error, parts }: LocalBlocks): void {
    this.#readsInFlight--
    this.#quietSince = undefined
    const [first] = blocks as [Block]
    for (const block of blocks) {
      this.#reading.delete(block)
      const from = block.at - first.at
      const own = bytes.subarray(from, from + block.length)
      if (own.length === block.length && this.#crc32(own, 0, own.length) === block.crc) block.bytes = own
      // A failed read says nothing about the blocks that were only read ahead.
      else if (error === undefined || block === first) this.#onUnreadable(block, parts[blocks.indexOf(block)], error)
    }
    this.#onLoaded(blocks.filter((block) => !this.#reading.has(block)))
  }

  #onUnreadable(
    block: Block,
    local: LocalBlock | undefined,
    reason = `the journal is damaged at byte ${block.at}`,
  ): void {
    if (this.copies === undefined) return this.#lose(block.at + block.length, reason)
    this.suspect(block, reason)
    this.#reading.add(block)
    this.copies.fetch(block, (bytes) => {
      this.#reading.delete(block)
      this.#quietSince = undefined
      block.bytes = bytes
      if (bytes === undefined && !this.#loadWithHoles(block, local)) this.#lose(block.at + block.length, reason)
      this.#onLoaded([block])
    })
  }

  /** Returns false unless the local copy of a block lacks only values. */
  #loadWithHoles(block: Block, local: LocalBlock | undefined): boolean {
    if (local === undefined) return false
    const holes = local.damaged.filter((gap) => !this.#journal.values!.matches(gap, local.bytes, gap.at))
    if (crcWithGaps(this.#crc32, local.bytes, block.length, holes) !== block.crc) return false
    this.#journal.loadWithHoles(block, local.bytes, holes)
    return true
  }

  /** Caches the blocks that have their bytes now, and calls the waiters of all. */
  #onLoaded(blocks: readonly Block[]): void {
    const loaded = blocks.filter((block) => block.bytes !== undefined)
    for (const block of loaded) this.#journal.describe(block, block.bytes!)
    this.#addToCache({ blocks: loaded, bytes: bytesIn(loaded), isOutline: false })
    this.#wake(blocks)
  }

  #wake(blocks: readonly Block[]): void {
    const waiters = blocks.flatMap((block) => this.#waiting.get(block) ?? [])
    for (const block of blocks) {
      this.#waiting.delete(block)
      this.#neededWhole.delete(block)
    }
    for (const then of waiters) then()
    this.#readNext()
  }

  #addToCache(read: CachedRead): void {
    if (read.bytes > 0) this.#cache.push(read)
    this.#cacheBytes += read.bytes
    while (this.#cache.length > JOURNAL.minCachedReads && this.#cacheBytes > this.#shareBytes * JOURNAL.cachePart)
      this.#evictRead()
  }

  #evictRead(): void {
    const { blocks, bytes, isOutline } = this.#cache.shift()!
    this.#cacheBytes -= bytes
    for (const block of blocks) {
      if (isOutline) block.outline = undefined
      else {
        block.bytes = undefined
        block.stored = undefined
      }
    }
  }
}

function isOneRecord({ bytes, length }: Block): boolean {
  return changeEnd(bytes!, changeOf(bytes!, 0)) === length
}
