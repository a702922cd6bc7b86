// The kit that tests and benchmarks share.
export { freeAddress, freePort, freePorts } from './ports.mjs'
export { isSoak, rounds } from './rounds.mjs'
export { firstNewSeed, rotatingShare } from './seeds.mjs'
export { pause, until, within } from './wait.mjs'
