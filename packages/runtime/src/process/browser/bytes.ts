// Bytes and strings in a browser. This file replaces node-bytes.ts there.
import type { TextPort } from '@coppice/protocol'

const encoder = new TextEncoder()
// A leading byte order mark stays part of the string, as in Node.
const decoder = new TextDecoder('utf-8', { ignoreBOM: true })

/** Converts between strings and UTF-8 bytes. */
export const nodeText: TextPort = {
  encode: (text) => encoder.encode(text),
  decode: (bytes) => decoder.decode(bytes),
}

/** Allocates bytes. They are zeroed, because browsers cannot allocate uninitialized memory. */
export function uninitialized(length: number): Uint8Array {
  return new Uint8Array(length)
}
