// One pass over the journal for all watches that are at the same position. A change is read once, finds its watches
// with one lookup for each length of a watched prefix, and is encoded once for each form.
import {
  CHANGE_HEADER_BYTES,
  changeStream,
  changeTopicEnd,
  firstWhere,
  FRAGMENT_BYTES,
  WATCH_BATCH_BYTES,
  Writer,
} from '@coppice/protocol'
import type { BytesPort, Index, Ops } from '@coppice/protocol'
import { mayMatch } from '../../journal/filter.ts'
import type { Block } from '../../journal/mark.ts'
import { scanRecords, type ChangeForm, type Position } from '../../journal/record.ts'
import { mayHold } from '../../journal/summary.ts'
import { joinChanges } from './join-changes.ts'
import type { Watch } from './watch.ts'
import { WATCHES } from '../../tuning.ts'

/** The work that is left for this step, in units of one copied byte. */
export interface Meter {
  left: number
}

const SCRATCH_BYTES = 4_096

/** The watches that receive the same bytes. */
interface Group extends Pick<Watch, 'exact' | 'probe' | 'view'> {
  readonly watches: Set<Watch>
  /** The changes of the next message, in the block or in `scratch`, and their size. */
  batch: Ops[]
  batchBytes: number
}

/** One message for each of these watches. */
interface Delivery {
  readonly watches: ReadonlySet<Watch>
  /** A number is the index of the watches' next change, whose value is lost (V7). */
  readonly changes: Ops | Index
}

/** Changes are encoded and copied into their messages without a pause, so all scans share this buffer. */
const scratch = new Writer(SCRATCH_BYTES)

export class Scan {
  /** All records below this position have been offered to the watches. */
  at: Position
  readonly watches = new Set<Watch>()
  readonly #bytes: BytesPort
  /** The groups by name and variant. */
  readonly #groups = new Map<string, Map<string, Group>>()
  /** The keys of `#groups` in ascending order. */
  readonly #names: string[] = []
  /** The number of groups that watch a prefix, by the length of their name. */
  readonly #prefixLengths = new Map<number, number>()
  /** No watched name is longer. */
  #maxNameLength = 0

  constructor(bytes: BytesPort, at: Position) {
    this.#bytes = bytes
    this.at = at
  }

  add(watch: Watch): void {
    const { name, variant, exact, probe, view } = watch
    let variants = this.#groups.get(name)
    if (variants === undefined) {
      this.#groups.set(name, (variants = new Map()))
      this.#names.splice(this.#placeOf(name), 0, name)
      this.#maxNameLength = Math.max(this.#maxNameLength, name.length)
    }
    if (!variants.has(variant)) {
      variants.set(variant, { exact, probe, view, watches: new Set(), batch: [], batchBytes: 0 })
      if (!exact) this.#countPrefix(name.length, 1)
    }
    variants.get(variant)!.watches.add(watch)
    this.watches.add(watch)
  }

  delete(watch: Watch): void {
    if (!this.watches.delete(watch)) return
    const { name, variant, exact } = watch
    const variants = this.#groups.get(name)!
    const { watches } = variants.get(variant)!
    watches.delete(watch)
    if (watches.size > 0) return
    variants.delete(variant)
    if (!exact) this.#countPrefix(name.length, -1)
    if (variants.size > 0) return
    this.#groups.delete(name)
    this.#names.splice(this.#placeOf(name), 1)
  }

  /** Returns false if the block's filter or summary shows that it has nothing for these watches. */
  needs(block: Block, meter: Meter): boolean {
    meter.left -= WATCHES.summaryWork
    if (this.#names.length <= WATCHES.maxProbedNames && !this.#passesFilter(block)) return false
    const common = this.#commonPrefix()
    return mayHold(block, (b, length) => {
      if (differs(common, b[0]!, b, 1, length)) return false
      const prefix = this.#bytes.latin1(b, 0, length)
      return this.#names[this.#placeOf(prefix)]?.startsWith(prefix) === true || this.#groupsOf(prefix).length > 0
    })
  }

  /**
   * Advances within a block that is in memory, at most to position `to`, until a message is full or the work is used up.
   * Returns the messages, at most one for each watch.
   */
  read(block: Block, to: Position, commitIndex: Index, meter: Meter): Delivery[] {
    const touched: Group[] = []
    const deliveries: Delivery[] = []
    const [from, limit] = [this.at - block.at, Math.min(block.length, to - block.at)]
    const common = this.#commonPrefix()
    const holes = block.lacksValues === true ? block.stored?.holes : undefined
    let isFull = false
    let name = ''
    let groups: Group[] = []
    scratch.reset()
    const stop = scanRecords(block.bytes!, from, limit, (b, start, end, index, undoAt) => {
      if (index >= commitIndex) return false // I7: only committed changes are sent.
      if (isFull) return false
      const stream = changeStream(b, start)
      const topicAt = start + CHANGE_HEADER_BYTES
      // One byte beyond the watched names decides the groups, so a run of neighbouring keys takes one lookup.
      const topicEnd = Math.min(changeTopicEnd(b, start), topicAt + this.#maxNameLength)
      if (differs(common, stream, b, topicAt, topicEnd)) {
        meter.left -= CHANGE_HEADER_BYTES
        return true
      }
      // A large record has a block of its own, whose memory is never reused. All groups can refer to the same bytes.
      const isLarge = end - undoAt > FRAGMENT_BYTES
      if (name.length !== 1 + topicEnd - topicAt || differs(name, stream, b, topicAt, topicEnd)) {
        name = String.fromCharCode(stream) + this.#bytes.latin1(b, topicAt, topicEnd)
        groups = this.#groupsOf(name)
      }
      if (holes?.some(({ at, length }) => at + length === end) === true) {
        // The earlier changes are sent first.
        if (touched.length + deliveries.length > 0) return false
        for (const { view, watches } of groups)
          if (view === undefined || view(b, start) !== undefined) deliveries.push({ watches, changes: index })
        isFull = true
        return true
      }
      const forms: Encoded[] = []
      for (const group of groups) {
        meter.left -= WATCHES.groupWork
        const form = group.view?.(b, start)
        if (group.view !== undefined && form === undefined) continue
        const change = form === undefined ? { buffer: b, start, end } : encodeOnce(forms, form, b, start, end, undoAt)
        meter.left -= change.end - change.start
        if (isLarge) deliveries.push({ watches: group.watches, changes: change })
        else {
          if (group.batch.length === 0) touched.push(group)
          group.batch.push(change)
          group.batchBytes += change.end - change.start
          isFull ||= group.batchBytes >= WATCH_BATCH_BYTES
        }
      }
      if (isLarge && forms.length > 0) scratch.giveAway(SCRATCH_BYTES)
      if ((meter.left -= WATCHES.recordWork) <= 0) isFull = true
      return true
    })
    this.at = block.at + stop
    if (touched.length === 0) return deliveries
    // The messages share one buffer, because a block often has a single change for each of many groups.
    const { buffer } = joinChanges(touched.flatMap(({ batch }) => batch))
    let end = 0
    for (const group of touched) {
      const start = end
      end += group.batchBytes
      deliveries.push({ watches: group.watches, changes: { buffer, start, end } })
      group.batch = []
      group.batchBytes = 0
    }
    return deliveries
  }

  #passesFilter(block: Block): boolean {
    for (const variants of this.#groups.values())
      for (const { probe } of variants.values()) if (mayMatch(block, probe)) return true
    return false
  }

  /** Returns the groups that watch this name or a prefix of it. */
  #groupsOf(name: string): Group[] {
    const same = this.#groups.get(name)
    const groups = same === undefined ? [] : [...same.values()]
    for (const length of this.#prefixLengths.keys()) {
      const variants = length < name.length ? this.#groups.get(name.slice(0, length)) : undefined
      if (variants !== undefined) for (const group of variants.values()) if (!group.exact) groups.push(group)
    }
    return groups
  }

  /** Returns the prefix of all watched names. A scan of few watches rejects most changes by it, without a lookup. */
  #commonPrefix(): string {
    const [first = '', last = ''] = [this.#names[0], this.#names.at(-1)]
    let length = 0
    while (length < first.length && first[length] === last[length]) length++
    return first.slice(0, length)
  }

  #placeOf(name: string): number {
    return firstWhere(this.#names, (each) => each >= name)
  }

  #countPrefix(length: number, change: number): void {
    const count = (this.#prefixLengths.get(length) ?? 0) + change
    if (count === 0) this.#prefixLengths.delete(length)
    else this.#prefixLengths.set(length, count)
  }
}

/** Whether the name with this stream and the topic b[start, end) differs from `prefix` in a byte that both have. */
function differs(prefix: string, stream: number, b: Uint8Array, start: number, end: number): boolean {
  const length = Math.min(prefix.length, 1 + end - start)
  for (let i = 0; i < length; i++) if ((i === 0 ? stream : b[start + i - 1]) !== prefix.charCodeAt(i)) return true
  return false
}

interface Encoded {
  readonly form: ChangeForm
  readonly change: Ops
}

/** Returns a record in this form. `forms` has those in which it has been encoded so far. */
function encodeOnce(
  forms: Encoded[],
  form: ChangeForm,
  b: Uint8Array,
  start: number,
  end: number,
  undoAt: number,
): Ops {
  for (const each of forms) if (each.form === form) return each.change
  const at = scratch.length
  form(scratch, b, start, end, undoAt)
  const change = { buffer: scratch.buffer, start: at, end: scratch.length }
  forms.push({ form, change })
  return change
}
