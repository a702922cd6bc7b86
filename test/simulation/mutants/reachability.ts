// Mutants of the rule that the primary can be dialed (PROTOCOL 2.8, S8).
import { mutant, type Mutant } from './mutant.ts'

const CORE = 'configsvc/src/core'
const SCENARIO = 'peers-cannot-dial-the-primary'

export const REACHABILITY_MUTANTS: readonly Mutant[] = [
  mutant(
    'a config leader that cannot be dialed stays',
    'S8',
    'peers-cannot-dial-the-config-leader',
    `${CORE}/leadership.ts`,
    'this.handOver(ids)',
    'void ids',
  ),
  mutant(
    'a primary that cannot be dialed stays',
    'S8',
    SCENARIO,
    `${CORE}/group/planner.ts`,
    'at.detector.judge.isUndialable(primary)',
    'false',
  ),
  mutant(
    'a failover chooses a primary that cannot be dialed',
    'S8',
    SCENARIO,
    `${CORE}/attempt/reconfigure.ts`,
    '!env.detector.judge.isUndialable(id)',
    'true',
  ),
  mutant(
    'one witness moves the primary',
    'S8',
    SCENARIO,
    `${CORE}/liveness/reachability.ts`,
    '.length > witnesses.length',
    '.length > 0',
  ),
  mutant(
    'an undialable source does not dial a learner',
    'S8',
    'voter-copies-from-a-closed-spare',
    `${CORE}/attempt/prepare.ts`,
    '...toUndialable(env, sources, announce),',
    '',
  ),
  mutant(
    'an undialable source does not dial the targets of ENTER',
    'S8',
    'closed-member-has-the-longest-log',
    `${CORE}/attempt/enter.ts`,
    '...toUndialable(env, sources, message),',
    '',
  ),
  mutant(
    'an undialable leader hands over before the primary of an additional group',
    'S8',
    'leader-and-another-primary-close-their-ports',
    `${CORE}/leadership.ts`,
    '!controllers.some(',
    '!controllers.take(1).some(',
  ),
]
