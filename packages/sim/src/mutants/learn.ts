// Mutants of learning (PROTOCOL 2.2).
import type { MutantDefinition } from './mutant.js'

export const LEARN_MUTANTS: readonly MutantDefinition[] = [
  {
    // The learner keeps asking its first source, although that one is dead and LEARN names another.
    name: 'learner keeps its source',
    rule: 'PROTOCOL 2.2',
    edits: [
      {
        file: 'replica/dist/core/epochs/learn.js',
        find: 'if (this.#running && m.source.id !== this.#source && this.#fetch.isFruitless)',
        replace: 'if (false)',
      },
      { file: 'replica/dist/core/epochs/learn.js', find: 'this.#fetch.alsoFrom(m.source.id);', replace: ';' },
    ],
    scenario: 'source-of-a-learner-dies',
    seeds: 2,
  },
  {
    // The learner discarded its state for a snapshot that never arrives, and then continues from that incomplete state.
    name: 'learner goes on with half a state',
    rule: 'PROTOCOL 5',
    edits: [
      {
        file: 'replica/dist/core/shared.js',
        find: 'recallState() {',
        replace: 'recallState() { return false;',
      },
    ],
    scenario: 'snapshot-ends-halfway',
    seeds: 2,
  },
  {
    // The learner keeps the chunks that it has, although the source has a different snapshot by now.
    name: 'chunks of two snapshots',
    rule: 'PROTOCOL 5',
    edits: [
      {
        file: 'replica/dist/core/transfer/fetch.js',
        find: 'left?.origin.snapshotId === snapshotId ? left : undefined',
        replace: 'left',
      },
    ],
    scenario: 'killed-learner-finds-another-snapshot',
    seeds: 2,
  },
  {
    // The learner assumes that it has the chunks that it had only requested when it was killed.
    name: 'resumed with what was only asked for',
    rule: 'PROTOCOL 5',
    edits: [
      {
        file: 'replica/dist/core/transfer/fetch.js',
        find: 'this.#incoming.found(resumed.have);',
        replace: 'this.#incoming.found([...Array(chunks).keys()]);',
      },
    ],
    scenario: 'killed-learner-goes-on',
    seeds: 2,
  },
  {
    // The state that is rebuilt from an incoming snapshot has no client sessions.
    name: 'rebuilt without the table',
    rule: 'PROTOCOL 6',
    edits: [
      {
        file: 'replica/dist/core/transfer/rebuild.js',
        find: 'this.#loader.add(next);',
        replace: 'if (next[0] !== 1) this.#loader.add(next);',
      },
    ],
    scenario: 'spare-learns-a-snapshot',
    seeds: 2,
  },
]
