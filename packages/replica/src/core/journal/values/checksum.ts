// Computes the CRC-32 of bytes from the CRCs of their parts, so that a hash or a block's checksum needs no value from the
// disk (PROTOCOL 7 V1). A CRC is a polynomial over GF(2), and appending n bytes multiplies it by x^(8n).
import type { BytesPort } from '@coppice/protocol'
import type { Gap } from './packing.ts'

/** In this bit order, the highest bit is the coefficient of x^0. */
const POLYNOMIAL = 0xedb8_8320 | 0
const ONE = 1 << 31
const X_TO_THE_8 = 1 << 23

/** For each byte of a length and each value of that byte, the factor that it contributes. */
const FACTORS = new Int32Array(4 * 256)
for (let i = 0, factor = ONE, step = X_TO_THE_8; i < FACTORS.length; i++) {
  FACTORS[i] = factor
  factor = multiply(factor, step)
  if (i % 256 === 255) [step, factor] = [factor, ONE]
}

function multiply(a: number, b: number): number {
  let product = 0
  for (; a !== 0; a <<= 1) {
    product ^= b & (a >> 31)
    b = (b >>> 1) ^ (POLYNOMIAL & -(b & 1))
  }
  return product
}

/** Returns the CRC of bytes with the CRC `first`, followed by `length` bytes with the CRC `second`. */
export function joinCrcs(first: number, second: number, length: number): number {
  for (let row = 0; length !== 0; length >>>= 8, row += 256) first = multiply(FACTORS[row + (length & 255)]!, first | 0)
  return (first ^ second) >>> 0
}

/** Returns the CRC that bytes[0, length) have once their gaps are filled. */
export function crcWithGaps(
  crc32: BytesPort['crc32'],
  bytes: Uint8Array,
  length: number,
  gaps: readonly Gap[] = [],
): number {
  let crc = 0
  let from = 0
  for (const gap of gaps) {
    crc = joinCrcs(joinCrcs(crc, crc32(bytes, from, gap.at), gap.at - from), gap.crc, gap.length)
    from = gap.at + gap.length
  }
  return joinCrcs(crc, crc32(bytes, from, length), length - from)
}

/**
 * Corrects one flipped bit in the last bytes of a message. `difference` is its actual CRC xor the stored one. Returns
 * false if no single bit of these bytes or of the stored CRC explains it.
 */
export function correctBit(bytes: Uint8Array, difference: number): boolean {
  if ((difference & (difference - 1)) === 0) return true
  let effect = POLYNOMIAL
  for (let bit = 8 * bytes.length - 1; bit >= 0; bit--) {
    if (effect === difference) {
      bytes[bit >>> 3]! ^= 1 << (bit & 7)
      return true
    }
    effect = (effect >>> 1) ^ (POLYNOMIAL & -(effect & 1))
  }
  return false
}
