// Decodes the Huffman code of HPACK (RFC 7541, section 5.2 and appendix B).
import { ConnectionError, ErrorCode } from './frames.ts'

const EOS = 256
const codesOf = (text: string): number[] => Array.from(text, (letter) => letter.charCodeAt(0))

/** The code is canonical: the symbols of each length, in ascending order, determine it. */
// prettier-ignore
const SYMBOLS_BY_LENGTH: Readonly<Record<number, readonly number[]>> = {
  5: codesOf('012aceiost'),
  6: codesOf(' %-./3456789=A_bdfghlmnpru'),
  7: codesOf(':BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz'),
  8: codesOf('&*,;XZ'),
  10: codesOf('!"()?'),
  11: codesOf("'+|"),
  12: codesOf('#>'),
  13: codesOf('\0$@[]~'),
  14: codesOf('^}'),
  15: codesOf('<`{'),
  19: [92, 195, 208],
  20: [128, 130, 131, 162, 184, 194, 224, 226],
  21: [153, 161, 167, 172, 176, 177, 179, 209, 216, 217, 227, 229, 230],
  22: [129, 132, 133, 134, 136, 146, 154, 156, 160, 163, 164, 169, 170, 173, 178, 181, 185, 186, 187, 189, 190, 196, 198,
    228, 232, 233],
  23: [1, 135, 137, 138, 139, 140, 141, 143, 147, 149, 150, 151, 152, 155, 157, 158, 165, 166, 168, 174, 175, 180, 182,
    183, 188, 191, 197, 231, 239],
  24: [9, 142, 144, 145, 148, 159, 171, 206, 215, 225, 236, 237],
  25: [199, 207, 234, 235],
  26: [192, 193, 200, 201, 202, 205, 210, 213, 218, 219, 238, 240, 242, 243, 255],
  27: [203, 204, 211, 212, 214, 221, 222, 223, 241, 244, 245, 246, 247, 248, 250, 251, 252, 253, 254],
  28: [2, 3, 4, 5, 6, 7, 8, 11, 12, 14, 15, 16, 17, 18, 19, 20, 21, 23, 24, 25, 26, 27, 28, 29, 30, 31, 127, 220, 249],
  30: [10, 13, 22, EOS],
}
const LEVELS = Array.from({ length: 31 }, (_, length) => SYMBOLS_BY_LENGTH[length] ?? [])

/** Returns the decoded bytes of b[start, end) as a Latin-1 string. */
export function decodeHuffman(b: Uint8Array, start: number, end: number): string {
  const decoded: number[] = []
  // The number of bits read of the current symbol, and their distance from the first code of that length.
  let length = 0
  let rank = 0
  for (let at = start; at < end; at++) {
    for (let shift = 7; shift >= 0; shift--) {
      rank = 2 * rank + ((b[at]! >> shift) & 1)
      const symbols = LEVELS[++length]!
      if (rank >= symbols.length) rank -= symbols.length
      else if (symbols[rank] === EOS) throw new ConnectionError(ErrorCode.COMPRESSION_ERROR, 'a string contains EOS')
      else {
        decoded.push(symbols[rank]!)
        length = rank = 0
      }
    }
  }
  const padding = (1 << length) - 1
  if (length > 7 || (b[end - 1]! & padding) !== padding)
    throw new ConnectionError(ErrorCode.COMPRESSION_ERROR, 'a string has invalid padding')
  return latin1Of(decoded)
}

/** The arguments of a call are on the stack, which a long header would overflow. */
const CHARS_PER_CALL = 8_192

export function latin1Of(bytes: Uint8Array | readonly number[]): string {
  if (bytes.length <= CHARS_PER_CALL) return Reflect.apply(String.fromCharCode, undefined, bytes) as string
  let text = ''
  for (let at = 0; at < bytes.length; at += CHARS_PER_CALL) text += latin1Of(bytes.slice(at, at + CHARS_PER_CALL))
  return text
}
