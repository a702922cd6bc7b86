// Computes the CRC-32 of stored data. Every copy of a value is verified, and Node's zlib does not use the CPU's instructions
// for that, so long inputs go to a native library.
import { createRequire } from 'node:module'
import { crc32 as zlibCrc32 } from 'node:zlib'
import type { BytesPort } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import type * as Library from '@node-rs/crc32'

type Crc32 = (bytes: Uint8Array, initial?: number) => number

/** Shorter inputs gain little, and a process that has only those never loads the library. */
const MIN_LONG_BYTES = 1_500

let longCrc32: Crc32 | undefined

export const crc32: Crc32 = (bytes, initial) =>
  bytes.length < MIN_LONG_BYTES ? zlibCrc32(bytes, initial) : (longCrc32 ??= loadCrc32())(bytes, initial)

/** The BytesPort of a replica. */
export const storeBytes: BytesPort = { ...nodeBytes, crc32: (bytes, start, end) => crc32(bytes.subarray(start, end)) }

function loadCrc32(): Crc32 {
  try {
    const library = createRequire(import.meta.url)('@node-rs/crc32') as Partial<typeof Library>
    // NAPI_RS_NATIVE_LIBRARY_PATH makes it load the binary of another library.
    return library.crc32 ?? zlibCrc32
  } catch {
    // This platform has no prebuilt binary, or a bundler has left it out. zlib gives the same results.
    return zlibCrc32
  }
}
