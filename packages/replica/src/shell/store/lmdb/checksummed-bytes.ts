// A value with its own checksum: u32 CRC · bytes. lmdb has no checksums, so everything except log records is stored
// this way.
import { readU32, writeU32 } from '@coppice/protocol'
import { crc32 } from '../checksums.ts'

export const SEAL_BYTES = 4

/**
 * Returns `bytes` with a checksum in front. `sealed` is the output buffer, which must be SEAL_BYTES longer than
 * `bytes`.
 */
export function withChecksum(
  bytes: Uint8Array,
  sealed: Uint8Array = new Uint8Array(SEAL_BYTES + bytes.length),
): Uint8Array {
  writeU32(sealed, 0, crc32(bytes))
  sealed.set(bytes, SEAL_BYTES)
  return sealed
}

/** Returns the bytes without their checksum, or undefined if they are corrupt. */
export function verifyChecksum(sealed: Uint8Array): Uint8Array | undefined {
  if (sealed.length < SEAL_BYTES) return undefined
  const bytes = sealed.subarray(SEAL_BYTES)
  return crc32(bytes) === readU32(sealed, 0) ? bytes : undefined
}

export function sealJson(value: object): Uint8Array {
  return withChecksum(Buffer.from(JSON.stringify(value), 'utf8'))
}
