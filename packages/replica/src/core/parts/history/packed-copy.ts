// Copies a span of missing history without expanding its large values (PROTOCOL 7 H2). It fetches the blocks in their packed
// form, and then only the values that this replica lacks. Each of those is appended to the value files once.
import type { Block } from '../../journal/mark.ts'
import type { Position } from '../../journal/record.ts'
import type { JournalDone } from '../../journal/requests.ts'
import { namesOf } from '../../journal/values/block-values.ts'
import { joinCrcs } from '../../journal/values/checksum.ts'
import {
  bytesIn,
  gapAt,
  isPacked,
  pack,
  packedBytesOf,
  unpackBlock,
  type ValueRef,
} from '../../journal/values/packing.ts'
import type { NamedGap } from '../../journal/values/ports.ts'
import type { Services } from '../../services/services.ts'
import { HISTORY } from '../../tuning.ts'
import { waitFor, type Steps } from '../scrub/routine.ts'
import type { BlockFetcher } from './block-fetcher.ts'
import { HeldValues, type HeldNeeds } from './held-values.ts'

export type CopyNeeds = HeldNeeds & Pick<Services, 'retention' | 'state'>

/** A block that has arrived. */
interface Copy {
  readonly block: Block
  /** Verified, apart from the gaps. */
  readonly bytes: Uint8Array
  readonly gaps: readonly NamedGap[]
  /** The gaps whose values are in `bytes`. */
  readonly filled: Set<NamedGap>
}

/** The source of each gap of a span: a stored value, or the first gap that has the same value. */
type Sources = Map<NamedGap, ValueRef | NamedGap>

interface Result {
  /** The position of the oldest block that was copied. */
  readonly at: Position
  readonly fetchedBytes: number
  /** Set if the disk has not taken the blocks. */
  readonly error: string | undefined
}

/** One more fetch stays free for a reader. */
const AT_ONCE = HISTORY.maxFetches - 1

export class PackedCopy {
  /** The value files are kept up to this address, whatever the snapshot says. It is 0 until a block has named a value. */
  #keptEnd = 0
  readonly #s: CopyNeeds
  readonly #fetcher: BlockFetcher
  #held: HeldValues
  #fetchedBytes = 0

  constructor(s: CopyNeeds, fetcher: BlockFetcher) {
    this.#s = s
    this.#fetcher = fetcher
    this.#held = new HeldValues(s)
  }

  /** Only a store whose snapshot names values has the format for them. On a full disk, they would delay those of writes. */
  get isPossible(): boolean {
    const { recovered, retention, space, state } = this.#s
    const hasValueFiles = (recovered.changes.values?.atSnapshot.storedBytes ?? 0) > 0
    return hasValueFiles && space.shortage === undefined && !state.stateless && !retention.receivesSnapshot
  }

  /**
   * Copies these consecutive blocks, which are given newest first. It stops before one that the disk has already, or that
   * needs the rules for damage and loss (H1, V7). Returns undefined if it has stored none.
   */
  *copy(blocks: readonly Block[]): Steps<Result | undefined> {
    const journal = this.#s.recovered.changes
    this.#fetchedBytes = 0
    const fetched = new Map<Block, Copy>()
    const count = yield* whileSuccessful(blocks, (block, then) =>
      this.#fetchBlock(block, (copy) => {
        if (copy !== undefined) fetched.set(block, copy)
        then(copy !== undefined)
      }),
    )
    if (count === 0) return undefined
    let copies = blocks.slice(0, count).map((block) => fetched.get(block)!)
    if (this.#held.isOutdated) this.#held = new HeldValues(this.#s)
    yield* this.#held.readBlocksAfter(blocks[0]!)
    // An entry may replace a value while others are fetched, so the sources count only in the step that stores the blocks.
    for (;;) {
      copies = copies.filter(({ block }) => block.at >= journal.start)
      if (copies.length === 0 || !this.isPossible) return undefined
      const { sources, missing } = this.#findSources(copies)
      if (missing.every((gaps) => gaps.length === 0)) return yield* this.#store(copies, sources)
      const whole = yield* whileSuccessful(copies, (copy, then, i) => this.#fetchValues(copy, missing[i]!, then))
      copies = copies.slice(0, whole)
    }
  }

  #fetchBlock(block: Block, then: (copy: Copy | undefined) => void): void {
    const { changes: journal, journalIo } = this.#s.recovered
    const { at, firstIndex, length, crc } = block
    journalIo.request({ op: 'read', id: journal.id!, at, length: 1 }, (local) => {
      if (local.bytes !== undefined || block.lacksValues === true) return then(undefined)
      this.#fetcher.fetch({ at, firstIndex, length, crc, packed: true }, false, (bytes) => {
        if (bytes === undefined) return then(undefined)
        this.#fetchedBytes += isPacked(bytes) ? packedBytesOf(bytes) : length
        const unnamed = unpackBlock(bytes)
        const gaps = namesOf(bytes, unnamed)
        const isUsable = gaps.length === unnamed.length && gaps.every((gap) => gap.length >= journal.values!.minBytes)
        then(isUsable ? { block, bytes, gaps, filled: new Set() } : undefined)
      })
    })
  }

  /** `missing` has the gaps of each copy whose values must be fetched. */
  #findSources(copies: readonly Copy[]): { sources: Sources; missing: NamedGap[][] } {
    const sources: Sources = new Map()
    const firstByName = new Map<string, NamedGap>()
    const missing = copies.map(({ bytes, gaps, filled }) => {
      const lacking: NamedGap[] = []
      for (const gap of gaps) {
        const held = this.#held.find(gap)
        if (held !== undefined && !(held instanceof Uint8Array)) {
          sources.set(gap, held)
          continue
        }
        const name = `${gap.version} ${gap.length} ${gap.crc} ${this.#s.bytes.latin1(gap.key, 0, gap.key.length)}`
        if (!firstByName.has(name)) firstByName.set(name, gap)
        sources.set(gap, firstByName.get(name)!)
        if (sources.get(gap) !== gap || filled.has(gap)) continue
        if (held === undefined) lacking.push(gap)
        else {
          bytes.set(held, gap.at)
          filled.add(gap)
        }
      }
      return lacking
    })
    return { sources, missing }
  }

  #fetchValues({ block, bytes, filled }: Copy, gaps: readonly NamedGap[], then: (isWhole: boolean) => void): void {
    if (gaps.length === 0) return then(true)
    const { at, firstIndex } = block
    const crc = gaps.reduce((sum, gap) => joinCrcs(sum, gap.crc, gap.length), 0)
    const parts = gaps.map((gap): [number, number] => [gap.at, gap.length])
    const within = { length: block.length, crc: block.crc, parts }
    this.#fetcher.fetch({ at, firstIndex, length: bytesIn(gaps), crc, within }, false, (values) => {
      if (values === undefined) return then(false)
      this.#fetchedBytes += values.length
      let from = 0
      for (const gap of gaps) {
        bytes.set(values.subarray(from, from + gap.length), gap.at)
        filled.add(gap)
        from += gap.length
      }
      then(true)
    })
  }

  *#store(copies: readonly Copy[], sources: Sources): Steps<Result> {
    const { changes: journal, journalIo } = this.#s.recovered
    const values = journal.values!
    const added = new Map<ValueRef, ValueRef>()
    const stored = copies.map(({ block, bytes, gaps }) => {
      journal.describe(block, bytes)
      const named = gaps.map((gap): NamedGap => {
        const source = sources.get(gap)!
        if (source === gap) added.set(gap, values.addReplaced(bytes, gap.at, gap.at + gap.length))
        return { ...gap, ...gapAt(gap.at, added.get(source) ?? source) }
      })
      return { block, named, bytes: named.length === 0 ? bytes : pack(bytes, named) }
    })
    // V4: a snapshot that begins now lets these values be reclaimed, unless it finds the blocks that name them.
    const release = journalIo.holdSnapshots()
    const end = stored.reduce((most, { named }) => Math.max(most, ...named.map((gap) => gap.address + gap.length)), 0)
    let error = end > this.#keptEnd ? yield* this.#keepValues() : undefined
    const { at } = copies.at(-1)!.block
    if (error === undefined) {
      const ascending = stored.toReversed()
      const blocks = ascending.map(({ bytes }) => bytes)
      const lengths = ascending.map(({ block }) => block.length)
      const done = yield* waitFor<JournalDone>((then) =>
        journalIo.request({ op: 'fill', id: journal.id!, at, blocks, lengths }, then),
      )
      error = done.error
    }
    release()
    if (error === undefined) for (const { block, named } of stored) this.#held.note(named, block.firstIndex)
    return { at, fetchedBytes: this.#fetchedBytes, error }
  }

  /** V2: makes all values so far durable, and keeps a restart from discarding those that are newer than the snapshot. */
  *#keepValues(): Steps<string | undefined> {
    const { send, writer } = this.#s.recovered.changes.values!
    const { end } = writer
    yield* waitFor((then) => writer.sync(then))
    const error = yield* waitFor<string | undefined>((then) => send({ op: 'keepValues', end }, then))
    if (error === undefined) this.#keptEnd = end
    return error
  }
}

/** Starts the items in order, a few at once, until one fails. Returns the number of those before the first failure. */
function whileSuccessful<T>(
  items: readonly T[],
  start: (item: T, then: (isDone: boolean) => void, position: number) => void,
): Steps<number> {
  return waitFor<number>((then) => {
    let count = items.length
    let next = 0
    let lanes = AT_ONCE
    const advance = (): void => {
      const position = next++
      if (position >= count) {
        lanes--
        return lanes === 0 ? then(count) : undefined
      }
      const onEnd = (isDone: boolean): void => {
        if (!isDone) count = Math.min(count, position)
        advance()
      }
      start(items[position]!, onEnd, position)
    }
    for (let lane = 0; lane < AT_ONCE; lane++) advance()
  })
}
