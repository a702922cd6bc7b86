// Mutants of probation (PROTOCOL 2.8, S5).
import { mutant, type Mutant } from './mutant.ts'

const CORE = 'configsvc/src/core'

export const PROBATION_MUTANTS: readonly Mutant[] = [
  mutant(
    'a spare waits although a place is vacant',
    'S5',
    'backup-dies-before-a-spare-has-joined',
    `${CORE}/group/planner.ts`,
    '!isVacant',
    'true',
  ),
  mutant(
    'a server on probation waits like an empty spare',
    'S5',
    'member-dies-while-another-is-on-probation',
    `${CORE}/group/planner.ts`,
    '!isVacant && left.length + ready.length < least',
    'true',
  ),
  mutant(
    'a server on probation does not follow the log',
    'S5',
    'member-dies-while-another-is-on-probation',
    'replica/src/core/parts/epochs/learn.ts',
    'this.#bringLog(m.source.id)',
    'm.standby || this.#bringLog(m.source.id)',
  ),
  mutant(
    'a server on probation acknowledges no records',
    'S5',
    'backup-has-a-thin-link',
    'replica/src/core/parts/transfer/source.ts',
    'q.isFollower === true',
    'false',
  ),
  mutant(
    'probation needs no proof',
    'S5',
    'backup-stalls',
    `${CORE}/group/probation.ts`,
    'mayEnd && now - term.keptPaceSince',
    'now - term.since',
  ),
  mutant(
    'probation does not grow',
    'S5',
    'member-is-sick-only-while-it-is-a-member',
    `${CORE}/group/probation.ts`,
    'last.times + 1',
    '1',
  ),
  mutant(
    'a timeout shortens the probation for lag',
    'S5',
    'member-times-out-after-a-probation-for-lag',
    `${CORE}/group/probation.ts`,
    'wasJustSlow &&',
    'false &&',
  ),
  mutant(
    'old lag prolongs the probation for a timeout',
    'S5',
    'member-times-out-after-a-probation-for-lag',
    `${CORE}/group/probation.ts`,
    'cleanMs < MARGIN * PROBATION.longestMs',
    'true',
  ),
]
