// Mutants of the rules by which a write costs one round trip, and few messages (PROTOCOL R12, C1, C3).
import { mutant, type Mutant } from './mutant.ts'

const WRITES = 'replica/src/core/parts/writes'
const PACING = `${WRITES}/pacing.ts`

export const ROUND_TRIP_MUTANTS: readonly Mutant[] = [
  mutant(
    'a record waits for the network',
    'R12',
    'puts-cross-zones-in-one-round-trip',
    PACING,
    '&& isDiskIdle',
    '&& false',
  ),
  mutant(
    'a record does not wait for the disk',
    'R12',
    'puts-share-records-while-the-disk-is-busy',
    PACING,
    '&& isDiskIdle',
    '',
  ),
  mutant(
    'near members count as far',
    'R12',
    'puts-share-records-between-near-members',
    `${WRITES}/distance.ts`,
    'DISTANCE.farPart',
    '0',
  ),
  mutant(
    'the commit index waits for the next append',
    'C1',
    'puts-cross-regions-in-one-round-trip',
    PACING,
    '!this.#acks.isSubscribed(id)',
    'false',
  ),
  mutant(
    'a backup that counts acknowledgements also gets every commit message',
    'C3',
    'remote-backups-count-acknowledgements',
    PACING,
    '!this.#acks.isSubscribed(id)',
    'true',
  ),
  mutant(
    'a backup answers every commit message',
    'C1',
    'puts-cross-regions-in-one-round-trip',
    `${WRITES}/backup.ts`,
    'isRepeated &&',
    '',
  ),
  mutant(
    'a remote backup waits for the commit message',
    'C3',
    'remote-backups-count-acknowledgements',
    `${WRITES}/shared-acks.ts`,
    'role.commitUpTo(least)',
    'undefined',
  ),
  mutant(
    'a backup commits without the other backups',
    'C3',
    'remote-backups-count-acknowledgements',
    `${WRITES}/shared-acks.ts`,
    'this.#acks.get(id)',
    'this.#acks.get(id === role.primary ? id : this.#s.options.id)',
  ),
  mutant(
    'a backup commits without the disk of the primary',
    'C3',
    'remote-backups-count-acknowledgements',
    `${WRITES}/shared-acks.ts`,
    'this.#acks.get(id)',
    'this.#acks.get(id === role.primary ? this.#s.options.id : id)',
  ),
]
