// Computes the CRC-32 of stored data. Every copy of a value is verified, and Node's zlib does not use the CPU's instructions
// for that, so long inputs go to a native library.
import { crc32 as zlibCrc32 } from 'node:zlib'
import type { BytesPort } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { crc32 as nativeCrc32 } from '@node-rs/crc32'

/** Shorter inputs gain little. */
const MIN_LONG_BYTES = 1_500

export const crc32 = (bytes: Uint8Array, initial?: number): number =>
  bytes.length < MIN_LONG_BYTES ? zlibCrc32(bytes, initial) : nativeCrc32(bytes, initial)

/** The BytesPort of a replica. */
export const storeBytes: BytesPort = { ...nodeBytes, crc32: (bytes, start, end) => crc32(bytes.subarray(start, end)) }
