// Mutants of groups that rest (PROTOCOL 2).
import type { Mutant } from './mutant.js'

const GROUP = 'configsvc/dist/core/group'
const LIVENESS = 'configsvc/dist/core/liveness'

export const REST_MUTANTS: readonly Mutant[] = [
  {
    name: 'a process does not speak for its groups that rest',
    rule: 'PROTOCOL 2',
    edits: [{ file: `${LIVENESS}/processes.js`, find: '-Infinity : heardAt', replace: '-Infinity : -Infinity' }],
    story: 'group-rests-and-loses-its-primary',
    seeds: 1,
  },
  {
    name: 'the leader leaves groups at rest whose process is silent',
    rule: 'PROTOCOL 2',
    edits: [{ file: `${GROUP}/alarm-clock.js`, find: 'Math.min(until, this.#silentAt(voucher))', replace: 'Infinity' }],
    story: 'group-rests-and-loses-its-primary',
    seeds: 1,
  },
  {
    name: 'a process speaks for a replica that rests beside others',
    rule: 'PROTOCOL 2',
    edits: [{ file: `${LIVENESS}/detector.js`, find: 'k.doubtedAt ?? Infinity', replace: 'Infinity' }],
    story: 'primary-of-a-group-that-rests-ends-alone',
    seeds: 1,
  },
  {
    name: 'a process that has ended speaks for its groups',
    rule: 'PROTOCOL 2',
    edits: [{ file: `${LIVENESS}/processes.js`, find: '-Infinity : heardAt', replace: '-Infinity : Infinity' }],
    story: 'group-rests-and-loses-its-primary',
    seeds: 1,
  },
]
