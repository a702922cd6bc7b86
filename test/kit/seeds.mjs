// Chooses the new seeds of the nightly tier. The tests of the other tiers have fixed seeds.

/** Lower seeds are the fixed ones of the tests and of the soak runs. */
const LOWEST = 100_000
const SEEDS_PER_DAY = 10_000
const DAY_MS = 86_400_000

/** Returns the first of a run of consecutive seeds: COPPICE_FIRST_SEED, or a number derived from today's date in UTC. */
export function firstNewSeed() {
  const given = process.env.COPPICE_FIRST_SEED
  if (given === undefined) return LOWEST + Math.floor(Date.now() / DAY_MS) * SEEDS_PER_DAY
  if (!/^[1-9]\d*$/.test(given)) throw new Error(`COPPICE_FIRST_SEED must be a positive integer, not "${given}"`)
  return Number(given)
}
