// Completes the journal's files in the background (PROTOCOL 7 H2), after a replica has joined with only the newest
// history, and after it has found damage. It works from the newest doubtful block to the oldest, so the files themselves
// show a restarted replica where to continue. A repair drops nothing: a block that it cannot get stays as it is.
import { assert, CHANGE_LOG_BYTES, type Millis } from '@coppice/protocol'
import { clearLoss, type Block } from '../../journal/mark.ts'
import type { Position } from '../../journal/record.ts'
import { BulkPace } from '../../services/bulk-pace.ts'
import { BulkProgress } from '../../services/bulk-progress.ts'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { HISTORY } from '../../tuning.ts'
import { runSteps } from '../scrub/routine.ts'
import type { BlockFetcher } from './block-fetcher.ts'
import { PackedCopy, type CopyNeeds } from './packed-copy.ts'

type Needs = CopyNeeds & Pick<Services, 'commits' | 'due' | 'options' | 'role' | 'scheduler' | 'step'>

/** Consecutive blocks that are verified, and stored together if any of them had to be fetched. */
interface Span {
  /** The journal's `intactFrom` when the span began. */
  readonly top: Position
  /** The position of the oldest block so far. */
  at: Position
  /** The bytes of the blocks, newest first. */
  readonly blocks: Uint8Array[]
  fetchedBytes: number
}

export class Backfill implements Task {
  readonly #s: Needs
  readonly #fetcher: BlockFetcher
  #packed: PackedCopy
  /** When the next span may begin. Infinity while one is in progress. */
  #nextAt: Millis
  /** R11: the receiver yields too, because the source may be a former member, which sees no commits. */
  #pace: BulkPace | undefined
  #progress: BulkProgress | undefined
  #fetchedBytes = 0
  /** Whether damage was found. */
  #isRepair = false
  /** The blocks below this position have not been copied yet. If no server has one, the history begins after it. */
  #uncopiedTo: Position
  /** The last reported failure to store a span. */
  #writeError: string | undefined

  constructor(s: Needs, fetcher: BlockFetcher) {
    this.#s = s
    this.#fetcher = fetcher
    this.#packed = new PackedCopy(s, fetcher)
    this.#nextAt = s.step.now + HISTORY.startMs
    this.#uncopiedTo = s.recovered.changes.intactFrom
    s.recovered.journalIo.copies = {
      fetch: (block, then) => fetcher.fetch(block, true, then),
      betweenEntries: (run) => s.due.between(run),
      repair: (reason) => {
        if (reason !== undefined && !this.#isRepair) s.step.event('historyDamaged', { reason })
        this.#isRepair ||= reason !== undefined
        s.scheduler.activate(this)
      },
    }
  }

  get isActive(): boolean {
    // The journal may drop the rest between two spans. An empty span then ends the copy.
    return (this.#s.recovered.changes.missingBytes > 0 || this.#progress !== undefined) && !this.#s.role.reloading
  }

  get wakeAt(): Millis {
    return this.#nextAt
  }

  /** Describes the progress of a long copy or repair. */
  get progress(): string | undefined {
    const { recovered, step } = this.#s
    const progress = this.isActive ? this.#progress?.describe(step.now, recovered.changes.missingBytes) : undefined
    return progress && `${this.#isRepair ? 'repairing' : 'copying'} the history: ${progress}`
  }

  tick(): void {
    if (this.#s.step.now < this.#nextAt) return
    this.#nextAt = Infinity
    this.#progress ??= new BulkProgress(this.#s.step.now)
    const journal = this.#s.recovered.changes
    const top = journal.intactFrom
    const span: Span = { top, at: top, blocks: [], fetchedBytes: 0 }
    if (this.#isRepair || top > this.#uncopiedTo || !this.#packed.isPossible) return this.#extend(span)
    const first = journal.findBlock(({ at, length }) => at + length >= top - this.#spanBytes)
    const blocks = journal.blocks.slice(
      first,
      journal.findBlock(({ at }) => at >= top),
    )
    runSteps(this.#packed.copy(blocks.reverse()), (copied) =>
      copied === undefined ? this.#extend(span) : this.#onStored({ ...span, ...copied }, copied.error),
    )
  }

  get #spanBytes(): number {
    return (this.#s.options.changeLogBytes ?? CHANGE_LOG_BYTES) * HISTORY.spanPart
  }

  /** Adds the next older block to a span: the local copy if it is intact, and otherwise another server's. */
  #extend(span: Span): void {
    const { changes: journal, journalIo } = this.#s.recovered
    if (span.at <= journal.start || span.top - span.at > this.#spanBytes) return this.#store(span)
    const block = journal.blockAt(span.at - 1)
    const { length, crc } = block
    journalIo.reader.read(journal.id!, [block], ({ bytes }) => {
      if (bytes !== undefined && this.#s.bytes.crc32(bytes, 0, length) === crc) return this.#add(span, block, bytes)
      this.#fetcher.fetch(block, false, (copy) => {
        if (copy === undefined && block.lacksValues !== true && block.at >= this.#uncopiedTo)
          Object.assign(block, { isLost: true, lacksValues: true })
        if (copy === undefined && block.lacksValues === true) return this.#skip(span, block)
        span.fetchedBytes += copy?.length ?? 0
        if (copy !== undefined && this.#isRepair) this.#s.counts.repairs.history++
        this.#add(span, block, copy)
      })
    })
  }

  /** Keeps a block as it is (H1, V7). It gets a span of its own, which stores nothing. */
  #skip(span: Span, block: Block): void {
    if (span.blocks.length === 0) span.at = block.at
    this.#store(span)
  }

  #add(span: Span, block: Block, bytes: Uint8Array | undefined): void {
    const { at, length } = block
    const journal = this.#s.recovered.changes
    if (bytes !== undefined) {
      clearLoss(block)
      journal.describe(block, bytes)
      assert(at < span.at && bytes.length === length, 'a span grows by whole older blocks')
      span.blocks.push(bytes)
      span.at = at
    } else if (at + length > journal.start) {
      journal.dropBefore(at + length)
      this.#s.step.event('historyNotCopied', { floor: journal.floor })
    }
    this.#extend(span)
  }

  #store(span: Span): void {
    const { changes: journal, journalIo } = this.#s.recovered
    if (span.fetchedBytes === 0 || span.top <= journal.start) return this.#finish(span)
    journalIo.request({ op: 'fill', id: journal.id!, at: span.at, blocks: span.blocks.toReversed() }, ({ error }) =>
      this.#onStored(span, error),
    )
  }

  #onStored(span: Span, error: string | undefined): void {
    if (error === undefined) {
      this.#fetchedBytes += span.fetchedBytes
      return this.#finish(span)
    }
    // The span begins again later, when the disk may have space.
    if (error !== this.#writeError)
      this.#s.step.event('historyDamaged', { reason: `the journal cannot be written: ${error}` })
    this.#writeError = error
    this.#nextAt = this.#s.step.now + HISTORY.patienceMs
  }

  #finish({ top, at, fetchedBytes }: Span): void {
    const { commits, recovered, step } = this.#s
    const journal = recovered.changes
    assert(at <= top && this.#nextAt === Infinity, 'one span at a time is copied, towards the oldest block')
    // Newer damage may have been found meanwhile.
    if (journal.intactFrom === top) journal.intactFrom = at
    this.#uncopiedTo = Math.min(this.#uncopiedTo, at)
    this.#progress!.add(step.now, top - at)
    this.#pace ??= new BulkPace(step.now, commits.totals)
    this.#pace.spend(step.now, Math.max(fetchedBytes, (top - at) * HISTORY.verifiedPart))
    this.#nextAt = Math.max(step.now, this.#pace.dueAt)
    if (journal.missingBytes > 0) return
    this.#pace = this.#progress = undefined
    if (this.#fetchedBytes > 0) step.event('historyCopied', { bytes: this.#fetchedBytes, floor: journal.floor })
    this.#packed = new PackedCopy(this.#s, this.#fetcher)
    this.#fetchedBytes = 0
    this.#isRepair = false
  }
}
