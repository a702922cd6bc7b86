// The hand-written scenarios that catch mutants, which are patches that disable one protocol rule. Each scenario
// violates no invariant on the real code, and violates one when the corresponding rule is disabled.
import { CACHE_SCENARIOS } from './caches.js'
import { COUNT_SCENARIOS } from './counts.js'
import { DISK_SCENARIOS } from './disks.js'
import { CLIENT_SCENARIOS } from './clients.js'
import { DRAIN_SCENARIOS } from './drains.js'
import { CONFIG_SERVER_SCENARIOS } from './config-servers.js'
import { ENDING_SCENARIOS } from './expiry.js'
import { EPOCH_SCENARIOS } from './epochs.js'
import { LEARN_SCENARIOS } from './learners.js'
import { LEASE_SCENARIOS } from './leases.js'
import { LOCK_SCENARIOS } from './locks.js'
import { LOST_HOST_SCENARIOS } from './lost-hosts.js'
import { READ_SCENARIOS } from './reads.js'
import { REPLICATION_SCENARIOS } from './replication.js'
import { RESTART_SCENARIOS } from './restarts.js'
import { RESTORE_SCENARIOS } from './restores.js'
import { ROUND_TRIP_SCENARIOS } from './round-trips.js'
import { QUIESCENCE_SCENARIOS } from './quiescence.js'
import { SLICE_SCENARIOS } from './slices.js'
import { STANDBY_SCENARIOS } from './standbys.js'
import { PAUSE_SCENARIOS } from './pauses.js'
import { LAG_SCENARIOS } from './lag.js'
import { REACHABILITY_SCENARIOS } from './reachability.js'
import { LOAD_SCENARIOS } from './load.js'
import { TIMEOUT_SCENARIOS } from './timeouts.js'
import { TIME_SCENARIOS } from './times.js'
import { MERGE_SCENARIOS } from './merges.js'
import { ORDER_SCENARIOS } from './order.js'
import { OVERLOAD_SCENARIOS } from './overload.js'
import { QUIET_SCENARIOS } from './quiet.js'
import type { Scenario } from '../kit/scenario.js'
import { PAXOS_SCENARIOS } from './paxos.js'
import { ETCD_SCENARIOS } from './etcd.js'
import { GRACE_SCENARIOS } from './grace.js'
import { JOURNAL_SCENARIOS } from './journal.js'
import { VALUE_SCENARIOS } from './values.js'
import { PAST_SCENARIOS } from './past.js'
import { QUEUE_SCENARIOS } from './queues.js'
import { QUOTA_SCENARIOS } from './quotas.js'
import { TOKEN_SCENARIOS } from './tokens.js'
import { TXN_SCENARIOS } from './txns.js'
import { VERIFY_SCENARIOS } from './verify.js'
import { VERSION_SCENARIOS } from './versions.js'
import { WATCH_SCENARIOS } from './watches.js'
import { COPY_PACE_SCENARIOS } from './copy-pace.js'
import { COPY_SCENARIOS } from './copies.js'
import { EVIDENCE_SCENARIOS } from './evidence.js'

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
