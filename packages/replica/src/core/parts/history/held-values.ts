// Finds the large values of older history that this replica already stores (PROTOCOL 7 H2): in its state, or as the previous
// values of newer blocks. The history is copied from its newest block to its oldest, so the block that has replaced a value
// is here before the one that wrote it.
import type { Index } from '@coppice/protocol'
import type { Block } from '../../journal/mark.ts'
import type { Position } from '../../journal/record.ts'
import type { JournalDone } from '../../journal/requests.ts'
import { namesOf } from '../../journal/values/block-values.ts'
import { crcWithGaps } from '../../journal/values/checksum.ts'
import { isPacked, MIN_PACKED_VALUE_BYTES, unpackBlock, type ValueRef } from '../../journal/values/packing.ts'
import type { NamedValue } from '../../journal/values/ports.ts'
import type { Services } from '../../services/services.ts'
import { HISTORY } from '../../tuning.ts'
import { waitFor, type Steps } from '../scrub/routine.ts'

export type HeldNeeds = Pick<Services, 'bytes' | 'counts' | 'recovered' | 'rules' | 'space'>

/** The low bits of a version, and the 32 bits of a key's checksum, make a safe integer. */
const VERSIONS = 2 ** 21

export class HeldValues {
  readonly #s: HeldNeeds
  /** The previous values of the newer blocks, by `#idOf`. Those blocks outlive the older ones, and keep these values (V4). */
  readonly #replaced = new Map<number, ValueRef>()
  /** The blocks between the copied ones and this position have been read. */
  #readTo: Position = 0
  /** A repair stores a block whole, after which that block no longer keeps its values. */
  readonly #repairs: number

  constructor(s: HeldNeeds) {
    this.#s = s
    this.#repairs = s.counts.repairs.history
  }

  get isOutdated(): boolean {
    return this.#s.counts.repairs.history !== this.#repairs
  }

  /** Returns the address of a value, or its bytes if the state has it in memory. The replica must have a state. */
  find(value: NamedValue): ValueRef | Uint8Array | undefined {
    const { recovered, rules } = this.#s
    const values = recovered.changes.values!
    const found =
      rules.journalUser!.values!.find(value.key, value.version) ??
      (this.isOutdated ? undefined : this.#replaced.get(this.#idOf(value)))
    if (found?.length !== value.length) return undefined
    if (found instanceof Uint8Array) return values.matches(value, found, 0) ? found : undefined
    return found.crc === value.crc && !values.isLost(found.address) ? found : undefined
  }

  /** Notes the values of a stored block that the entries up to `lastIndex` have written, and forgets the later ones. */
  note(named: readonly NamedValue[], lastIndex: Index): void {
    const { recovered, space } = this.#s
    const firstIndex = recovered.changes.blocks[0]?.firstIndex ?? Infinity
    // A value that is not noted is only copied and stored twice.
    const hasRoom = this.#replaced.size < HISTORY.maxNotedValues && space.historyGrowthBytes > 0
    for (const value of named) {
      const { address, length, crc, version } = value
      if (version > lastIndex) this.#replaced.delete(this.#idOf(value))
      else if (hasRoom && version >= firstIndex) this.#replaced.set(this.#idOf(value), { address, length, crc })
    }
  }

  /** Notes the values of the blocks after `newest`, which is the next block to copy. It reads each complete block once. */
  *readBlocksAfter(newest: Block): Steps {
    const journal = this.#s.recovered.changes
    const from = Math.max(this.#readTo, newest.at + newest.length)
    for (const block of journal.blocks.slice(journal.findBlock(({ at }) => at >= from))) {
      if (!journal.isOpen(block)) this.#readTo = block.at + block.length
      const { bytes, stored, length } = block
      if (block.undoBytes < journal.values!.minBytes || block.lacksValues === true) continue
      if (stored !== undefined) this.note(namesOf(bytes!.subarray(0, length), stored.gaps), newest.lastIndex)
      else if (block.at < journal.writtenTo) this.note(yield* this.#read(block), newest.lastIndex)
    }
  }

  /** A damaged block names no values. The scrub repairs it. */
  *#read(block: Block): Steps<NamedValue[]> {
    const { changes: journal, journalIo } = this.#s.recovered
    const [id, { at, length, crc }] = [journal.id!, block]
    const head = yield* waitFor<JournalDone>((then) =>
      journalIo.request({ op: 'read', id, at, length: MIN_PACKED_VALUE_BYTES }, then),
    )
    if (head.bytes === undefined || !isPacked(head.bytes)) return []
    const { bytes } = yield* waitFor<Pick<JournalDone, 'bytes'>>((then) =>
      journalIo.reader.readStored(id, [block], then),
    )
    if (bytes === undefined) return []
    const gaps = unpackBlock(bytes)
    return crcWithGaps(this.#s.bytes.crc32, bytes, length, gaps) === crc ? namesOf(bytes, gaps) : []
  }

  /** Two values may share an id, but hardly their length and their checksum too. */
  #idOf({ key, version }: NamedValue): number {
    return (version % VERSIONS) * 2 ** 32 + this.#s.bytes.crc32(key, 0, key.length)
  }
}
