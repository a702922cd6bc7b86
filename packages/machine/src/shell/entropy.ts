// The operating system's randomness, from which user code gets its random numbers and ids outside a simulation.
import { randomInt } from 'node:crypto'

/** Returns a uniformly distributed number in [0, 1) with 53 random bits. */
export const secureRandom = (): number => (randomInt(2 ** 26) * 2 ** 27 + randomInt(2 ** 27)) / 2 ** 53
