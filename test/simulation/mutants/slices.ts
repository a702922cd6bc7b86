// Mutants of the slicing of long work.
import type { Mutant } from './mutant.ts'

function mutant(name: string, file: string, find: string, replace: string, scenario: string): Mutant {
  return { name, rule: 'R10', edits: [{ file: `replica/src/core/${file}.ts`, find, replace }], scenario, seeds: 1 }
}

const NO_FAILOVER = 'long-deletes-cause-no-failover'

export const SLICE_MUTANTS: readonly Mutant[] = [
  mutant(
    'long work is done in one step',
    'services/due-entries',
    '#runFor(this.#left)',
    '#runFor(Infinity)',
    NO_FAILOVER,
  ),
  mutant(
    'a read overtakes the rest of a long entry',
    'parts/reads/reads',
    "return this.#hold(connection, m, 'slice', askedAt)",
    '{\n' +
      '  const { settle } = due\n' +
      '  due.settle = () => {}\n' +
      '  Array.from(this.#queries.run(connection, m, permit, ageMs, atLeast, askedAt))\n' +
      '  due.settle = settle\n' +
      '  return\n' +
      '}',
    NO_FAILOVER,
  ),
  mutant(
    'a seal waits for the rest of a long entry',
    'parts/epochs/seal',
    's.due.settleVersion()',
    's.due.settle()',
    'primary-dies-during-a-long-delete',
  ),
]
