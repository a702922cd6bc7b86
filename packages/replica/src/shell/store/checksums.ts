// Computes the CRC-32 of stored data. Every copy of a value is verified, and Node's zlib does not use the CPU's instructions
// for that, so long inputs go to a native library.
import { crc32 as zlibCrc32 } from 'node:zlib'
import type { BytesPort } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import type * as Library from '@node-rs/crc32'

type Crc32 = (bytes: Uint8Array, initial?: number) => number

/** Shorter inputs gain little. */
const MIN_LONG_BYTES = 1_500

/** Loading the library takes about 7 MiB of memory, and as long as zlib needs for this many bytes. */
const LOAD_AFTER_BYTES = 32 * 1024 * 1024

/** A bundler would follow a literal name, and fail at the binary. */
const LIBRARY = ['@node-rs', 'crc32'].join('/')

let longCrc32: Crc32 = zlibCrc32
let longBytes = 0
let loading: Promise<void> | undefined

export const crc32: Crc32 = (bytes, initial) => {
  if (bytes.length < MIN_LONG_BYTES) return zlibCrc32(bytes, initial)
  if (loading === undefined && (longBytes += bytes.length) >= LOAD_AFTER_BYTES) loading = loadLibrary()
  return longCrc32(bytes, initial)
}

/** The BytesPort of a replica. A state machine does not get it, because user code may not create promises. */
export const storeBytes: BytesPort = { ...nodeBytes, crc32: (bytes, start, end) => crc32(bytes.subarray(start, end)) }

async function loadLibrary(): Promise<void> {
  try {
    const library = (await import(/* webpackIgnore: true */ /* @vite-ignore */ LIBRARY)) as Partial<typeof Library>
    // NAPI_RS_NATIVE_LIBRARY_PATH makes it load the binary of another library.
    longCrc32 = library.crc32 ?? zlibCrc32
  } catch {
    // This platform has no prebuilt binary, or a bundler has left it out. zlib gives the same results.
  }
}
