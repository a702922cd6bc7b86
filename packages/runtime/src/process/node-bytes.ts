// Implements BytesPort and TextPort, the conversions between bytes and strings.
import { TextDecoder, TextEncoder } from 'node:util'
import { crc32 as zlibCrc32 } from 'node:zlib'
import type { BytesPort, TextPort } from '@coppice/protocol'

const encoder = new TextEncoder()
// A leading byte order mark stays part of the string.
const decoder = new TextDecoder('utf-8', { ignoreBOM: true })

/** Throws for a range that malformed input has put outside of `bytes`, which a view would not report. */
function checkRange(bytes: Uint8Array, start: number, end: number): void {
  if (start < 0 || start > bytes.length || end > bytes.length) throw new RangeError('Index out of range')
}

const bufferOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)

/** The BytesPort of Node. */
export const nodeBytes: BytesPort = {
  latin1(bytes, start, end) {
    checkRange(bytes, start, end)
    return bufferOf(bytes).toString('latin1', start, end)
  },
  writeLatin1: (target, text, offset) => bufferOf(target).write(text, offset, 'latin1'),
  utf8(bytes, start, end) {
    checkRange(bytes, start, end)
    return decoder.decode(bytes.subarray(start, end))
  },
  writeUtf8: (target, text, offset) => encoder.encodeInto(text, target.subarray(offset)).written,
  utf8Length: (text) => Buffer.byteLength(text, 'utf8'),
  crc32: (bytes, start, end) => zlibCrc32(bytes.subarray(start, end)),
}

/** The TextPort of Node: UTF-8. */
export const nodeText: TextPort = {
  encode: (text) => plain(Buffer.from(text, 'utf8')),
  decode: (bytes) => decoder.decode(bytes),
}

/**
 * Returns the same bytes as a plain Uint8Array. Cores must never receive a Buffer, because `slice` of a Buffer shares
 * memory whereas `slice` of a Uint8Array copies.
 */
export function plain(buffer: Uint8Array): Uint8Array {
  return new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.length)
}

/** Allocates bytes without zeroing them. The caller must overwrite all of them before they are read. */
export function uninitialized(length: number): Uint8Array {
  return plain(Buffer.allocUnsafeSlow(length))
}
