// The damage oracle (test/README.md). A combination is named by four words: FILE HOW RESTART OPERATION.
import { crc32 } from 'node:zlib'
import { seeded } from '../../kit/random.mjs'
import { Fixture } from './fixture.mjs'
import { NAMES } from './operations.mjs'
import { FATAL_FILES, needsRecovery, RESTARTS, Trial } from './trial.mjs'

const HOWS = ['flip', 'truncate', 'delete']

/** For each kind of file, its fixture and the operations that can meet its damage. */
const FILES = {
  values: { layout: 'small', operations: NAMES.all },
  rewritten: { layout: 'rewritten', operations: NAMES.all },
  journal: { layout: 'longHistory', operations: [...NAMES.history, ...NAMES.copies] },
  lost: { layout: 'small', operations: [...NAMES.reads, ...NAMES.comparisons, 'newMember'] },
  timeline: { layout: 'rolledBack', operations: NAMES.history },
  // No call of a client reads these files, so one operation stands for all.
  ...Object.fromEntries(FATAL_FILES.map((file) => [file, { layout: 'small', operations: ['txnCompare'] }])),
}

/**
 * Returns the names of the combinations that have all these words. The operation `each` stands for all operations, while no
 * repair runs. `drawn` is the one that the seed chooses, and races with the repair. A word may also name an operation.
 * @param {string[]} words
 */
export function combinations(...words) {
  const named = words.filter((word) => NAMES.all.includes(word))
  const all = []
  for (const [file, { operations }] of Object.entries(FILES))
    for (const how of HOWS)
      for (const restart of Object.keys(RESTARTS))
        for (const operation of named.length > 0 ? operations : usualOperations(file, restart))
          all.push([file, how, restart, operation])
  return all.filter((parts) => words.every((word) => parts.includes(word))).map((parts) => parts.join(' '))
}

function usualOperations(file, restart) {
  if (FATAL_FILES.includes(file) || file === 'timeline') return ['drawn']
  return ['each', ...(file === 'lost' ? [] : ['drawn']), ...loneOperations(file, restart)]
}

/** All operations on lost values use the same keys, so `each` leaves out those that would disturb the others. */
function loneOperations(file, restart) {
  if (file !== 'lost') return []
  return ['condPut', 'newMember', ...NAMES.comparisons.filter((name) => needsRecovery(file, restart, name))]
}

export class DamageOracle {
  #seed
  /** By layout. Each is written when it is first needed. */
  #fixtures = new Map()

  /** The seed decides the values and the damage. The timing of the servers is real. */
  constructor(seed) {
    this.#seed = seed
  }

  /** Calls `onStep` with the name of each step that begins. Rejects with the step that failed. */
  async run(name, onStep = () => undefined) {
    const [file, how, restart, operation] = name.split(' ')
    const { layout } = FILES[file]
    if (!this.#fixtures.has(layout)) this.#fixtures.set(layout, await Fixture.create(layout, this.#seed))
    const random = seeded(crc32(`${this.#seed} ${name}`))
    const each = FILES[file].operations.filter((other) => !loneOperations(file, restart).includes(other))
    const operations = { each, drawn: [each[Math.floor(random() * each.length)]] }[operation] ?? [operation]
    await new Trial(this.#fixtures.get(layout), { file, how, restart, operations }, random, onStep).run()
  }

  async close() {
    for (const { cluster } of this.#fixtures.values()) await cluster.stop()
  }
}
