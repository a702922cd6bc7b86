// Checks the journals of all replicas against each other (PROTOCOL 7): an entry has the same changes everywhere, none
// is missing above a journal's floor, and what a replica has on its disk is what it wrote.
import type { BytesPort, Index } from '@coppice/protocol'
import { scanRecords, UNDO, type Journal, type NamedValue, type Position, type ValueCursor } from '@coppice/replica'
import type { ReplicaHost } from '../hosts/replica-host.ts'
import { check } from '../kernel/violation.ts'

/** How far a journal has been checked. */
interface Checked {
  /** Where the check began. It begins again when older blocks have been copied. */
  readonly from: Position
  at: Position
  /** The entry of the last change, and the number of its changes so far. */
  index: Index
  count: number
}

/** Counts the values of a replica's state that its files lack. A hash of the state would not show them. */
export function damagedValuesOf({ machine, view }: ReplicaHost): number {
  const { values } = view!.journal
  if (values === undefined) return 0
  const found: NamedValue[] = []
  let cursor: ValueCursor
  do cursor = machine!.journalUser!.values!.list(cursor, 0, Infinity, found)
  while (cursor !== undefined)
  return found.filter((value) => !values.peek(value, new Uint8Array(value.length), 0)).length
}

export class Journals {
  /** Set by a scenario that damages a disk. Otherwise no replica may lose history. */
  mayBeDamaged = false
  readonly #bytes: BytesPort
  readonly #checked = new WeakMap<Journal, Checked>()
  /**
   * For each change by epoch, index and number: its checksum, and the entry of the change before it if that is known.
   */
  readonly #changes = new Map<string, { readonly crc: number; previous: Index | undefined }>()

  /** The checksum of the state that each change has replaced. */
  readonly #replaced = new Map<string, number>()

  constructor(bytes: BytesPort) {
    this.#bytes = bytes
  }

  /**
   * Checks the records that a replica has added. Returns the entry of its newest change, or undefined if it has none.
   */
  check(host: ReplicaHost): Index | undefined {
    const view = host.view!
    const { journal } = view
    if (this.mayBeDamaged) return undefined
    check(damagedValuesOf(host) === 0, 'journal', () => `${host.id} has lost a value of its state`)
    const known = this.#checked.get(journal)
    const intact = journal.findBlock(({ at }) => at >= journal.intactFrom)
    const from = journal.blocks[intact]?.at ?? journal.end
    const floor = Math.max(journal.floor, (journal.blocks[intact - 1]?.lastIndex ?? 0) + 1)
    const continues = known !== undefined && known.from <= from && known.at >= from
    const checked = continues ? known : { from, at: from, index: 0, count: 0 }
    this.#checked.set(journal, checked)
    while (checked.at < journal.end) {
      const { at, length, crc, bytes: cached } = journal.blockAt(checked.at)
      const stored = cached === undefined ? host.store.journal.readBlock(journal.id!, at, length) : undefined
      for (const gap of stored?.gaps ?? []) journal.values!.peek(gap, stored!.bytes, gap.at)
      const bytes = cached ?? stored?.bytes
      const isIntact = bytes !== undefined && (bytes === cached || this.#bytes.crc32(bytes, 0, length) === crc)
      check(isIntact, 'journal', () => `${host.id} has lost the block at ${at} of its journal`)
      scanRecords(bytes!, checked.at - at, length, (b, start, end, index, undoAt) => {
        if (index < floor) checked.index = 0
        if (index < floor) return true
        check(index >= checked.index, 'journal', () => `${host.id} has entry ${index} after ${checked.index}`)
        const previous = checked.index === 0 ? undefined : checked.index
        checked.count = index === checked.index ? checked.count + 1 : 1
        checked.index = index
        const place = `${view.epochAt(index)}/${index}/${checked.count}`
        const own = { crc: this.#bytes.crc32(b, start, end), previous }
        const other = this.#changes.get(place) ?? own
        this.#changes.set(place, other)
        other.previous ??= previous
        const isSame = other.crc === own.crc && (previous === undefined || other.previous === previous)
        check(isSame, 'journal', () => `${host.id} has another change at or before (epoch/index/number) ${place}`)
        if (undoAt === start || journal.holeBefore(b, start) !== undefined) return true
        const replaced = this.#bytes.crc32(b, undoAt + UNDO.head + b[undoAt + UNDO.extensionLength]!, start)
        const isSameBefore = (this.#replaced.get(place) ?? replaced) === replaced
        check(isSameBefore, 'journal', () => `${host.id} has another state before (epoch/index/number) ${place}`)
        this.#replaced.set(place, replaced)
        return true
      })
      checked.at = at + length
    }
    return checked.index === 0 ? undefined : checked.index
  }
}
