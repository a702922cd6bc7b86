// Mutants of a change of the group's version.
import { mutant, type Mutant } from './mutant.ts'

const SCENARIO = 'rolling-upgrade'

export const VERSION_MUTANTS: readonly Mutant[] = [
  {
    name: 'an old spare receives a switch that it cannot read',
    rule: 'D1',
    edits: [
      {
        file: 'replica/src/core/parts/transfer/source.ts',
        find: '!previousReads(s.versions.current)',
        replace: 'false',
      },
    ],
    scenario: 'old-spare-joins-during-a-switch',
    seeds: 1,
  },
  mutant(
    'a new primary writes before its members have named their versions',
    'R13',
    'switch-before-the-first-write',
    'replica/src/core/parts/writes/proposer.ts',
    'this.#olderMembers === undefined &&',
    'false &&',
  ),
  // The previous release answers the primary's question, but names fewer versions.
  mutant(
    'one upgraded backup is enough for a switch',
    'D1',
    'rolling-upgrade-with-value-files',
    'replica/src/core/state/versions.ts',
    'all.every((names) => names.includes(name))',
    'all.some((names) => names.includes(name))',
  ),
  {
    // In this mutant, the primary switches the version without waiting for members that have not confirmed the new
    // version.
    name: 'version changes before all have it',
    rule: 'D1',
    edits: [
      {
        file: 'replica/src/core/parts/writes/version-switch.ts',
        find: ' || this.#missing().length > 0',
        replace: '',
      },
    ],
    scenario: SCENARIO,
    seeds: 1,
  },
  {
    // In this mutant, a restarted replica replays the whole log with the newest state machine version, instead of the
    // version in which each entry was written.
    name: 'replay by the newest version',
    rule: 'I9',
    edits: [
      {
        file: 'replica/src/core/storage/stored-state.ts',
        find: 'this.applier = new Applier(',
        replace: 'this.versions.use(this.versions.names.at(-1)); this.applier = new Applier(',
      },
    ],
    scenario: SCENARIO,
    seeds: 1,
  },
]
