// Mutants of the rules that keep read leases from prolonging a failover (PROTOCOL 3).
import { mutant, type Mutant } from './mutant.ts'

const CORE = 'configsvc/src/core'

export const SHORT_LEASE_MUTANTS: readonly Mutant[] = [
  mutant(
    'a member that serves no reads holds a lease',
    'L1',
    'backup-dies-during-steady-writes',
    'replica/src/core/parts/health/report.ts',
    'const asks =\n      (this.#lease.isNeeded',
    'const asks = (true',
  ),
  mutant(
    'a status request takes a whole lease',
    'L1',
    'backup-dies-after-a-status-request',
    'replica/src/core/parts/health/report.ts',
    'singleLeaseMs ?? ',
    '',
  ),
  mutant(
    'every backup enters an epoch with a lease',
    'L1',
    'backup-dies-just-after-a-spare-has-joined',
    'replica/src/core/parts/epochs/install.ts',
    ' && wantsLease',
    '',
  ),
  mutant(
    'a holder counts a short lease as a long one',
    'L3',
    'backup-freezes-while-it-serves-reads',
    'replica/src/core/parts/lease.ts',
    'asked.leaseMs ?? Infinity',
    'Infinity',
  ),
  mutant(
    'a short lease ends an earlier long one',
    'L4',
    'member-seems-dead-after-its-first-short-lease',
    `${CORE}/liveness/leases.ts`,
    'this.#grantedAtByMember.get(member) ?? -Infinity',
    '-Infinity',
  ),
]
