// Chooses the new seeds of the nightly tier, and its shares of long plans. The quick tier and CI have fixed seeds.
import { crc32 } from 'node:zlib'
import { isSoak } from './rounds.mjs'

/** Lower seeds are the fixed ones of the tests and of the soak runs. */
const LOWEST = 100_000
const SEEDS_PER_TURN = 10_000
const DAY_MS = 86_400_000

/**
 * The first seed of a turn, such as a day. Consecutive turns have different seeds and consecutive shares.
 * @param {number} turn
 */
export function firstSeedOf(turn) {
  return LOWEST + turn * SEEDS_PER_TURN
}

/**
 * Returns the first of a run of consecutive seeds: COPPICE_FIRST_SEED, or else the first seed of `turn`.
 * @param {number} [turn] Default: today's date in UTC.
 */
export function firstNewSeed(turn = Math.floor(Date.now() / DAY_MS)) {
  const given = process.env.COPPICE_FIRST_SEED
  if (given === undefined) return firstSeedOf(turn)
  if (!/^[1-9]\d*$/.test(given)) throw new Error(`COPPICE_FIRST_SEED must be a positive integer, not "${given}"`)
  return Number(given)
}

/**
 * Deals the names into `shares` shares, and returns the seed's share in its original order. That many consecutive
 * turns cover every name once.
 * @param {readonly string[]} names
 * @param {number} shares
 * @param {number} seed
 */
export function shareOf(names, shares, seed) {
  const turn = Math.floor(seed / SEEDS_PER_TURN)
  // Plans come from nested loops, so every nth name would always have the same innermost choice.
  const shuffled = names.toSorted((a, b) => crc32(a) - crc32(b))
  const share = new Set(shuffled.filter((_, i) => i % shares === turn % shares))
  return names.filter((name) => share.has(name))
}

/**
 * Returns this run's share of the names. A soak run gets all of them.
 * @param {readonly string[]} names
 * @param {number} shares
 */
export function rotatingShare(names, shares) {
  return isSoak ? [...names] : shareOf(names, shares, firstNewSeed())
}
