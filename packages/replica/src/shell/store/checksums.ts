// Computes the CRC-32 of stored data. Every copy of a value is verified, and Node's zlib does not use the CPU's instructions
// for that, so long inputs go to a native library.
import { crc32 as zlibCrc32 } from 'node:zlib'
import type { BytesPort } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'

/** Shorter inputs gain little. */
const MIN_LONG_BYTES = 1_500

let longCrc32: (bytes: Uint8Array, initial?: number) => number = zlibCrc32

/** Called before a store or a backup is read. A cluster in memory thus loads no addon, which Node may forbid. */
export async function loadNativeCrc(): Promise<void> {
  if (longCrc32 === zlibCrc32 && process.permission?.has('addon') !== false)
    longCrc32 = (await import('@node-rs/crc32')).crc32
}

export const crc32 = (bytes: Uint8Array, initial?: number): number =>
  bytes.length < MIN_LONG_BYTES ? zlibCrc32(bytes, initial) : longCrc32(bytes, initial)

/** The BytesPort of a replica. */
export const storeBytes: BytesPort = { ...nodeBytes, crc32: (bytes, start, end) => crc32(bytes.subarray(start, end)) }
