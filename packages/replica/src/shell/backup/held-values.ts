// Puts the large values back into the chunks of a held snapshot (PROTOCOL 7 V1), so that a backup does not depend on where
// its replica keeps them.
import { nodeBytes } from '@coppice/runtime'
import { unpackChunk, type ValueRef } from '../../core/journal/values/packing.js'
import { DamagedValueError } from '../../core/journal/values/value-errors.js'
import type { HeldStore } from '../store/storage.js'
import type { ValueFiles } from '../values/value-files.js'

export function withValues(held: HeldStore, files: ValueFiles, onDamaged: (value: ValueRef) => void): HeldStore {
  if (held.snapshot?.values === undefined) return held
  const { values: _, ...snapshot } = held.snapshot
  return {
    ...held,
    snapshot,
    async readSnapshot(chunk) {
      const { bytes, gaps } = unpackChunk(await held.readSnapshot(chunk))
      await files.execute({ op: 'readValues', into: bytes, gaps, scan: held })
      const damaged = gaps.find(({ at, length, crc }) => nodeBytes.crc32(bytes, at, at + length) !== crc)
      if (damaged === undefined) return bytes
      onDamaged(damaged)
      throw new DamagedValueError(damaged)
    },
  }
}
