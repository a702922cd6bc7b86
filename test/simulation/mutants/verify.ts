// A mutant that computes a member's state hash at the wrong log index (I9). Operators compare these hashes between
// members. Separate tests of the tables check that the hash is correct under concurrent changes.
import type { Mutant } from './mutant.ts'

const SCENARIO = 'verified-while-written'

export const VERIFY_MUTANTS: readonly Mutant[] = [
  {
    name: 'hash is taken wherever a member is',
    rule: 'I9',
    edits: [
      {
        file: 'replica/src/core/parts/writes/state-hash.ts',
        find: 'this.reached(s.log.nextIndex)',
        replace: 'this.#begin()',
      },
    ],
    scenario: SCENARIO,
    seeds: 3,
  },
]
