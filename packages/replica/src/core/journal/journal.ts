// The journal of changes (PROTOCOL 7): what the applied entries did, in order. Watches, reads of the past and etcd's
// events are all served from it. It is not part of the replicated state. No entry's result depends on it, so losing a
// part of it only raises its floors.
//
// This class appends records, finds them, and decides which blocks to drop. journal-io.ts moves blocks to and from the
// disk. A journal without a disk keeps all its blocks in memory.
import {
  assert,
  CHANGE_CHUNK_BYTES,
  CHANGE_HEADER_BYTES,
  CHANGE_LOG_BYTES,
  changeIndex,
  changeTopicEnd,
  copyRange,
  EMPTY_BYTES,
  firstWhere,
  GENESIS_NEXT,
  writeChangeHeader,
  writeU32,
  writeU53,
} from '@coppice/protocol'
import type { BytesPort, Index, Millis } from '@coppice/protocol'
import type { Chronology } from './chronology.ts'
import { BlockFilters } from './filter.ts'
import type { Block, JournalMark } from './mark.ts'
import type { Outline } from './outline.ts'
import type { ScratchFile } from './portable.ts'
import {
  changeOf,
  PORTABLE_UNDO_HEAD_BYTES,
  RECORD_PREFIX_BYTES,
  scanRecords,
  UNDO,
  type ChangeSink,
  type Position,
  type Visit,
} from './record.ts'
import { summarize } from './summary.ts'
import { Undelivered } from './undelivered.ts'
import { crcWithGaps } from './values/checksum.ts'
import { gapAt, type Gap, type ValueRef } from './values/packing.ts'
import type { ValueStore } from './values/value-store.ts'
import { JOURNAL } from '../tuning.ts'

export class Journal implements ChangeSink {
  /** Names the journal's files. Undefined if it has no disk. */
  id: number | undefined
  /** Undefined if the host or the state machine keeps all values in memory. */
  readonly values: ValueStore | undefined
  /** The entry that is being applied. */
  index: Index = 0
  /** All changes from this index on are retained. It never decreases. */
  floor: Index = GENESIS_NEXT
  /** All undo parts from this index on are retained. A state machine that omits one raises it. */
  undoFloor: Index = GENESIS_NEXT
  /** The newest purge that was applied since the state was loaded: its entry, and the first index that it kept. */
  purged: { readonly at: Index; readonly keptFrom: Index } | undefined
  readonly undelivered = new Undelivered()
  /** Set by a running replica that has a timeline. */
  chronology: Chronology | undefined
  /** The buffer in which `open` or `openUndo` has last reserved space. */
  opened: Uint8Array = EMPTY_BYTES
  /** Set by a query that has to be repeated once the block at this position is in memory. The replica resets it. */
  wanted: Position | undefined
  /** Equals `wanted` if the outline of that block is enough. */
  wantedOutline: Position | undefined
  /** Once a value is known to be damaged, searches load whole blocks, because that repairs them or marks their loss. */
  usesOutlines = true
  /** The complete blocks that have not been handed to the disk, oldest first. */
  readonly unwritten: Block[] = []
  /** The blocks below this position have been written to the disk. */
  writtenTo: Position = 0
  /** The blocks that begin below this position may be missing from the disk, or damaged. Invariant: <= writtenTo. */
  intactFrom: Position = 0
  /** Called when there is something to write or to remove. */
  onChange: (() => void) | undefined
  /** Set during a restore. The history of a portable snapshot waits there until it is imported. */
  scratch: ScratchFile | undefined
  /** Buffers that the next blocks reuse. */
  readonly #spare: Uint8Array[] = []
  readonly #filters = new BlockFilters(JOURNAL.filterBytes)
  /** The blocks that have holes, by their buffers. A buffer may have been reused since. */
  readonly #withHoles = new WeakMap<Uint8Array, Block>()
  #blocks: Block[] = []
  /** The newest block. It is not complete, so its last record can still be amended. */
  #newest: Block | undefined
  /** The bytes that `#newest` still accepts. */
  #free = 0
  #end: Position = 0
  /** The size of the undo parts in `#blocks`. */
  #undoBytes = 0
  /** The size of the change for which `openUndo` has reserved space, or 0. */
  #reserved = 0
  #changeLimit = 0
  #historyLimit = 0
  #undoBudget = 0
  #ceiling = Infinity
  #blockBytes = 0

  /** The journal keeps about `changeLimit` bytes of changes for watchers, even if it keeps no history. */
  constructor(changeLimit: number = CHANGE_LOG_BYTES, id?: number, values?: ValueStore) {
    this.id = id
    this.values = values
    this.setLimit(changeLimit)
  }

  /** The position of the oldest record. */
  get start(): Position {
    return this.#blocks[0]?.at ?? this.#end
  }
  /** The position of the oldest record that a watch can still receive. */
  get watchStart(): Position {
    return Math.min(this.start, this.undelivered.start)
  }
  /** The position after the newest record. */
  get end(): Position {
    return this.#end
  }

  /** The size of the records that are only in memory. */
  get pendingBytes(): number {
    return this.#end - Math.max(this.start, this.writtenTo)
  }

  /** The size of the records that still have to be verified or copied from other replicas. */
  get missingBytes(): number {
    return Math.max(0, this.intactFrom - this.start)
  }

  setLimit(changeLimit: number): void {
    this.#changeLimit = changeLimit
    this.keepHistory(this.#historyLimit, this.#undoBudget)
  }

  /** Lets the journal grow to `limit` bytes. A portable snapshot holds `undoBudget` bytes of its undo parts. */
  keepHistory(limit: number, undoBudget: number): void {
    this.#historyLimit = limit
    this.#undoBudget = undoBudget
    const eighth = Math.floor((this.#changeLimit || limit) / 8)
    this.#blockBytes = Math.min(CHANGE_CHUNK_BYTES, Math.max(JOURNAL.minBlockBytes, eighth))
  }

  /** Limits the journal to the watchers' share plus `spareBytes`, whatever history it should keep. */
  fitInto(spareBytes: number): void {
    this.#ceiling = Math.max(this.#changeLimit, JOURNAL.minBlockBytes) + Math.max(0, spareBytes)
    while (this.#blocks.length > 1 && this.#end - this.start > this.#ceiling) this.#drop()
  }

  change(
    stream: number,
    kind: number,
    topic: Uint8Array,
    topicStart: number,
    topicEnd: number,
    payload: Uint8Array,
    payloadStart: number,
    payloadEnd: number,
  ): void {
    const topicBytes = topicEnd - topicStart
    const at = this.open(stream, kind, topicBytes, payloadEnd - payloadStart)
    // In an operation, the value usually follows the key directly, so one copy suffices.
    if (topic === payload && topicEnd === payloadStart) return copyRange(topic, topicStart, payloadEnd, this.opened, at)
    copyRange(topic, topicStart, topicEnd, this.opened, at)
    copyRange(payload, payloadStart, payloadEnd, this.opened, at + topicBytes)
  }

  /**
   * Appends a change. The caller must immediately write its topic and payload into `opened`, at the returned offset.
   */
  open(stream: number, kind: number, topicBytes: number, payloadBytes: number): number {
    const changeBytes = CHANGE_HEADER_BYTES + topicBytes + payloadBytes
    if (this.#reserved === 0) this.#append(0, changeBytes)
    else assert(this.#reserved === changeBytes, 'an undo part is followed by its change')
    this.#reserved = 0
    const at = this.#newest!.length - changeBytes
    writeChangeHeader(this.opened, at, this.index, stream, kind, topicBytes, payloadBytes)
    return at + CHANGE_HEADER_BYTES
  }

  /**
   * Begins a record with an undo part (record.ts), and returns the offset of the part's payload in `opened`. The caller
   * writes the payload, and the extension before it. The next change completes the record, and must have the announced
   * sizes.
   */
  openUndo(
    time: Millis,
    kind: number,
    flags: number,
    version: Index,
    extensionBytes: number,
    payloadBytes: number,
    topicBytes: number,
    valueBytes: number,
  ): number {
    assert(this.#reserved === 0, 'an undo part is followed by its change')
    const undoBytes = UNDO.head + extensionBytes + payloadBytes
    const changeBytes = CHANGE_HEADER_BYTES + topicBytes + valueBytes
    const at = this.#append(undoBytes, changeBytes)
    const block = this.#newest!
    block.undoCount = block.undoIndex === this.index ? block.undoCount + 1 : 1
    block.undoIndex = this.index
    block.undoTime = time
    block.undoBytes += undoBytes
    block.portableUndoBytes += CHANGE_HEADER_BYTES + PORTABLE_UNDO_HEAD_BYTES + topicBytes + payloadBytes
    this.#undoBytes += undoBytes
    this.#reserved = changeBytes
    const to = this.opened
    to[at + UNDO.kind] = kind
    to[at + UNDO.flags] = flags
    to[at + UNDO.extensionLength] = extensionBytes
    writeU53(to, at + UNDO.version, version)
    writeU53(to, at + UNDO.time, time)
    return at + UNDO.head + extensionBytes
  }

  /** Completes the undo part that `openUndo` has begun. Its last bytes are this value, which the caller has left out. */
  endUndoWith(value: ValueRef): void {
    const block = this.#newest!
    const at = block.length - this.#reserved - value.length
    assert(this.#reserved > 0 && at > 0, 'a previous value belongs to an open undo part')
    const { loader } = this.values!
    if (this.id === undefined) {
      // If the previous value is damaged, only the key history is lost.
      if (!loader.copy(value, this.opened, at)) this.undoFloor = this.index + 1
      return
    }
    const { gaps, holes } = (block.stored ??= { gaps: [], holes: [] })
    const gap = gapAt(at, value)
    gaps.push(gap)
    if (loader.fromMemory(value, this.opened, at)) return
    if (holes.push(gap) === 1) this.#withHoles.set(this.opened, block)
  }

  /** Declares that the payload of the newest change is this value, so that it is not written again. */
  endChangeWith(value: ValueRef): void {
    const block = this.#newest!
    assert(this.#reserved === 0 && block.lastIndex === this.index, 'a new value belongs to the newest change')
    if (this.id === undefined) return
    ;(block.stored ??= { gaps: [], holes: [] }).gaps.push(gapAt(block.length - value.length, value))
  }

  /** Returns the value that the undo part or the change which ends at b[start] lacks, if it lacks one. */
  holeBefore(b: Uint8Array, start: number): Gap | undefined {
    const block = this.values?.isInUse === true ? this.#withHoles.get(b) : undefined
    if (block?.outline?.bytes === b) return block.outline.gaps.get(start)
    const holes = block?.bytes === b ? block.stored?.holes : undefined
    const hole = holes?.[firstWhere(holes, ({ at, length }) => at + length >= start)]
    return hole !== undefined && hole.at + hole.length === start ? hole : undefined
  }

  loadOutline(block: Block, outline: Outline): void {
    block.outline = outline
    this.#withHoles.set(outline.bytes, block)
    this.describe(block, outline.bytes)
  }

  /**
   * Like `scan` within one block, for a reader that takes previous values from `holeBefore`, and needs no new ones. If the
   * block is not in memory, it sets `wanted` and returns undefined.
   */
  search(block: Block, from: Position, to: Position, visit: Visit): Position | undefined {
    const { at, bytes, outline } = block
    if (bytes !== undefined) return at + scanRecords(bytes, from - at, to - at, visit)
    if (outline !== undefined && this.usesOutlines) return at + outline.scan(from - at, to - at, visit)
    this.wanted = from
    this.wantedOutline = from
    return undefined
  }

  /** Loads a block that lacks these lost values, so that its other records can be read (V7). */
  loadWithHoles(block: Block, bytes: Uint8Array, holes: Gap[]): void {
    block.bytes = bytes
    block.stored = { gaps: [...holes], holes }
    block.lacksValues = true
    this.#withHoles.set(bytes, block)
    for (const { address } of holes) this.values!.lostInHistory.add(address)
  }

  /** Reads the value of `holeBefore` into its place. Returns false if that would take long, or the value is damaged. */
  fillHoleBefore(b: Uint8Array, start: number): boolean {
    const hole = this.holeBefore(b, start)
    if (hole === undefined) return true
    if (!this.values!.loader.copy(hole, b, hole.at)) return false
    const { holes } = this.#withHoles.get(b)!.stored!
    holes.splice(holes.indexOf(hole), 1)
    return true
  }

  /** Drops the oldest blocks that hold only entries below `index`, while the journal exceeds `keptBytes`. */
  dropBelow(index: Index, keptBytes: number): void {
    while (this.#exceeds(keptBytes) && this.#blocks[0]!.lastIndex < index) this.#drop()
  }

  /**
   * Drops the records below `keptFrom`, and ends the open block. The entry `at` must append no record. A complete block
   * that also has later records is dropped only if `dropsMore`; otherwise its older records just become unreadable.
   */
  purge(at: Index, keptFrom: Index, dropsMore: boolean): void {
    this.purged = { at, keptFrom: Math.max(keptFrom, this.purged?.keptFrom ?? 0) }
    this.floor = Math.max(this.floor, keptFrom)
    this.undoFloor = Math.max(this.undoFloor, keptFrom)
    const open = this.#newest
    const isDropped = (block: Block | undefined): boolean =>
      block !== undefined && block !== this.#newest && (dropsMore ? block.firstIndex : block.lastIndex) < keptFrom
    while (isDropped(this.#blocks[0])) this.undelivered.add(this.#shift())
    if (open !== undefined && open.firstIndex < keptFrom && open.lastIndex >= keptFrom) this.#keepFrom(open, keptFrom)
    this.#complete()
    while (isDropped(this.#blocks[0])) this.undelivered.add(this.#shift())
  }

  /** Declares that no watch needs the purged records below `position` any more. */
  releaseUndelivered(position: Position): void {
    if (this.undelivered.release(position)) this.onChange?.()
  }

  /** Replaces the open block, which must be the only one, with its records from `index` on. They keep their positions. */
  #keepFrom(open: Block, index: Index): void {
    const whole = open.bytes!
    let { undoBytes, portableUndoBytes } = open
    let lastIndex = open.firstIndex
    const cut = scanRecords(whole, 0, open.length, (b, start, _end, found, undoAt) => {
      if (found >= index) return false
      lastIndex = found
      undoBytes -= start - undoAt
      if (undoAt < start) portableUndoBytes -= portableBytesOf(b, start, undoAt)
      return true
    })
    const moved = new Map(open.stored?.gaps.flatMap((gap) => (gap.at < cut ? [] : [[gap, gapAt(gap.at - cut, gap)]])))
    const holes = open.stored?.holes.flatMap((hole) => moved.get(hole) ?? []) ?? []
    const bytes = whole.slice(cut, open.length)
    const firstIndex = changeIndex(bytes, changeOf(bytes, 0))
    const stored = moved.size === 0 ? undefined : { gaps: [...moved.values()], holes }
    const sizes = { length: bytes.length, undoBytes, portableUndoBytes }
    this.#newest = { ...open, ...sizes, at: open.at + cut, firstIndex, bytes, stored }
    assert(this.#blocks.length === 1, 'the blocks before a trimmed one have been dropped')
    this.#blocks[0] = this.#newest
    this.#undoBytes = undoBytes
    this.#free = 0
    this.#withHoles.set(bytes, this.#newest)
    this.undelivered.add({ ...open, length: cut, lastIndex })
  }

  /** Drops the complete blocks that begin below `position`, because one of them is lost. */
  dropBefore(position: Position): void {
    while (this.start < position && this.#blocks[0] !== this.#newest) this.#drop()
  }

  /** The blocks, oldest first. */
  get blocks(): readonly Block[] {
    return this.#blocks
  }

  /**
   * Returns the number, in `blocks`, of the first block for which `isReached` holds. It must hold for all later ones.
   */
  findBlock(isReached: (block: Block) => boolean): number {
    return firstWhere(this.#blocks, isReached)
  }

  /** Returns the block that holds a position in [watchStart, end). */
  blockAt(position: Position): Block {
    const newest = this.#newest
    if (newest !== undefined && position >= newest.at) return newest
    return (
      this.undelivered.blockAt(position) ?? this.#blocks[this.findBlock((block) => block.at + block.length > position)]!
    )
  }

  /** Whether a scan can begin at this position without the disk. */
  isLoaded(position: Position): boolean {
    return position >= this.#end || this.blockAt(position).bytes !== undefined
  }

  /** Returns the position of the first block that has a record of entry `index` or a later one, or `end`. */
  blockStartOf(index: Index): Position {
    return this.#blocks[this.findBlock((block) => block.lastIndex >= index)]?.at ?? this.#end
  }

  /** Like `blockStartOf`, but includes the purged records that watches can still receive. */
  watchStartOf(index: Index): Position {
    return this.undelivered.blockOf(index)?.at ?? this.blockStartOf(index)
  }

  /**
   * Returns the position of the first record of entry `index` or a later one. Returns undefined if that takes the block
   * at `watchStartOf(index)`, and the block is not in memory.
   */
  seek(index: Index): Position | undefined {
    const at = this.watchStartOf(index)
    if (at === this.#end || this.blockAt(at).firstIndex >= index) return at
    if (!this.isLoaded(at)) return undefined
    return this.scan(at, this.#end, Infinity, (_b, _start, _end, found) => found < index)
  }

  /**
   * Visits the records in [from, to), and returns the position at which it stopped. It stops early when `visit` returns
   * false, after `maxBytes`, and before a block that is not in memory. `from` must be the position of a retained
   * record.
   */
  scan(from: Position, to: Position, maxBytes: number, visit: Visit): Position {
    const limit = Math.min(to, from + maxBytes)
    let position = from
    while (position < limit) {
      const { at, length, bytes } = this.blockAt(position)
      if (bytes === undefined) break
      position = at + scanRecords(bytes, position - at, Math.min(length, limit - at), visit)
      if (position < at + length) break
    }
    return position
  }

  /** Returns the index of the record at a position below `end`, at which a scan has just stopped. */
  indexAt(position: Position): Index {
    const { at, bytes, firstIndex } = this.blockAt(position)
    return position === at ? firstIndex : changeIndex(bytes!, changeOf(bytes!, position - at))
  }

  /** Gives a complete block the summary and the filter by which readers skip it. */
  describe(block: Block, bytes: Uint8Array): void {
    block.summary ??= summarize(bytes, Math.min(bytes.length, block.length))
    if (block.at >= this.start) this.#filters.add(block, bytes, block === this.#newest)
  }

  /** Offers a buffer that nothing refers to any more. */
  recycle(buffer: Uint8Array): void {
    if (buffer.length === this.#blockBytes && this.#spare.length < JOURNAL.maxSpareBuffers) this.#spare.push(buffer)
  }

  isOpen(block: Block): boolean {
    return block === this.#newest
  }

  /** Completes the newest block if it accepts no more records. Call it only between two entries. */
  completeIfFull(): void {
    if (this.#free === 0) this.#complete()
  }

  /** Completes the block at this position, unless it is complete. Call it only between two entries. */
  completeAt(position: Position): void {
    if (this.#newest?.at === position) this.#complete()
  }

  /** Describes the journal as it is now. Later appends do not affect the result. */
  mark(elapsedMs: Millis): JournalMark {
    const blocks = this.#blocks.map((block) => ({ ...block }))
    const open = this.#newest === undefined ? undefined : blocks.at(-1)!
    if (open !== undefined && this.#free > 0) open.bytes = open.bytes!.slice(0, open.length)
    if (open?.stored !== undefined) open.stored = { gaps: [...open.stored.gaps], holes: [...open.stored.holes] }
    const { id = 0, floor, undoFloor, start } = this
    const budgets = { changeBudget: this.#changeLimit, undoBudget: this.#undoBudget }
    return { id, floor, undoFloor, elapsedMs, ...budgets, start, blocks, open }
  }

  /** Makes an empty journal continue from a mark, whose blocks it takes over. What follows the mark is overwritten. */
  resume({ id, floor, undoFloor, start, blocks, open }: JournalMark): void {
    assert(this.#end === 0, 'only an empty journal resumes')
    this.id = id
    this.floor = floor
    this.undoFloor = undoFloor
    this.#blocks = [...blocks]
    this.#end = blocks.reduce((end, block) => end + block.length, start)
    this.#undoBytes = blocks.reduce((sum, block) => sum + block.undoBytes, 0)
    this.writtenTo = open?.at ?? this.#end
    if (open === undefined) return
    const bytes = new Uint8Array(Math.max(this.#blockBytes, open.length))
    bytes.set(open.bytes!)
    open.bytes = bytes
    this.#newest = open
    this.#free = bytes.length - open.length
  }

  /** Hashes all retained records. Members that have the same settings and have lost nothing agree at the same index. */
  hash({ crc32 }: BytesPort): string {
    const sums = this.#blocks.map(
      ({ bytes, length, crc, stored }) => `${length}:${bytes ? crcWithGaps(crc32, bytes, length, stored?.holes) : crc}`,
    )
    return `${this.floor}:${sums.join(',')}`
  }

  /** Appends a record of these sizes, and returns the offset of its undo part in `opened`. */
  #append(undoBytes: number, changeBytes: number): number {
    const bytes = RECORD_PREFIX_BYTES + undoBytes + changeBytes
    // A large record gets a block of its own, whose memory is never reused. It can then be sent without a copy.
    if (bytes * 2 > this.#blockBytes) this.#beginBlock(new Uint8Array(bytes))
    else if (bytes > this.#free) this.#beginBlock(this.#usualBuffer())
    const block = this.#newest!
    const at = block.length
    block.length = at + bytes
    block.lastIndex = this.index
    this.#free -= bytes
    this.#end += bytes
    writeU32((this.opened = block.bytes!), at, undoBytes)
    return at + RECORD_PREFIX_BYTES
  }

  #usualBuffer(): Uint8Array {
    const spare = this.#spare.pop()
    return spare?.length === this.#blockBytes ? spare : new Uint8Array(this.#blockBytes)
  }

  #beginBlock(bytes: Uint8Array): void {
    this.#complete()
    const { undoIndex = 0, undoTime = 0 } = this.#blocks.at(-1) ?? {}
    const { index } = this
    this.#newest = {
      at: this.#end,
      length: 0,
      crc: 0,
      firstIndex: index,
      lastIndex: index,
      undoBytes: 0,
      portableUndoBytes: 0,
      undoIndex,
      undoTime,
      undoCount: 0,
      bytes,
      stored: undefined,
      summary: undefined,
      filter: undefined,
    }
    this.#free = bytes.length
    this.#blocks.push(this.#newest)
    while (this.#exceeds(this.#historyLimit) || (this.#size > this.#ceiling && this.#blocks.length > 1)) this.#drop()
  }

  #complete(): void {
    const block = this.#newest
    if (block === undefined) return
    // A block that a large record has ended early does not keep its whole buffer.
    if (block.length < this.#free) {
      this.recycle(block.bytes!)
      block.bytes = block.bytes!.slice(0, block.length)
      if (block.stored !== undefined) this.#withHoles.set(block.bytes, block)
    }
    this.describe(block, block.bytes!)
    this.#newest = undefined
    this.#free = 0
    if (this.id === undefined) return
    this.unwritten.push(block)
    this.onChange?.()
  }

  /** The size that the journal will have when its newest block is full. */
  get #size(): number {
    return this.#end + this.#free - this.start
  }

  /** Whether the journal is larger than `limit`, and holds more changes than watchers are promised. */
  #exceeds(limit: number): boolean {
    return this.#blocks.length > 1 && this.#size > limit && this.#size - this.#undoBytes > this.#changeLimit
  }

  #drop(): void {
    this.undelivered.giveUp(this.#shift())
  }

  /** Removes the oldest block, and raises the floors above it. */
  #shift(): Block {
    const block = this.#blocks.shift()!
    if (this.unwritten[0] === block) this.unwritten.shift()
    this.#filters.delete(block)
    this.#undoBytes -= block.undoBytes
    assert(block !== this.#newest && this.#undoBytes >= 0, 'only a complete block is dropped, and only once')
    // The block's last entry may have more records in the next block. That entry is incomplete now.
    this.floor = Math.max(this.floor, block.lastIndex + 1)
    this.undoFloor = Math.max(this.undoFloor, block.undoIndex + 1)
    this.onChange?.()
    return block
  }
}

/** The size that the undo part at b[undoAt] has in the portable format. Its change begins at `start`. */
function portableBytesOf(b: Uint8Array, start: number, undoAt: number): number {
  const payloadBytes = start - (undoAt + UNDO.head + b[undoAt + UNDO.extensionLength]!)
  return PORTABLE_UNDO_HEAD_BYTES + changeTopicEnd(b, start) - start + payloadBytes
}
