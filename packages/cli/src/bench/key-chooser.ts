// Chooses the key of an operation: uniformly, zipfian with the hot keys scattered over the key space (as in YCSB), or
// skewed towards the latest inserts.
import { mix32 } from './random.ts'
import type { Random } from './random.ts'
import { Zipfian } from './zipfian.ts'

export const DISTRIBUTIONS = ['uniform', 'zipfian', 'latest'] as const
export type Distribution = (typeof DISTRIBUTIONS)[number]

/**
 * YCSB draws ranks over this many items, whatever the number of keys, and scatters them with a hash. The zeta sum over
 * these items is precomputed.
 */
const SCATTERED_ITEMS = 10_000_000_000
const SCATTERED_ZETA = 26.46902820178302
const WORD = 0x100000000

/** Returns the number of a key. Inserted keys come after the loaded ones. */
export type ChooseKey = () => number

/**
 * Returns a function that chooses keys with the given distribution. `present` returns how many keys currently exist,
 * numbered from 0; that count never decreases.
 */
export function keyChooser(
  distribution: Distribution,
  keys: number,
  random: Random,
  present: () => number = () => keys,
): ChooseKey {
  if (distribution === 'uniform') return () => random.below(present())
  if (distribution === 'zipfian') return zipfianKeys(keys, random)
  return latestKeys(random, present)
}

function zipfianKeys(keys: number, random: Random): ChooseKey {
  const ranks = new Zipfian(SCATTERED_ITEMS, SCATTERED_ZETA)
  return () => scattered(ranks.rank(random.fraction()), keys)
}

/** Maps a rank to a key by a hash, so that hot keys are not adjacent. */
export function scattered(rank: number, keys: number): number {
  const high = Math.floor(rank / WORD)
  return (mix32(mix32(rank | 0) ^ high) >>> 0) % keys
}

function latestKeys(random: Random, present: () => number): ChooseKey {
  let known = present()
  const ranks = new Zipfian(known)
  return () => {
    const now = present()
    if (now > known) {
      known = now
      ranks.grow(now)
    }
    return known - 1 - ranks.rank(random.fraction())
  }
}
