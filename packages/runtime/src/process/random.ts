// Randomness of this process: for jitter, for names, and for secrets.
import { randomBytes, randomInt } from 'node:crypto'
import type { Random } from '@coppice/protocol'

/** `Math.random`, captured when this module was loaded. Use it for jitter, never for ids. */
export const systemRandom: Random = Math.random

/** A random identity (store, cluster, process incarnation): 128 bits in hexadecimal. */
export function randomId(): string {
  return randomBytes(16).toString('hex')
}

/** Returns 256 cryptographically secure random bits, as a string. */
export function randomSecret(): string {
  return randomBytes(32).toString('base64url')
}

/** A random seed for a core's own jitter. */
export function randomSeed(): number {
  return randomInt(2 ** 32)
}
