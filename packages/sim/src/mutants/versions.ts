// Mutants of a change of the group's version.
import type { MutantDefinition } from './mutant.js'

const SCENARIO = 'rolling-upgrade'

export const VERSION_MUTANTS: readonly MutantDefinition[] = [
  {
    // Members with older programs do not respond, and the primary does not wait for them.
    name: 'version changes before all have it',
    rule: 'D1',
    edits: [
      {
        file: 'replica/dist/core/writes/version-switch.js',
        find: ' || this.#missing().length > 0',
        replace: '',
      },
    ],
    scenario: SCENARIO,
    seeds: 1,
  },
  {
    // A restart replays the whole log with the newest available version.
    name: 'replay by the newest version',
    rule: 'I9',
    edits: [
      {
        file: 'replica/dist/core/stored-state.js',
        find: 'this.applier = new Applier(',
        replace: 'this.versions.use(this.versions.names.at(-1)); this.applier = new Applier(',
      },
    ],
    scenario: SCENARIO,
    seeds: 1,
  },
]
