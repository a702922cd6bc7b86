// Decides which values reclaiming must keep (PROTOCOL 7 V4): those that the committed snapshot or its journal names, and
// all later ones. The store on disk and the simulator's store both run this code, and only execute its reads.
import type { JournalMark } from '../mark.ts'
import type { BlockRequest } from '../requests.ts'
import { gapsOf, gapsOfBlock, isPacked, listBytesOf, type ValueRef } from './packing.ts'
import type { ValueMark } from './ports.ts'

/** The list of a packed block usually fits into this many bytes. */
const LIST_BYTES = 8_192

/** A chunk of the snapshot, or bytes of its journal. All chunks are read first. */
export type MarkingRead = { readonly op: 'chunk'; readonly chunk: number } | Extract<BlockRequest, { op: 'read' }>

/**
 * Calls `keep` for each needed value below `values.end`, perhaps several times. The caller answers each yielded read with
 * its bytes, or with undefined if the journal lacks them.
 */
export function* markNeededValues(
  chunks: number,
  journal: JournalMark | undefined,
  values: ValueMark,
  keep: (value: Omit<ValueRef, 'crc'>) => void,
): Generator<MarkingRead, void, Uint8Array | undefined> {
  for (let chunk = 0; chunk < chunks; chunk++) {
    const bytes = yield { op: 'chunk', chunk }
    for (const value of gapsOf(bytes!)) keep(value)
  }
  for (const [address, length] of values.open) keep({ address, length })
  if (journal === undefined) return
  const { id, blocks, open } = journal
  for (const { at, length } of blocks.filter((block) => block !== open)) {
    let list = yield { op: 'read', id, at, length: Math.min(length, LIST_BYTES) }
    if (list !== undefined && isPacked(list) && listBytesOf(list) > list.length)
      list = yield { op: 'read', id, at, length: Math.min(length, listBytesOf(list)) }
    // A block that is missing or damaged needs no values, because its copy from another replica includes them.
    if (list !== undefined) for (const value of gapsOfBlock(list)) keep(value)
  }
}
