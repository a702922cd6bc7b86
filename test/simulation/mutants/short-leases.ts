// Mutants of the rules that keep read leases from prolonging a failover (PROTOCOL 3).
import { mutant, type Mutant } from './mutant.js'

const CORE = 'configsvc/dist/core'

export const SHORT_LEASE_MUTANTS: readonly Mutant[] = [
  mutant(
    'a member that serves no reads holds a lease',
    'L1',
    'backup-dies-during-steady-writes',
    'replica/dist/core/parts/health/report.js',
    'const asks = (this.#lease.isNeeded',
    'const asks = (true',
  ),
  mutant(
    'a status request takes a whole lease',
    'L1',
    'backup-dies-after-a-status-request',
    'replica/dist/core/parts/health/report.js',
    'singleLeaseMs ?? ',
    '',
  ),
  mutant(
    'every backup enters an epoch with a lease',
    'L1',
    'backup-dies-just-after-a-spare-has-joined',
    'replica/dist/core/parts/epochs/install.js',
    ' && wantsLease',
    '',
  ),
  mutant(
    'a holder counts a short lease as a long one',
    'L3',
    'backup-freezes-while-it-serves-reads',
    'replica/dist/core/parts/lease.js',
    'asked.leaseMs ?? Infinity',
    'Infinity',
  ),
  mutant(
    'a short lease ends an earlier long one',
    'L4',
    'member-seems-dead-after-its-first-short-lease',
    `${CORE}/liveness/leases.js`,
    'this.#grantedAtByMember.get(member) ?? -Infinity',
    '-Infinity',
  ),
]
