// A mutant of the index at which the state hash that operators compare is taken (I9). The hash's content under
// concurrent changes is tested on the tables themselves.
import type { Mutant } from './mutant.js'

const STORY = 'verified-while-written'

export const VERIFY_MUTANTS: readonly Mutant[] = [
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
    story: STORY,
    seeds: 3,
  },
]
