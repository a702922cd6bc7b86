// A mutant of the index at which the state hash that operators compare is taken (I9). The hash's content under
// concurrent changes is tested on the tables themselves.
import type { MutantDefinition } from './mutant.js'

const SCENARIO = 'verified-while-written'

export const VERIFY_MUTANTS: readonly MutantDefinition[] = [
  {
    name: 'hash is taken wherever a member is',
    rule: 'I9',
    edits: [
      {
        file: 'replica/dist/core/writes/state-hash.js',
        find: 'this.reached(s.log.nextIndex);',
        replace: 'this.#begin();',
      },
    ],
    scenario: SCENARIO,
    seeds: 3,
  },
]
