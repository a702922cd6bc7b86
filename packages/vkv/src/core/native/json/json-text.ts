// Decodes a stored JSON text as an editor may have saved it: in UTF-8 or UTF-16, with a byte order mark.
import type { TextPort } from '@coppice/protocol'

/** Returns the text without its byte order mark. */
export function jsonTextOf(bytes: Uint8Array, text: Pick<TextPort, 'decode'>): string {
  if (!hasOrderMark(bytes)) return text.decode(bytes)
  if (bytes[0] === 0xef) return text.decode(bytes.subarray(3))
  const low = bytes[0] === 0xff ? 0 : 1
  let json = ''
  // An odd last byte becomes a character that JSON does not allow.
  for (let at = 2; at < bytes.length; at += 2)
    json += String.fromCharCode((bytes[at + low] ?? 0xff) | ((bytes[at + 1 - low] ?? 0xff) << 8))
  return json
}

function hasOrderMark(b: Uint8Array): boolean {
  if (b[0] === 0xef) return b[1] === 0xbb && b[2] === 0xbf
  return (b[0] === 0xff && b[1] === 0xfe) || (b[0] === 0xfe && b[1] === 0xff)
}
