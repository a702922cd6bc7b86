// All mutants of PROTOCOL 8.
import { CACHE_MUTANTS } from './caches.js'
import { CLIENT_MUTANTS } from './clients.js'
import { CONFIG_MUTANTS } from './config.js'
import { MERGE_MUTANTS } from './merges.js'
import type { Mutant } from './mutant.js'
import { PAXOS_MUTANTS } from './paxos.js'
import { ORDER_MUTANTS } from './order.js'
import { OVERLOAD_MUTANTS } from './overload.js'
import { PAUSE_MUTANTS } from './pauses.js'
import { QUIET_MUTANTS } from './quiet.js'
import { QUEUE_MUTANTS } from './queues.js'
import { QUOTA_MUTANTS } from './quotas.js'
import { PAST_MUTANTS } from './past.js'
import { COUNT_MUTANTS } from './counts.js'
import { DISK_MUTANTS } from './disks.js'
import { DRAIN_MUTANTS } from './drain.js'
import { ENDING_MUTANTS } from './expiry.js'
import { ETCD_MUTANTS } from './etcd.js'
import { GRACE_MUTANTS } from './grace.js'
import { JOURNAL_MUTANTS } from './journal.js'
import { VALUE_MUTANTS } from './values.js'
import { LEARN_MUTANTS } from './learn.js'
import { LOCK_MUTANTS } from './locks.js'
import { REPLICA_MUTANTS } from './replica.js'
import { RESTART_MUTANTS } from './restarts.js'
import { RESTORE_MUTANTS } from './restores.js'
import { ROUND_TRIP_MUTANTS } from './round-trips.js'
import { QUIESCENCE_MUTANTS } from './quiescence.js'
import { SLICE_MUTANTS } from './slices.js'
import { STANDBY_MUTANTS } from './standbys.js'
import { TIMEOUT_MUTANTS } from './timeouts.js'
import { LAG_MUTANTS } from './lag.js'
import { PROBATION_MUTANTS } from './probation.js'
import { REACHABILITY_MUTANTS } from './reachability.js'
import { SHORT_LEASE_MUTANTS } from './short-leases.js'
import { THIN_LINK_MUTANTS } from './thin-links.js'
import { TIME_MUTANTS } from './times.js'
import { TOKEN_MUTANTS } from './tokens.js'
import { TXN_MUTANTS } from './txn.js'
import { VERIFY_MUTANTS } from './verify.js'
import { VERSION_MUTANTS } from './versions.js'
import { WATCH_MUTANTS } from './watch.js'
import { COPY_MUTANTS } from './copies.js'
import { MAJORITY_MUTANTS } from './majority.js'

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
