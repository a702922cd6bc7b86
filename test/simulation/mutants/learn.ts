// Mutants of learning (PROTOCOL 2.2).
import { mutant, type Mutant } from './mutant.ts'

export const LEARN_MUTANTS: readonly Mutant[] = [
  mutant(
    'a learner is asked to copy from an epoch below its own',
    'PROTOCOL 2.2',
    'only-the-spare-has-entered',
    'configsvc/src/core/group/planner.ts',
    'planned.plan?.planned === true',
    'false',
  ),
  {
    // In this mutant, a replica that is copying the state keeps asking its first source, although that source is dead
    // and the config leader has named another.
    name: 'learner keeps its source',
    rule: 'PROTOCOL 2.2',
    edits: [
      {
        file: 'replica/src/core/parts/epochs/learn.ts',
        find: 'if (this.#running && m.source.id !== this.#source && this.#fetch.isFruitless)',
        replace: 'if (false)',
      },
      { file: 'replica/src/core/parts/epochs/learn.ts', find: 'this.#fetch.alsoFrom(m.source.id)', replace: ';' },
    ],
    scenario: 'source-of-a-learner-dies',
    seeds: 2,
  },
  {
    // A learner discards its state to receive a snapshot, which never arrives completely. In this mutant, the learner
    // continues from that incomplete state.
    name: 'learner goes on with half a state',
    rule: 'PROTOCOL 5',
    edits: [
      {
        file: 'replica/src/core/services/lifecycle.ts',
        find: 'recallState(): boolean {',
        replace: 'recallState(): boolean { return false;',
      },
    ],
    scenario: 'snapshot-ends-halfway',
    seeds: 2,
  },
  {
    // In this mutant, a learner that resumes a transfer keeps its old chunks, although the source now has a different
    // snapshot.
    name: 'chunks of two snapshots',
    rule: 'PROTOCOL 5',
    edits: [
      {
        file: 'replica/src/core/parts/transfer/fetch.ts',
        find: 'left !== undefined && haveSameState(left.origin.snapshotId, snapshotId) ? left : undefined',
        replace: 'left',
      },
    ],
    scenario: 'killed-learner-finds-another-snapshot',
    seeds: 2,
  },
  {
    // In this mutant, a restarted learner assumes that it has all snapshot chunks, including those that it had only
    // requested before it was killed.
    name: 'resumed with what was only asked for',
    rule: 'PROTOCOL 5',
    edits: [
      {
        file: 'replica/src/core/parts/transfer/fetch.ts',
        find: 'this.#incoming.found(resumed.have)',
        replace: 'this.#incoming.found([...Array(chunks).keys()])',
      },
    ],
    scenario: 'killed-learner-goes-on',
    seeds: 2,
  },
  {
    // In this mutant, the state that is rebuilt from an incoming snapshot lacks the client sessions.
    name: 'rebuilt without the table',
    rule: 'PROTOCOL 6',
    edits: [
      {
        file: 'replica/src/core/parts/transfer/rebuild.ts',
        find: 'this.#loader.add(next)',
        replace: 'if (next[0] !== 1) this.#loader.add(next)',
      },
    ],
    scenario: 'spare-learns-a-snapshot',
    seeds: 2,
  },
]
