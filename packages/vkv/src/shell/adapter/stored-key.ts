// Maps any key to one that the KV store accepts. A key that is already valid is not changed, so data that was written
// without this mapping stays readable.
import { createHash } from 'node:crypto'
import { MAX_KEY_BYTES, problemOfText } from '@coppice/protocol'

const MARKER = '~coppice-sha256~'
const HASH_LENGTH = 64
const MAX_BYTES_PER_CHAR = 3
const HASHED = new RegExp(`${MARKER}[0-9a-f]{${HASH_LENGTH}}$`)
/** With the `u` flag, a surrogate matches only if it is not part of a pair. */
const LONE_SURROGATE = /[\ud800-\udfff]/u

/** Whether `storedKey` produced this key by hashing. */
export function isHashedKey(stored: string): boolean {
  return stored.length > HASH_LENGTH && HASHED.test(stored)
}

/**
 * Returns the key under which `key` is stored after `prefix`. A number, or any other value, is converted to a string. A
 * key that is empty, too long or not valid Unicode is replaced by its beginning and its SHA-256 hash. A key that
 * already looks like such a replacement is hashed too, so that two different keys never collide.
 */
export function storedKey(key: unknown, prefix = ''): string {
  const text = String(key)
  const isShort = (prefix.length + text.length) * MAX_BYTES_PER_CHAR <= MAX_KEY_BYTES
  const fits = text !== '' && (isShort || Buffer.byteLength(prefix + text) <= MAX_KEY_BYTES)
  if (fits && problemOfText(text) === undefined && !isHashedKey(text)) return text
  // Hash the UTF-16 form, because UTF-8 would turn all lone surrogates into the same character.
  return `${keptBeginning(text, prefix)}${MARKER}${createHash('sha256').update(text, 'utf16le').digest('hex')}`
}

/** The beginning of `text` that a hashed key keeps, so that the key can still be found by a prefix. */
export function keptBeginning(text: string, prefix: string): string {
  const space = Math.max(MAX_KEY_BYTES - Buffer.byteLength(prefix) - MARKER.length - HASH_LENGTH, 0)
  const [valid = ''] = text.split(LONE_SURROGATE, 1)
  return valid.slice(0, new TextEncoder().encodeInto(valid, new Uint8Array(space)).read)
}
