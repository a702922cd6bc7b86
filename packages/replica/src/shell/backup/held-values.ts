// Puts the large values back into the chunks of a held snapshot (PROTOCOL 7 V1), so that a backup does not depend on where
// its replica keeps them. A damaged value is taken from another replica, or else reported as lost (V3).
import { unpackChunk, type Gap } from '../../core/journal/values/packing.ts'
import type { NamedGap, ValueTable } from '../../core/journal/values/ports.ts'
import { storeBytes } from '../store/checksums.ts'
import type { HeldStore, ValueHost } from '../store/storage.ts'
import type { ValueFiles } from '../values/value-files.ts'
import type { LostValue } from './blocks.ts'

/** A stopped store has no `host`. */
export function withValues(held: HeldStore, files: ValueFiles, host: ValueHost | undefined): HeldStore {
  if (held.snapshot?.values === undefined) return held
  const { values: _, ...snapshot } = held.snapshot
  const lost = new Map<number, LostValue[]>()
  // One silent member must not make the backup wait for every chunk.
  let mayAsk = true
  const findLost = async (bytes: Uint8Array, gaps: readonly Gap[]): Promise<LostValue[]> => {
    const isDamaged = ({ at, length, crc }: Gap): boolean => storeBytes.crc32(bytes, at, at + length) !== crc
    const damaged = gaps.filter(isDamaged)
    if (damaged.length === 0 || host === undefined) return damaged.map(({ at, crc }) => ({ at, crc }))
    const named = withNames(bytes, damaged, host.table)
    if (mayAsk) mayAsk = await host.load(bytes, named)
    return named.filter(isDamaged).map(({ at, crc, key }) => ({ at, crc, key: Buffer.from(key).toString('base64') }))
  }
  return {
    ...held,
    snapshot,
    async readSnapshot(chunk) {
      const { bytes, gaps } = unpackChunk(await held.readSnapshot(chunk))
      await files.execute({ op: 'readValues', into: bytes, gaps, scan: 'all' })
      const found = await findLost(bytes, gaps)
      if (found.length > 0) lost.set(chunk, found)
      return bytes
    },
    lostIn: (chunk) => lost.get(chunk),
  }
}

function withNames(chunk: Uint8Array, gaps: readonly Gap[], table: Pick<ValueTable, 'locate'>): NamedGap[] {
  const places = new Map(table.locate(chunk.subarray(1)).map((place) => [1 + place.at, place]))
  return gaps.map((gap) => ({ ...places.get(gap.at)!, ...gap }))
}
