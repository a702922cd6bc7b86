// Mutants of a group's automatic handling of full and slow disks.
import type { Mutant } from './mutant.ts'

export const DISK_MUTANTS: readonly Mutant[] = [
  {
    name: 'full primary keeps the lead',
    rule: 'PROTOCOL 2',
    edits: [
      {
        file: 'configsvc/src/core/group/planner.ts',
        find: 'if (handover !== undefined)',
        replace: 'if (false)',
      },
    ],
    scenario: 'disk-of-the-primary-runs-full',
    seeds: 3,
  },
  {
    // In this mutant, a client of a full group retries until its timeout and never learns that the group lacks space.
    name: 'group without room does not say so',
    rule: 'PROTOCOL 5 R4',
    edits: [
      {
        file: 'replica/src/core/parts/writes/operations.ts',
        find: 'if (ofGroup === undefined)',
        replace: 'if (true)',
      },
    ],
    scenario: 'disks-of-all-run-full',
    seeds: 1,
  },
  {
    // This mutant rejects deletes on a full disk, so the only way to recover is a larger disk.
    name: 'deletes need room',
    rule: 'PROTOCOL 5 R4',
    edits: [
      {
        file: 'replica/src/core/parts/writes/operations.ts',
        find: 'return this.#s.rules.allowedWhenFull?.(buffer, start, end) === true',
        replace: 'return false',
      },
    ],
    scenario: 'disks-of-all-run-full',
    seeds: 1,
  },
  {
    name: 'reserve of a full store has no limit',
    rule: 'PROTOCOL 5 R4',
    edits: [
      {
        file: 'replica/src/core/parts/writes/operations.ts',
        find: ' && this.#s.state.takeReserve(index, buffer, start, end, asker)',
        replace: '',
      },
    ],
    scenario: 'reserves-of-a-full-group-run-out',
    seeds: 1,
  },
  {
    name: 'member without room is kept to its end',
    rule: 'PROTOCOL 2',
    edits: [
      {
        file: 'configsvc/src/core/group/planner.ts',
        find: 'if (without !== undefined)',
        replace: 'if (false)',
      },
    ],
    scenario: 'disk-of-a-backup-runs-full',
    seeds: 1,
  },
  {
    name: 'slow disk is waited for',
    rule: 'PROTOCOL 2',
    edits: [
      {
        file: 'configsvc/src/core/group/planner.ts',
        find: 'if (slow === undefined',
        replace: 'if (true',
      },
    ],
    scenario: 'disk-of-a-member-is-slow',
    seeds: 1,
  },
  {
    name: 'no spare takes the place of a full member',
    rule: 'PROTOCOL 2',
    edits: [
      {
        file: 'configsvc/src/core/group/planner.ts',
        find: 'if (replaced !== undefined)',
        replace: 'if (false)',
      },
    ],
    scenario: 'disk-runs-full-beside-a-spare',
    seeds: 1,
  },
]
