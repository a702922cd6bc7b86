// Mutants of the KV store's history of earlier versions.
import type { MutantDefinition } from './mutant.js'

const SCENARIO = 'past-is-read'

export const PAST_MUTANTS: readonly MutantDefinition[] = [
  {
    name: 'the newest record of a key tells the past, not the oldest',
    rule: 'PROTOCOL 9 history',
    edits: [{ file: 'vkv/dist/core/past/history-index.js', find: 'found = at;', replace: 'return at;' }],
    scenario: SCENARIO,
    seeds: 1,
  },
  {
    name: 'what was dropped is taken for never changed',
    rule: 'PROTOCOL 9 history',
    edits: [{ file: 'vkv/dist/core/past/undo-log.js', find: 'return this.#log.floor - 1', replace: 'return 0' }],
    scenario: SCENARIO,
    seeds: 1,
  },
  {
    name: 'deletions leave no record',
    rule: 'PROTOCOL 9 history',
    edits: [
      {
        file: 'vkv/dist/core/key-store.js',
        find: `this.undo.note(index, this.elapsedMs, handle, this, b, keyStart, keyEnd);
        this.keys.remove(`,
        replace: 'this.keys.remove(',
      },
    ],
    scenario: SCENARIO,
    seeds: 1,
  },
]
