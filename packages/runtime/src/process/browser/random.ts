// Randomness in a browser. This file replaces random.ts there.
import type { Random } from '@coppice/protocol'

/** `Math.random`, captured when this module was loaded. Use it for jitter, never for ids. */
export const systemRandom: Random = Math.random

/** A random identity: 128 bits in hexadecimal. */
export function randomId(): string {
  return [...randomBytes(16)].map((byte) => byte.toString(16).padStart(2, '0')).join('')
}

/** Returns 256 cryptographically secure random bits, as a string. */
export function randomSecret(): string {
  const text = btoa(String.fromCharCode(...randomBytes(32)))
  return text.replaceAll('+', '-').replaceAll('/', '_').replace(/=+$/, '')
}

function randomBytes(length: number): Uint8Array {
  return crypto.getRandomValues(new Uint8Array(length))
}
