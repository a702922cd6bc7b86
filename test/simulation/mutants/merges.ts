// Mutants of merges in the store.
import type { Mutant } from './mutant.ts'

const SCENARIO = 'copies-merge'

export const MERGE_MUTANTS: readonly Mutant[] = [
  {
    name: 'repeated merge is done again',
    rule: 'PROTOCOL 9 idempotencyKey',
    edits: [
      {
        file: 'vkv/src/core/apply-once.ts',
        find: 'if (!isDone)',
        replace: "if (!isDone || OPERATIONS[op.kind].name === 'merge')",
      },
    ],
    scenario: SCENARIO,
    seeds: 8,
  },
  {
    name: 'merge takes the present value for the ancestor',
    rule: 'PROTOCOL 9 merges',
    edits: [
      {
        file: 'vkv/src/core/native/merges/judge-edit.ts',
        find: 'edit.lcaVersion === version',
        replace: 'edit.lcaVersion > 0',
      },
    ],
    scenario: SCENARIO,
    seeds: 2,
  },
  {
    // In this mutant, each process decides from its own local history, instead of from the log, which old versions to
    // drop.
    name: 'old versions are dropped by each member on its own',
    rule: 'PROTOCOL 9 merges',
    edits: [
      {
        file: 'vkv/src/core/store/merge-table.ts',
        find: 'past.length - first < maxVersions',
        replace: 'past.length - first < 1 + ((this.seen = (this.seen ?? 0) + 1) % 16)',
      },
    ],
    scenario: SCENARIO,
    seeds: 2,
  },
  {
    name: 'a duplicate of a working copy merges its edit again',
    rule: 'PROTOCOL 9 merges',
    edits: [{ file: 'vkv/src/core/native/merges/judge-edit.ts', find: 'duplicate !== undefined', replace: 'false' }],
    scenario: SCENARIO,
    seeds: 1,
  },
  {
    name: 'snapshot leaves out older versions',
    rule: 'PROTOCOL 9 merges',
    edits: [
      {
        file: 'vkv/src/core/store/key-store.ts',
        find: 'this.merges.types, this.merges.past]',
        replace: 'this.merges.types]',
      },
    ],
    scenario: SCENARIO,
    seeds: 2,
  },
]
