// The time and the randomness that user code gets from its context, `Date`, `Math.random` and `crypto.randomUUID`.
import { SeededRandom } from '@coppice/protocol'
import type { GuardScope, MachinePorts, Sources } from './ports.ts'

/**
 * Returns the random numbers of one run of user code. They come from `seed` only where a second run must draw the same
 * numbers: in a simulation, and in the log formats in which every replica runs the commands.
 */
export function generatorOf({ random }: MachinePorts, { rules }: GuardScope, seed: number): () => number {
  if (random !== undefined && rules.records === 'outcomes') return random
  let generator: SeededRandom | undefined
  return () => (generator ??= new SeededRandom(Math.abs(Math.floor(seed)))).next()
}

/** Returns a version 4 UUID. The bits of `unique` are mixed in, because two commands can have the same random seed. */
export function uuidOf(sources: Sources): string {
  const { unique = '' } = sources
  const digits = Array.from({ length: 32 }, () => Math.floor(sources.random() * 16))
  for (let i = 0; i < 2 * unique.length; i++) digits[i % 32]! ^= (unique.charCodeAt(i >> 1) >> (4 * (i & 1))) & 15
  digits[12] = 4
  digits[16] = 8 | (digits[16]! & 3)
  const hex = digits.map((digit) => digit.toString(16)).join('')
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}
