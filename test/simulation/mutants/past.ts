// Mutants of the KV store's history of earlier versions.
import type { Mutant } from './mutant.ts'

const SCENARIO = 'past-is-read'

export const PAST_MUTANTS: readonly Mutant[] = [
  {
    name: 'the newest record of a key tells the past, not the oldest',
    rule: 'PROTOCOL 9 history',
    edits: [
      {
        file: 'vkv/src/core/store/history/range-search.ts',
        find: ' || readU53(b, undoAt + UNDO.version) > at',
        replace: '',
      },
    ],
    scenario: SCENARIO,
    seeds: 1,
  },
  {
    name: 'what was dropped is taken for never changed',
    rule: 'PROTOCOL 9 history',
    edits: [
      {
        file: 'vkv/src/core/store/history/key-history.ts',
        find: 'return this.journal.undoFloor - 1',
        replace: 'return 0',
      },
    ],
    scenario: SCENARIO,
    seeds: 1,
  },
  {
    name: 'deletions leave no record',
    rule: 'PROTOCOL 9 history',
    edits: [
      {
        file: 'vkv/src/core/store/history/key-history.ts',
        find: 'if (this.keptBytes === 0 ||',
        replace: 'if (kind !== CHANGE_PUT); else if (this.keptBytes === 0 ||',
      },
    ],
    scenario: SCENARIO,
    seeds: 1,
  },
]
