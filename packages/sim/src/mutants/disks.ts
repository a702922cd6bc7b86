// Mutants of how a group helps itself when a disk is ill.
import type { Mutant } from './mutant.js'

export const DISK_MUTANTS: readonly Mutant[] = [
  {
    name: 'full primary keeps the lead',
    rule: 'PROTOCOL 2',
    edits: [
      {
        file: 'configsvc/dist/core/group/planner.js',
        find: 'if (handover !== undefined)',
        replace: 'if (false)',
      },
    ],
    story: 'disk-of-the-primary-runs-full',
    seeds: 3,
  },
  {
    // Until its time is up a clerk tries again and again, and does not learn why.
    name: 'group without room does not say so',
    rule: 'PROTOCOL 5 R4',
    edits: [
      {
        file: 'replica/dist/core/writes/primary.js',
        find: 'if (ofGroup === undefined)',
        replace: 'if (true)',
      },
    ],
    story: 'disks-of-all-run-full',
    seeds: 1,
  },
  {
    // Then there is no way out but a larger disk.
    name: 'deletes need room',
    rule: 'PROTOCOL 5 R4',
    edits: [
      {
        file: 'replica/dist/core/writes/primary.js',
        find: 'return this.#s.rules.needsNoRoom?.(buffer, start, end) === true;',
        replace: 'return false;',
      },
    ],
    story: 'disks-of-all-run-full',
    seeds: 1,
  },
  {
    name: 'member without room is kept to its end',
    rule: 'PROTOCOL 2',
    edits: [
      {
        file: 'configsvc/dist/core/group/planner.js',
        find: 'if (without !== undefined)',
        replace: 'if (false)',
      },
    ],
    story: 'disk-of-a-backup-runs-full',
    seeds: 1,
  },
  {
    name: 'slow disk is waited for',
    rule: 'PROTOCOL 2',
    edits: [
      {
        file: 'configsvc/dist/core/group/planner.js',
        find: 'if (slow === undefined ||',
        replace: 'if (true ||',
      },
    ],
    story: 'disk-of-a-member-is-slow',
    seeds: 1,
  },
  {
    name: 'no spare takes the place of a full member',
    rule: 'PROTOCOL 2',
    edits: [
      {
        file: 'configsvc/dist/core/group/planner.js',
        find: 'if (replaced !== undefined)',
        replace: 'if (false)',
      },
    ],
    story: 'disk-runs-full-beside-a-spare',
    seeds: 1,
  },
]
