// Mutants of the rules that let records and copies cross thin links (PROTOCOL R6).
import { mutant, type Mutant } from './mutant.ts'

const CORE = 'configsvc/src/core'

export const THIN_LINK_MUTANTS: readonly Mutant[] = [
  mutant(
    'a learner is ready after a round of any length',
    'R6',
    'spare-learns-over-a-thin-link',
    'replica/src/core/parts/epochs/learn.ts',
    'if (isClose)',
    'if (true)',
  ),
  mutant(
    'a record is resent within a round trip',
    'R6',
    'records-cross-long-thin-links-once',
    'replica/src/core/parts/writes/backup-progress.ts',
    '2 * this.usualMs',
    '0',
  ),
  mutant(
    'a drain gives up on a record that is arriving',
    'R6',
    'records-cross-long-thin-links-once',
    `${CORE}/attempt/drain.ts`,
    'env.detector.progressAt(id)',
    '0',
  ),
  mutant(
    'a record that is still arriving counts as withheld',
    'R6',
    'large-value-crosses-thin-links',
    'replica/src/core/node/dispatch/health.ts',
    'parts.replication, ',
    '',
  ),
  mutant(
    'a learner that is still receiving counts as stuck',
    'R6',
    'large-value-crosses-thin-links',
    `${CORE}/attempt/prepare.ts`,
    'env.detector.progressAt(id)',
    '0',
  ),
]
