// All mutants of PROTOCOL 8.
import { CACHE_MUTANTS } from './caches.ts'
import { CLIENT_MUTANTS } from './clients.ts'
import { CONFIG_MUTANTS } from './config.ts'
import { MERGE_MUTANTS } from './merges.ts'
import type { Mutant } from './mutant.ts'
import { PAXOS_MUTANTS } from './paxos.ts'
import { ORDER_MUTANTS } from './order.ts'
import { OVERLOAD_MUTANTS } from './overload.ts'
import { PAUSE_MUTANTS } from './pauses.ts'
import { QUIET_MUTANTS } from './quiet.ts'
import { QUEUE_MUTANTS } from './queues.ts'
import { QUOTA_MUTANTS } from './quotas.ts'
import { PAST_MUTANTS } from './past.ts'
import { COUNT_MUTANTS } from './counts.ts'
import { DISK_MUTANTS } from './disks.ts'
import { DRAIN_MUTANTS } from './drain.ts'
import { ENDING_MUTANTS } from './expiry.ts'
import { ETCD_MUTANTS } from './etcd.ts'
import { GRACE_MUTANTS } from './grace.ts'
import { JOURNAL_MUTANTS } from './journal.ts'
import { FLUSH_MUTANTS } from './flushes.ts'
import { VALUE_MUTANTS } from './values.ts'
import { LEARN_MUTANTS } from './learn.ts'
import { LOCK_MUTANTS } from './locks.ts'
import { REPLICA_MUTANTS } from './replica.ts'
import { RESTART_MUTANTS } from './restarts.ts'
import { RESTORE_MUTANTS } from './restores.ts'
import { ROUND_TRIP_MUTANTS } from './round-trips.ts'
import { QUIESCENCE_MUTANTS } from './quiescence.ts'
import { SLICE_MUTANTS } from './slices.ts'
import { STANDBY_MUTANTS } from './standbys.ts'
import { TIMEOUT_MUTANTS } from './timeouts.ts'
import { LAG_MUTANTS } from './lag.ts'
import { PROBATION_MUTANTS } from './probation.ts'
import { REACHABILITY_MUTANTS } from './reachability.ts'
import { SHORT_LEASE_MUTANTS } from './short-leases.ts'
import { THIN_LINK_MUTANTS } from './thin-links.ts'
import { TIME_MUTANTS } from './times.ts'
import { TOKEN_MUTANTS } from './tokens.ts'
import { TXN_MUTANTS } from './txn.ts'
import { VERIFY_MUTANTS } from './verify.ts'
import { VERSION_MUTANTS } from './versions.ts'
import { WATCH_MUTANTS } from './watch.ts'
import { COPY_MUTANTS } from './copies.ts'
import { MAJORITY_MUTANTS } from './majority.ts'

/** Each mutant disables one rule of the protocol. */
export const MUTANTS: readonly Mutant[] = [
  ...REPLICA_MUTANTS,
  ...CONFIG_MUTANTS,
  ...DRAIN_MUTANTS,
  ...LEARN_MUTANTS,
  ...TXN_MUTANTS,
  ...MERGE_MUTANTS,
  ...PAST_MUTANTS,
  ...JOURNAL_MUTANTS,
  ...VALUE_MUTANTS,
  ...FLUSH_MUTANTS,
  ...ETCD_MUTANTS,
  ...GRACE_MUTANTS,
  ...COUNT_MUTANTS,
  ...QUEUE_MUTANTS,
  ...QUOTA_MUTANTS,
  ...CACHE_MUTANTS,
  ...WATCH_MUTANTS,
  ...LOCK_MUTANTS,
  ...CLIENT_MUTANTS,
  ...ENDING_MUTANTS,
  ...TIME_MUTANTS,
  ...VERIFY_MUTANTS,
  ...DISK_MUTANTS,
  ...SLICE_MUTANTS,
  ...TIMEOUT_MUTANTS,
  ...LAG_MUTANTS,
  ...PROBATION_MUTANTS,
  ...STANDBY_MUTANTS,
  ...REACHABILITY_MUTANTS,
  ...SHORT_LEASE_MUTANTS,
  ...ROUND_TRIP_MUTANTS,
  ...THIN_LINK_MUTANTS,
  ...OVERLOAD_MUTANTS,
  ...QUIET_MUTANTS,
  ...VERSION_MUTANTS,
  ...TOKEN_MUTANTS,
  ...RESTART_MUTANTS,
  ...RESTORE_MUTANTS,
  ...QUIESCENCE_MUTANTS,
  ...ORDER_MUTANTS,
  ...PAUSE_MUTANTS,
  ...PAXOS_MUTANTS,
  ...COPY_MUTANTS,
  ...MAJORITY_MUTANTS,
]
