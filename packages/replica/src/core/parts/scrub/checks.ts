// Reads one piece of a replica's store, and starts the repair of any damage in it (PROTOCOL 7 V6). It waits for no peer.
// A pass reads the log, the snapshot, the state's values and the history, in this order. Each check takes the cursor of its
// piece, and returns that of the next.
import { readU53, type Index } from '@coppice/protocol'
import type { LocalBlocks } from '../../journal/block-reader.ts'
import { clearLoss, type Block } from '../../journal/mark.ts'
import type { Position } from '../../journal/record.ts'
import type { JournalDone } from '../../journal/requests.ts'
import type { ScrubCursor, ScrubRequest } from '../../journal/scrub-ports.ts'
import { crcWithGaps } from '../../journal/values/checksum.ts'
import { bytesIn, gapAt, gapsOf, type Gap, type ValueRef } from '../../journal/values/packing.ts'
import type { NamedValue, Scan } from '../../journal/values/ports.ts'
import type { ValueStore } from '../../journal/values/value-store.ts'
import type { Services } from '../../services/services.ts'
import { SCRUB } from '../../tuning.ts'
import type { Snapshots } from '../snapshots/snapshots.ts'
import { betweenEntries, waitFor, type Steps } from './routine.ts'

export type CheckNeeds = Pick<
  Services,
  'bytes' | 'counts' | 'due' | 'log' | 'recovered' | 'role' | 'rules' | 'state' | 'step'
>

export const FIRST_PIECE: ScrubCursor = { part: 'log', from: 0 }

/** Reads values from the local files, and returns the damaged ones. */
export function* damagedAmong<V extends ValueRef>(values: ValueStore, all: readonly V[], scan?: Scan): Steps<V[]> {
  const gaps: Gap[] = []
  let end = 0
  for (const value of all) {
    gaps.push(gapAt(end, value))
    end += value.length
  }
  const damaged = new Set(yield* waitFor<readonly Gap[]>((then) => values.fill(new Uint8Array(end), gaps, then, scan)))
  return all.filter((_, i) => damaged.has(gaps[i]!))
}

/** The checks of one pass. They leave out what is written meanwhile, so that the pass ends under any load. */
export class Checks {
  /** About the number of bytes that have been read. */
  bytes = 0
  /** The number of damaged values, blocks and files that have been found. */
  damaged = 0
  /** Whether the pass reads at full speed. */
  isUrgent: boolean
  readonly #s: CheckNeeds
  readonly #snapshots: Snapshots
  readonly #logEnd: Index
  readonly #valuesEnd: number
  /** Whether this pass has asked for the repair of a block. That repair also tries all older blocks. */
  #hasRepairedHistory = false

  constructor(s: CheckNeeds, snapshots: Snapshots, isUrgent: boolean) {
    this.#s = s
    this.#snapshots = snapshots
    this.isUrgent = isUrgent
    this.#logEnd = s.log.nextIndex
    this.#valuesEnd = s.recovered.changes.values?.writer.end ?? 0
  }

  /** Returns the next piece, or undefined after the last. */
  check(cursor: ScrubCursor): Steps<ScrubCursor | undefined> {
    switch (cursor.part) {
      case 'log':
        return this.#checkLog(cursor.from)
      case 'snapshot':
        return this.#checkSnapshot(cursor.chunk)
      case 'values':
        return this.#checkState(cursor.after)
      case 'history':
        return this.#checkHistory(cursor.below)
    }
  }

  *#checkLog(from: Index): Steps<ScrubCursor> {
    if (from === 0 && (yield* this.#ask({ op: 'checkMetadata' })).error !== undefined) this.#s.counts.repairs.store++
    const { bytes, error } = yield* this.#ask({ op: 'checkLog', from })
    if (error !== undefined) this.#snapshots.demand('damagedLog')
    // The answer is the index at which the next piece begins.
    const next = bytes === undefined ? Infinity : readU53(bytes, 0)
    if (next >= this.#logEnd) return { part: 'snapshot', chunk: 0 }
    this.bytes += SCRUB.pieceBytes
    return { part: 'log', from: next }
  }

  *#checkSnapshot(chunk: number): Steps<ScrubCursor> {
    const { bytes, error } = yield* this.#ask({ op: 'checkSnapshot', chunk })
    if (error !== undefined) this.#snapshots.demand('damagedSnapshot')
    if (bytes === undefined) return { part: 'values' }
    this.bytes += bytes.length
    // The snapshot's values are usually checked later, as those of the state or of the history. They must be checked here
    // only if some have left the state since the snapshot, and the history does not reach back that far.
    const { undoFloor, values } = this.#s.recovered.changes
    const hasReleased = values?.releasedBytes !== values?.atSnapshot.releasedBytes
    if (hasReleased && undoFloor > this.#s.log.snapshotIndex) yield* this.#checkValues(gapsOf(bytes))
    return { part: 'snapshot', chunk: chunk + 1 }
  }

  /** Checks the values of the keys that follow `after`, which is a key as Latin-1 text. */
  *#checkState(after: string | undefined): Steps<ScrubCursor> {
    const { bytes, recovered, rules } = this.#s
    const journal = recovered.changes
    if ((journal.values?.storedBytes ?? 0) > 0) {
      const key = after === undefined ? undefined : new Uint8Array(after.length)
      if (key !== undefined) bytes.writeLatin1(key, after!, 0)
      const found: NamedValue[] = []
      yield* betweenEntries(this.#s)
      const last = rules.journalUser!.values!.list(key, 0, this.#valuesEnd, found)
      yield* this.#checkValues(found)
      if (last !== undefined) return { part: 'values', after: bytes.latin1(last, 0, last.length) }
    }
    // The newest blocks are still in memory, so only the stored values that they refer to can be damaged.
    const below = journal.writtenTo
    for (const { stored } of journal.blocks.filter(({ at }) => at >= below))
      yield* this.#checkValues([...(stored?.gaps ?? [])])
    return { part: 'history', below }
  }

  /** Goes from the newest block to the oldest. The backfill verifies those below `intactFrom` (H2). */
  *#checkHistory(below: Position): Steps<ScrubCursor | undefined> {
    const { changes: journal, journalIo } = this.#s.recovered
    journalIo.copyFailedWrites()
    const end = Math.min(below, journal.writtenTo)
    const first = journal.findBlock(
      ({ at, length }) => at >= journal.intactFrom && at + length > end - SCRUB.pieceBytes,
    )
    const afterLast = journal.findBlock(({ at }) => at >= end)
    const blocks = journal.blocks.slice(first, afterLast)
    if (blocks.length === 0) return undefined
    const { parts, error } = yield* waitFor<LocalBlocks>((then) =>
      journalIo.reader.readLocal(journal.id!, blocks, then),
    )
    // A block that was dropped meanwhile may have failed the read.
    if (blocks[0]!.at < journal.start) return { part: 'history', below }
    for (const [i, block] of blocks.entries()) this.#checkBlock(block, parts[i], error)
    return { part: 'history', below: blocks[0]!.at }
  }

  /** `part` is what was read of the block, or undefined if the read failed with `error`. */
  #checkBlock(block: Block, part: LocalBlocks['parts'][number] | undefined, error: LocalBlocks['error']): void {
    this.bytes += block.length
    if (part === undefined || crcWithGaps(this.#s.bytes.crc32, part.bytes, block.length, part.gaps) !== block.crc)
      return this.#onBlockDamaged(block, error)
    // The block itself is intact, but the large values that it refers to may not be.
    clearLoss(block)
    if (this.#newlyDamaged(part.damaged).length > 0) this.damaged++
    if (part.damaged.length > 0) this.#s.recovered.journalIo.onValuesDamaged?.(block, part.damaged)
  }

  #onBlockDamaged(block: Block, error: LocalBlocks['error']): void {
    this.damaged++
    if (block.isLost === true && this.#hasRepairedHistory) return
    // Forget that earlier repairs have failed, so that this one asks the peers again.
    clearLoss(block)
    if (block.stored === undefined) block.lacksValues = false
    this.#hasRepairedHistory = true
    this.#s.recovered.journalIo.suspect(block, error)
  }

  *#checkValues(all: readonly ValueRef[]): Steps {
    if (all.length === 0) return
    const values = this.#s.recovered.changes.values!
    // A slow pass would not find what it has read ahead in the page cache any more.
    const damaged = yield* damagedAmong(values, all, this.isUrgent ? 'all' : undefined)
    this.bytes += bytesIn(all)
    this.damaged += this.#newlyDamaged(damaged).length
    // No reader waits for these, and without their keys they are not urgent.
    for (const { address, length, crc } of damaged) values.suspect({ address, length, crc })
  }

  /** Leaves out the lost values whose keys were since overwritten or deleted, because they were already reported. */
  #newlyDamaged(damaged: readonly ValueRef[]): ValueRef[] {
    return damaged.filter(({ address }) => !this.#s.recovered.changes.values!.cured.has(address))
  }

  *#ask(request: ScrubRequest): Steps<JournalDone> {
    const done = yield* waitFor<JournalDone>((then) => this.#s.recovered.journalIo.request(request, then))
    if (done.error === undefined) return done
    this.damaged++
    this.#s.step.event('storeDamaged', { reason: done.error })
    return done
  }
}
