// Finds the content of a long string or byte array among those that a command has read, or that its patch already holds.
import type { Place, Sequence } from '../state/reads.ts'
import { Backlog } from './backlog.ts'
import { BLOCK, BlockIndex } from './block-index.ts'
import type { Locator } from './positions.ts'
import { runsOf, sharedAfter, type Run } from './runs.ts'
import { sketchOf } from './sketch.ts'

/** Writing this many units pays for the sketch of one value that was read. */
const UNITS_PER_SKETCH = 4
/** Each unit that is searched for pays for indexing this many units. */
const INDEXED_PER_UNIT = 32
/** A patch is not worth an index of blocks until it has this many units that simpler comparisons have not matched. */
const MIN_SEARCHED_UNITS = 512
/** A shorter value is not compared with its base, unless it may have been made from another long value. */
const MIN_UNRELATED_LENGTH = 256
/** Bounds the memory for the values of the patch itself. */
const MAX_KEPT = 1_000_000

/** A value of the previous state, an earlier value of the patch with its number, or else the base of the value. */
export type Source = Place<Sequence> | { readonly base: Sequence; readonly number?: number }

export class SequenceSources {
  readonly #locator: Locator
  readonly #hasReads: boolean
  readonly #unsketched: Backlog<Place<Sequence>>
  readonly #unindexed: Backlog<Place<Sequence>>
  readonly #bySketch = new Map<number, Source>()
  #blocks: BlockIndex<Source> | undefined
  #unmatchedUnits = 0
  /** The value that was kept last, until a later one needs its sketch. */
  #unsketchedKept: Source | undefined
  #lastKept: Source | undefined
  #keptCount = 0

  constructor(reads: readonly Place<Sequence>[], locator: Locator) {
    this.#locator = locator
    this.#hasReads = reads.length > 0
    this.#unsketched = new Backlog(reads)
    this.#unindexed = new Backlog(reads, ({ base }) => base.length)
  }

  /** Returns a source that probably equals the value. */
  similarTo(value: Sequence): Source | undefined {
    for (const place of this.#unsketched.take(value.length / UNITS_PER_SKETCH)) {
      const sketch = sketchOf(place.base)
      // A key is preferred, because the path to an equal value often contains that key.
      if ((place.isKey === true || !this.#bySketch.has(sketch)) && this.#exists(place))
        this.#bySketch.set(sketch, place)
    }
    if (this.#unsketchedKept !== undefined)
      this.#bySketch.set(sketchOf(this.#unsketchedKept.base), this.#unsketchedKept)
    this.#unsketchedKept = undefined
    const source = this.#bySketch.size === 0 ? undefined : this.#bySketch.get(sketchOf(value))
    return typeof source?.base === typeof value ? source : undefined
  }

  /** Returns the parts of `value` that need not be written. `own` is its base. */
  runsOf(value: Sequence, own: Source | undefined): Run<Source>[] {
    const { length } = value
    if (length < MIN_UNRELATED_LENGTH && !this.#hasReads && this.#keptCount === 0) return []
    const similar = this.similarTo(value)
    const isOther = similar !== undefined && similar.base !== own?.base
    if (isOther && (similar.base === value || sharedAfter(value, 0, similar.base, 0, length) === length))
      return [{ source: similar, at: 0, start: 0, length }]
    const kept = this.#keptWithMiddleOf(value)
    const likely = own ?? similar ?? kept
    return runsOf(value, likely, (units) => {
      if ((this.#unmatchedUnits += units) < MIN_SEARCHED_UNITS) return []
      this.#blocks ??= new BlockIndex()
      const credit = units * INDEXED_PER_UNIT
      const nearby = new BlockIndex<Source>()
      for (const source of new Set([likely, similar, kept]))
        if (source !== undefined && source.base.length <= credit) nearby.add(source)
      for (const place of this.#unindexed.take(credit)) if (this.#exists(place)) this.#blocks.add(place)
      return [nearby, this.#blocks]
    })
  }

  get canKeep(): boolean {
    return this.#keptCount < MAX_KEPT
  }

  /** Makes a value of the patch a source for the later ones. */
  keep(base: Sequence): void {
    this.#lastKept = { base, number: this.#keptCount++ }
    this.#unsketchedKept = this.#lastKept
  }

  /** Recognizes a series of strings from one template, without the cost of indexing everything that is new. */
  #keptWithMiddleOf(value: Sequence): Source | undefined {
    const last = this.#lastKept?.base
    if (typeof value !== 'string' || typeof last !== 'string' || last.length > 2 * value.length) return undefined
    const middle = value.length >> 1
    return last.includes(value.slice(middle, middle + BLOCK)) ? this.#lastKept : undefined
  }

  #exists(place: Place): boolean {
    return this.#locator.keyOf(place) !== undefined
  }
}
