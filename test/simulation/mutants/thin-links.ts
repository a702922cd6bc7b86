// Mutants of the rules that let records and copies cross thin links (PROTOCOL R6).
import { mutant, type Mutant } from './mutant.js'

const CORE = 'configsvc/dist/core'

export const THIN_LINK_MUTANTS: readonly Mutant[] = [
  mutant(
    'a learner is ready after a round of any length',
    'R6',
    'spare-learns-over-a-thin-link',
    'replica/dist/core/parts/epochs/learn.js',
    'if (isClose)',
    'if (true)',
  ),
  mutant(
    'a record is resent within a round trip',
    'R6',
    'records-cross-long-thin-links-once',
    'replica/dist/core/parts/writes/backup-progress.js',
    '2 * this.usualMs',
    '0',
  ),
  mutant(
    'a drain gives up on a record that is arriving',
    'R6',
    'records-cross-long-thin-links-once',
    `${CORE}/attempt/drain.js`,
    'env.detector.progressAt(id)',
    '0',
  ),
  mutant(
    'a record that is still arriving counts as withheld',
    'R6',
    'large-value-crosses-thin-links',
    'replica/dist/core/node/dispatch/health.js',
    'parts.replication, ',
    '',
  ),
  mutant(
    'a learner that is still receiving counts as stuck',
    'R6',
    'large-value-crosses-thin-links',
    `${CORE}/attempt/prepare.js`,
    'env.detector.progressAt(id)',
    '0',
  ),
]
