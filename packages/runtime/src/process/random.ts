// Randomness of this process: for jitter, for names, and for secrets.
import { randomBytes, randomInt } from 'node:crypto'
import type { Random } from '@coppice/protocol'

/** Math.random, as it was when this module was loaded: for jitter, never for identities. */
export const systemRandom: Random = Math.random

/** A random identity (store, cluster, process incarnation): 128 bits in hexadecimal. */
export function randomId(): string {
  return randomBytes(16).toString('hex')
}

/** 256 random bits that nobody can guess, as text. */
export function randomSecret(): string {
  return randomBytes(32).toString('base64url')
}

/** A random seed for a core's own jitter. */
export function randomSeed(): number {
  return randomInt(2 ** 32)
}
