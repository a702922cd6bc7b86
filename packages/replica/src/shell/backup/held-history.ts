// Adds the newest part of the journal to a held snapshot, in the portable format (PROTOCOL 7). A backup file is
// therefore complete in itself.
import type { Index } from '@coppice/protocol'
import { decodeMark, markFrom, storedEnd, type Block } from '../../core/journal/mark.ts'
import { namesOf } from '../../core/journal/values/block-values.ts'
import { crcWithGaps } from '../../core/journal/values/checksum.ts'
import { unpackBlock, type Gap } from '../../core/journal/values/packing.ts'
import { portableOffer } from '../../core/parts/transfer/offer.ts'
import { storeBytes } from '../store/checksums.ts'
import type { JournalFiles } from '../store/journal/journal-files.ts'
import type { HeldStore, ValueHost } from '../store/storage.ts'
import type { ValueFiles } from '../values/value-files.ts'

/**
 * Leaves out the entries below `from`. The chunks must be read in order. `held` is released if this throws. The history
 * also begins after any `cured` value, which is not reported, because the operator has given that value up.
 */
export function withHistory(
  held: HeldStore,
  files: JournalFiles,
  values: ValueFiles,
  host: ValueHost | undefined,
  from: Index,
  cured: ReadonlySet<number> = new Set(),
): HeldStore {
  const { snapshot } = held
  if (snapshot?.journal === undefined) return held
  try {
    const whole = decodeMark(snapshot.journal)
    const mark = { ...whole, floor: Math.max(whole.floor, from), undoFloor: Math.max(whole.undoFloor, from) }
    const end = storedEnd(mark)
    const offer = portableOffer(snapshot, markFrom(mark, files.startOf(mark.id, end)), storeBytes)
    const journal = files.hold(mark.id, offer.start, end)
    // A silent server or a large loss must not make the backup wait for every block.
    let mayAsk = true
    let lacksHistory = false
    let lacksValues = false
    const damageOf = (block: Block, bytes: Uint8Array, gaps: readonly Gap[]): readonly Gap[] | 'block' => {
      const { crc32 } = storeBytes
      const damaged = gaps.filter(({ at, length, crc }) => crc32(bytes, at, at + length) !== crc)
      return crcWithGaps(crc32, bytes, bytes.length, damaged) === block.crc ? damaged : 'block'
    }
    return {
      ...held,
      snapshot: offer.header,
      async readSnapshot(chunk) {
        if (chunk < snapshot.chunks) {
          const state = await held.readSnapshot(chunk)
          lacksValues ||= held.lostIn?.(chunk) !== undefined
          return state
        }
        const extent = offer.extentOf(chunk)
        const block = extent && (await journal.read(extent.at, extent.length, [extent.length]))
        const gaps = block === undefined ? [] : unpackBlock(block)
        // A restore takes new values from the state, so the history must begin after the write of any that is lost.
        const unused = block === undefined || lacksValues ? [] : offer.unusedGaps(chunk, block, gaps)
        const skipped = new Set(unused)
        const used = gaps.filter((gap) => !skipped.has(gap))
        if (used.length > 0) await values.execute({ op: 'readValues', into: block!, gaps: used })
        const intact = offer.chunk(chunk, block, unused)
        if (intact !== undefined) return intact
        // A repair works on the whole block.
        if (unused.length > 0) await values.execute({ op: 'readValues', into: block!, gaps: unused })
        const wanted = mark.blocks.find(({ at }) => at === extent!.at)!
        const bytes = block?.length === wanted.length ? block : new Uint8Array(wanted.length)
        const damaged = damageOf(wanted, bytes, bytes === block ? gaps : [])
        if (damaged !== 'block' && damaged.every(({ address }) => cured.has(address))) return offer.without(chunk)
        if (host !== undefined && mayAsk && !lacksHistory)
          mayAsk = await host.load(bytes, damaged === 'block' ? wanted : namesOf(bytes, damaged))
        const repaired = offer.chunk(chunk, bytes, unused)
        lacksHistory ||= repaired === undefined
        // Damaged history must not prevent a backup of the state.
        return repaired ?? offer.without(chunk)
      },
      lacksHistory: () => lacksHistory,
      release() {
        journal.release()
        held.release()
      },
    }
  } catch (error) {
    held.release()
    throw error
  }
}
