// Reads an integer from an operation that has not been validated yet.
import { readU32, readU53 } from '@coppice/protocol'

/** Returns the eight-byte integer at `at`, or -1 if it is truncated or above 2^53. */
export function wholeNumber(b: Uint8Array, at: number, end: number): number {
  return at + 8 > end || readU32(b, at + 4) > 0x1f_ffff ? -1 : readU53(b, at)
}
