// Repairs the blocks of the journal whose own bytes are intact, but which name damaged values (PROTOCOL 7 H1, V3). The
// values are fetched one by one, because each member's copy of the block may lack other ones. The block is then stored
// whole. If no server has a value, the block stays as it is (V7).
import type { LocalBlock, LocalBlocks } from '../../journal/block-reader.ts'
import type { Block } from '../../journal/mark.ts'
import type { JournalDone } from '../../journal/requests.ts'
import { namesOf } from '../../journal/values/block-values.ts'
import { crcWithGaps } from '../../journal/values/checksum.ts'
import type { Gap } from '../../journal/values/packing.ts'
import { BulkPace } from '../../services/bulk-pace.ts'
import type { Services } from '../../services/services.ts'
import { SCRUB } from '../../tuning.ts'
import type { BlockFetcher, WaitsFor } from '../history/block-fetcher.ts'
import { betweenEntries, Routine, waitFor, type Steps } from './routine.ts'

type Needs = Pick<Services, 'bytes' | 'commits' | 'counts' | 'due' | 'recovered' | 'role' | 'state' | 'step'>

export class BlockRepair {
  readonly routine: Routine
  readonly #s: Needs
  readonly #fetcher: BlockFetcher
  /** The blocks that need a repair. The first one is being repaired. */
  readonly #queue = new Set<Block>()

  constructor(s: Needs, fetcher: BlockFetcher, onSleep: () => void) {
    this.#s = s
    this.#fetcher = fetcher
    this.routine = new Routine(this.#run(), onSleep)
    const { changes: journal, journalIo } = s.recovered
    journalIo.onValuesDamaged = (block, damaged) => this.#add(block, damaged)
    journalIo.reader.complete = (part, then) => {
      if (part.at < journal.start) return then(false)
      const block = journal.blockAt(part.at)
      this.#add(block, part.damaged)
      this.#complete(block, part, 'responsive', then)
    }
  }

  get isBusy(): boolean {
    return this.#queue.size > 0
  }

  #add(block: Block, damaged: readonly Gap[]): void {
    // The state or the snapshot may name the same values.
    for (const value of damaged) this.#s.recovered.changes.values!.suspect(value)
    if (this.#queue.size === 0) this.routine.wakeBy(this.#s.step.now)
    this.#queue.add(block)
  }

  *#run(): Steps {
    const { commits, recovered, step } = this.#s
    for (;;) {
      const pace = new BulkPace(step.now, commits.totals)
      let bytes = 0
      for (const block of this.#queue) {
        if (yield* this.#repair(block)) {
          bytes += block.length
          pace.spend(step.now, block.length)
        }
        yield* this.routine.sleepUntil(Math.max(step.now + 1, pace.dueAt))
        this.#queue.delete(block)
      }
      if (bytes > 0) step.event('historyCopied', { bytes, floor: recovered.changes.floor })
      yield* this.routine.sleepUntil(Infinity)
    }
  }

  /** Returns whether it has stored the block. */
  *#repair(block: Block): Steps<boolean> {
    const { changes: journal, journalIo } = this.#s.recovered
    const bytes = yield* this.#fetch(block)
    if (bytes === undefined) return false
    yield* betweenEntries(this.#s)
    if (block.at < journal.start) return false
    // V4: the stored block will no longer keep the values that the copy in memory lacks.
    if (block.stored !== undefined) block.bytes!.set(bytes)
    block.stored = undefined
    block.lacksValues = false
    const fill = { op: 'fill', id: journal.id!, at: block.at, blocks: [bytes] } as const
    const { error } = yield* waitFor<JournalDone>((then) => journalIo.request(fill, then))
    if (error === undefined) this.#s.counts.repairs.history++
    else journalIo.suspect(block, `the journal cannot be written: ${error}`)
    return error === undefined
  }

  /** Returns the whole block, unless it needs no repair or cannot get one. */
  *#fetch(block: Block): Steps<Uint8Array | undefined> {
    const { changes: journal, journalIo } = this.#s.recovered
    const { parts } = yield* waitFor<LocalBlocks>((then) => journalIo.reader.readLocal(journal.id!, [block], then))
    const [part] = parts
    this.#s.counts.scrubbedBytes += block.length
    if (part === undefined || part.damaged.length === 0 || block.at < journal.start) return undefined
    if (part.damaged.length > SCRUB.maxValuesOfBlock) {
      const copy = yield* waitFor<Uint8Array | undefined>((then) => this.#fetcher.fetch(block, true, then))
      if (copy !== undefined) return copy
    }
    return (yield* waitFor<boolean>((then) => this.#complete(block, part, 'allMembers', then))) ? part.bytes : undefined
  }

  #complete(block: Block, part: LocalBlock, waitsFor: WaitsFor, then: (isWhole: boolean) => void): void {
    const { bytes, damaged } = part
    if (crcWithGaps(this.#s.bytes.crc32, bytes, bytes.length, damaged) !== block.crc) return then(false)
    const named = namesOf(bytes, damaged)
    if (named.length < damaged.length) return then(false)
    this.#fetcher.fill(bytes, named, waitsFor, (missing) => {
      if (missing.length > 0) block.lacksValues = true
      then(missing.length === 0)
    })
  }
}
