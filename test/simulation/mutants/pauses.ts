// Mutants of the rules that keep the pause after a server's exit short, and copies out of the way of commits.
import type { Mutant } from './mutant.ts'

const PACE = 'replica/src/core/parts/transfer/copy-pace.ts'
const BULK = 'replica/src/core/services/bulk-pace.ts'

export const PAUSE_MUTANTS: readonly Mutant[] = [
  {
    name: 'a lease outlasts several reports during rare writes',
    rule: 'L1',
    edits: [{ file: 'replica/src/core/parts/lease.ts', find: 'ms < params.leaseMs', replace: 'false' }],
    scenario: 'primary-dies-while-it-serves-rare-calls',
    seeds: 2,
  },
  {
    name: 'followers wait for a leader that has exited',
    rule: 'P5',
    edits: [
      { file: 'configsvc/src/core/register/election.ts', find: 'this.#lastLeaderContact?.id !== id', replace: 'true' },
    ],
    scenario: 'primary-and-config-leader-exit-together',
    seeds: 2,
  },
  {
    name: 'a new leader forgets which replicas have exited',
    rule: 'P5',
    edits: [{ file: 'configsvc/src/core/leadership.ts', find: 'host.exits.recent(host.now)', replace: '[]' }],
    scenario: 'primary-and-config-leader-exit-together',
    seeds: 2,
  },
  {
    name: 'a copy does not yield to commits',
    rule: 'R11',
    edits: [{ file: PACE, find: 'role.running &&', replace: 'false &&' }],
    scenario: 'spare-copies-over-a-shared-disk',
    seeds: 1,
  },
  {
    name: 'a copy speeds up although it delays commits',
    rule: 'R11',
    edits: [{ file: BULK, find: 'return waitMs - ', replace: 'return false && waitMs - ' }],
    scenario: 'spare-copies-over-a-slow-shared-disk',
    seeds: 1,
  },
  {
    name: 'a copy stays at its minimum rate',
    rule: 'R11',
    edits: [{ file: BULK, find: '2 * achieved > ', replace: '0 > ' }],
    scenario: 'spare-copies-with-what-commits-leave-over',
    seeds: 1,
  },
  {
    name: 'a copy is paced although writes wait for it',
    rule: 'R11',
    edits: [{ file: PACE, find: 'role.running &&', replace: '' }],
    scenario: 'writes-wait-for-the-copy-of-a-spare',
    seeds: 1,
  },
]
