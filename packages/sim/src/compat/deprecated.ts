// Released names that the repository no longer uses.
import type { Mutant } from '../scenarios/mutant.js'
import { PAXOS_MUTANTS } from '../scenarios/paxos-mutants.js'
import { PAXOS_SCENARIOS } from '../scenarios/paxos.js'
import { SCENARIOS, type Scenario } from '../scenarios/scenarios.js'

/** @internal The mutants of the Paxos rules. All others are tests of the repository, and are not published. */
export const MUTANTS: readonly Mutant[] = PAXOS_MUTANTS.map((mutant) => ({ ...mutant, story: mutant.scenario }))

/** @internal The scenarios that catch `MUTANTS`. */
export const MUTANT_SCENARIOS: readonly Scenario[] = PAXOS_SCENARIOS

/** @deprecated Use `Scenario`. */
export type Story = Scenario

/** @deprecated Use `SCENARIOS`. */
export const STORIES: typeof SCENARIOS = SCENARIOS

/** @deprecated Use `MUTANT_SCENARIOS`. */
export const MUTANT_STORIES: typeof MUTANT_SCENARIOS = MUTANT_SCENARIOS
