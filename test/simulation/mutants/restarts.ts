// Mutants of the snapshots that keep a restart short (PROTOCOL 7).
import type { Mutant } from './mutant.ts'

function mutant(name: string, scenario: string, file: string, find: string, replace: string): Mutant {
  return {
    name,
    rule: 'PROTOCOL 7',
    edits: [{ file: `replica/src/core/${file}.ts`, find, replace }],
    scenario,
    seeds: 1,
  }
}

export const RESTART_MUTANTS: readonly Mutant[] = [
  mutant(
    'an idle group takes no snapshot',
    'idle-group-takes-one-snapshot',
    'parts/snapshots/snapshots',
    '(quiescent && !this.#isCopied',
    '(false && !this.#isCopied',
  ),
  mutant(
    'an idle group takes a snapshot after every write',
    'idle-group-takes-one-snapshot',
    'tuning',
    'earlyFraction: 1 / 4',
    'earlyFraction: 1 / 1000',
  ),
  mutant(
    'a member leaves before it begins its last snapshot',
    'members-take-a-snapshot-before-they-stop',
    'node/replica-node',
    '.beginFinal()',
    '',
  ),
  mutant(
    'a stop waits for uncommitted entries',
    'primary-stops-with-an-uncommitted-entry',
    'parts/snapshots/snapshots',
    's.step.now + s.role.params.failMs',
    'Infinity',
  ),
  mutant(
    'a snapshot is used before its entries are committed',
    'primary-stops-with-an-uncommitted-entry',
    'parts/snapshots/snapshots',
    'role.commitIndex >= this.#writer.index ?',
    'true ?',
  ),
  mutant(
    'only bytes make a snapshot due',
    'small-entries-bound-the-replay',
    'parts/snapshots/snapshot-schedule',
    'return entries > 0 ?',
    'return false ?',
  ),
]
