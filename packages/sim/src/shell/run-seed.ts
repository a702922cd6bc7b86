// Gives a run production's store, which the pure part of the simulator cannot import.
import { runWith, type RunOptions, type RunResult } from '../run.ts'
import { RealStore } from './real-store.ts'

/** Runs one seed. A violation is returned in the result, and never causes a rejection. */
export function runSeed(seed: number, options: RunOptions): Promise<RunResult> {
  return runWith(seed, { ...options, ports: { ...options.ports, newStore: (around) => new RealStore(around) } })
}
