// Implements BytesPort and TextPort, the conversions between bytes and strings, with Buffer's native methods.
import { crc32 as zlibCrc32 } from 'node:zlib'
import type { BytesPort, TextPort } from '@coppice/protocol'

// Buffer's native methods accept any Uint8Array as `this`. Calling them that way avoids creating a Buffer object for
// each use.
type Slice = (this: Uint8Array, start: number, end: number) => string
type Write = (this: Uint8Array, text: string, offset: number) => number
interface NativeMethods {
  readonly latin1Slice: Slice
  readonly utf8Slice: Slice
  readonly latin1Write: Write
  readonly utf8Write: Write
}
const { latin1Slice, utf8Slice, latin1Write, utf8Write } = Buffer.prototype as unknown as NativeMethods

/** The methods are private, and Node 22.7.0 has broken them. A failure now is better than one in the middle of a log. */
function checkNativeMethods(): void {
  const bytes = new Uint8Array(4)
  let cause: unknown
  try {
    const written = latin1Write.call(bytes, 'é', 1) + utf8Write.call(bytes, 'ü', 2)
    if (written === 3 && latin1Slice.call(bytes, 1, 2) + utf8Slice.call(bytes, 2, 4) === 'éü') return
  } catch (error) {
    cause = error
  }
  throw new Error(
    `Coppice cannot run on Node ${process.versions.node}, whose Buffer methods fail. Use the latest Node 20, 22, 24 or 26.`,
    { cause },
  )
}
checkNativeMethods()

/** For strings up to this length, a JavaScript loop is several times faster than a call into native code. */
const SHORT = 32

/** The BytesPort of Node: native methods of Buffer and zlib. */
export const nodeBytes: BytesPort = {
  latin1: (bytes, start, end) => latin1Slice.call(bytes, start, end),
  writeLatin1(target, text, offset) {
    if (text.length > SHORT || offset + text.length > target.length) return latin1Write.call(target, text, offset)
    for (let i = 0; i < text.length; i++) target[offset + i] = text.charCodeAt(i)
    return text.length
  },
  utf8: (bytes, start, end) => utf8Slice.call(bytes, start, end),
  writeUtf8: (target, text, offset) => utf8Write.call(target, text, offset),
  utf8Length: (text) => Buffer.byteLength(text, 'utf8'),
  crc32: (bytes, start, end) => zlibCrc32(bytes.subarray(start, end)),
}

/** Strings up to this length share slabs. `Buffer.from` does that too, but reads each string twice. */
const SHARED_CHARS = 512
const SLAB_BYTES = 8 * 1024
const MAX_BYTES_PER_CHAR = 3

let slab = new Uint8Array(0)
let slabBuffer = slab.buffer
let used = 0

function encode(text: string): Uint8Array {
  if (text.length > SHARED_CHARS) return plain(Buffer.from(text, 'utf8'))
  if (used + MAX_BYTES_PER_CHAR * text.length >= slab.length) {
    slab = new Uint8Array(SLAB_BYTES)
    slabBuffer = slab.buffer
    used = 0
  }
  const bytes = new Uint8Array(slabBuffer, used, utf8Write.call(slab, text, used))
  // Align to eight bytes, so that numeric typed arrays can be created over the result.
  used += (bytes.length + 7) & ~7
  return bytes
}

/** The TextPort of Node: UTF-8. */
export const nodeText: TextPort = {
  encode,
  decode: (bytes) => utf8Slice.call(bytes, 0, bytes.length),
}

/**
 * Returns the same bytes as a plain Uint8Array. Cores must never receive a Buffer, because `slice` of a Buffer shares
 * memory whereas `slice` of a Uint8Array copies.
 */
export function plain(buffer: Uint8Array): Uint8Array {
  return new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.length)
}

/** @internal Allocates bytes without zeroing them. The caller must overwrite all of them before they are read. */
export function uninitialized(length: number): Uint8Array {
  return plain(Buffer.allocUnsafeSlow(length))
}
