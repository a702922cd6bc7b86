// Mutants of restores and recoveries (PROTOCOL P7, P8).
import type { Mutant } from './mutant.ts'

export const RESTORE_MUTANTS: readonly Mutant[] = [
  {
    name: 'a restore is known to the leader alone',
    rule: 'PROTOCOL P7',
    edits: [
      { file: 'configsvc/src/core/register/restored-start.ts', find: '{ ...s, start: nextIndex }', replace: 's' },
    ],
    scenario: 'restored-replica-goes-down-and-the-leader-restarts',
    seeds: 1,
  },
  {
    name: 'a restored group may be activated at genesis',
    rule: 'PROTOCOL P7',
    edits: [
      {
        file: 'configsvc/src/core/register/restored-start.ts',
        find: 'awaitsRestoredState(s) && start <= GENESIS_NEXT',
        replace: 'false',
      },
    ],
    scenario: 'operator-names-empty-members-for-a-restored-group',
    seeds: 1,
  },
  {
    name: 'a survivor that cut its log claims its whole epoch',
    rule: 'PROTOCOL P8',
    edits: [{ file: 'replica/src/core/storage/survivor.ts', find: 'meta.rewoundIn === meta.epoch', replace: 'false' }],
    scenario: 'former-primary-cuts-committed-entries-to-catch-up',
    seeds: 1,
  },
]
