// The hand-written scenarios that catch mutants, which are patches that disable one protocol rule. Each scenario
// violates no invariant on the real code, and violates one when the corresponding rule is disabled.
import { CACHE_SCENARIOS } from './caches.ts'
import { COUNT_SCENARIOS } from './counts.ts'
import { DISK_SCENARIOS } from './disks.ts'
import { CLIENT_SCENARIOS } from './clients.ts'
import { DRAIN_SCENARIOS } from './drains.ts'
import { CONFIG_SERVER_SCENARIOS } from './config-servers.ts'
import { ENDING_SCENARIOS } from './expiry.ts'
import { EPOCH_SCENARIOS } from './epochs.ts'
import { LEARN_SCENARIOS } from './learners.ts'
import { LEASE_SCENARIOS } from './leases.ts'
import { LOCK_SCENARIOS } from './locks.ts'
import { LOST_HOST_SCENARIOS } from './lost-hosts.ts'
import { READ_SCENARIOS } from './reads.ts'
import { REPLICATION_SCENARIOS } from './replication.ts'
import { RESTART_SCENARIOS } from './restarts.ts'
import { RESTORE_SCENARIOS } from './restores.ts'
import { ROUND_TRIP_SCENARIOS } from './round-trips.ts'
import { QUIESCENCE_SCENARIOS } from './quiescence.ts'
import { SLICE_SCENARIOS } from './slices.ts'
import { STANDBY_SCENARIOS } from './standbys.ts'
import { PAUSE_SCENARIOS } from './pauses.ts'
import { LAG_SCENARIOS } from './lag.ts'
import { REACHABILITY_SCENARIOS } from './reachability.ts'
import { LOAD_SCENARIOS } from './load.ts'
import { TIMEOUT_SCENARIOS } from './timeouts.ts'
import { TIME_SCENARIOS } from './times.ts'
import { MERGE_SCENARIOS } from './merges.ts'
import { ORDER_SCENARIOS } from './order.ts'
import { OVERLOAD_SCENARIOS } from './overload.ts'
import { QUIET_SCENARIOS } from './quiet.ts'
import type { Scenario } from '../kit/scenario.ts'
import { PAXOS_SCENARIOS } from './paxos.ts'
import { ETCD_SCENARIOS } from './etcd.ts'
import { GRACE_SCENARIOS } from './grace.ts'
import { JOURNAL_SCENARIOS } from './journal.ts'
import { VALUE_SCENARIOS } from './values.ts'
import { PAST_SCENARIOS } from './past.ts'
import { FULL_QUEUE_SCENARIOS, QUEUE_SCENARIOS } from './queues.ts'
import { QUOTA_SCENARIOS } from './quotas.ts'
import { TOKEN_SCENARIOS } from './tokens.ts'
import { TXN_SCENARIOS } from './txns.ts'
import { VERIFY_SCENARIOS } from './verify.ts'
import { VERSION_SCENARIOS } from './versions.ts'
import { WATCH_SCENARIOS } from './watches.ts'
import { COPY_PACE_SCENARIOS } from './copy-pace.ts'
import { COPY_SCENARIOS } from './copies.ts'
import { EVIDENCE_SCENARIOS } from './evidence.ts'

/** The scenarios that are needed to catch the mutants. */
export const MUTANT_SCENARIOS: readonly Scenario[] = [
  ...REPLICATION_SCENARIOS,
  ...ROUND_TRIP_SCENARIOS,
  ...READ_SCENARIOS,
  ...LEASE_SCENARIOS,
  ...EPOCH_SCENARIOS,
  ...DRAIN_SCENARIOS,
  ...CONFIG_SERVER_SCENARIOS,
  ...LOST_HOST_SCENARIOS,
  ...LEARN_SCENARIOS,
  ...TXN_SCENARIOS,
  ...MERGE_SCENARIOS,
  ...PAST_SCENARIOS,
  ...JOURNAL_SCENARIOS,
  ...VALUE_SCENARIOS,
  ...ETCD_SCENARIOS,
  ...GRACE_SCENARIOS,
  ...COUNT_SCENARIOS,
  ...VERIFY_SCENARIOS,
  ...CACHE_SCENARIOS,
  ...WATCH_SCENARIOS,
  ...LOCK_SCENARIOS,
  ...CLIENT_SCENARIOS,
  ...ENDING_SCENARIOS,
  ...TIME_SCENARIOS,
  ...DISK_SCENARIOS,
  ...QUEUE_SCENARIOS,
  ...FULL_QUEUE_SCENARIOS,
  ...QUOTA_SCENARIOS,
  ...SLICE_SCENARIOS,
  ...LAG_SCENARIOS,
  ...STANDBY_SCENARIOS,
  ...REACHABILITY_SCENARIOS,
  ...LOAD_SCENARIOS,
  ...TIMEOUT_SCENARIOS,
  ...PAUSE_SCENARIOS,
  ...OVERLOAD_SCENARIOS,
  ...QUIET_SCENARIOS,
  ...VERSION_SCENARIOS,
  ...TOKEN_SCENARIOS,
  ...RESTART_SCENARIOS,
  ...RESTORE_SCENARIOS,
  ...QUIESCENCE_SCENARIOS,
  ...ORDER_SCENARIOS,
  ...PAXOS_SCENARIOS,
  ...COPY_PACE_SCENARIOS,
  ...COPY_SCENARIOS,
  ...EVIDENCE_SCENARIOS,
]
