// The hand-written scenarios that catch mutants, which are patches that disable one protocol rule. Each scenario
// violates no invariant on the real code, and violates one when the corresponding rule is disabled.
import { CACHE_SCENARIOS } from './mutant-caches.js'
import { COUNT_SCENARIOS } from './mutant-counts.js'
import { DISK_SCENARIOS } from './mutant-disks.js'
import { CLIENT_SCENARIOS } from './mutant-clients.js'
import { DRAIN_SCENARIOS } from './mutant-drains.js'
import { CONFIG_SERVER_SCENARIOS } from './mutant-config-servers.js'
import { ENDING_SCENARIOS } from './mutant-expiry.js'
import { EPOCH_SCENARIOS } from './mutant-epochs.js'
import { LEARN_SCENARIOS } from './mutant-learners.js'
import { LEASE_SCENARIOS } from './mutant-leases.js'
import { LOCK_SCENARIOS } from './mutant-locks.js'
import { LOST_HOST_SCENARIOS } from './mutant-lost-hosts.js'
import { READ_SCENARIOS } from './mutant-reads.js'
import { REPLICATION_SCENARIOS } from './mutant-replication.js'
import { RESTART_SCENARIOS } from './mutant-restarts.js'
import { RESTORE_SCENARIOS } from './mutant-restores.js'
import { ROUND_TRIP_SCENARIOS } from './mutant-round-trips.js'
import { QUIESCENCE_SCENARIOS } from './mutant-quiescence.js'
import { SLICE_SCENARIOS } from './mutant-slices.js'
import { STANDBY_SCENARIOS } from './mutant-standbys.js'
import { PAUSE_SCENARIOS } from './mutant-pauses.js'
import { LAG_SCENARIOS } from './mutant-lag.js'
import { REACHABILITY_SCENARIOS } from './mutant-reachability.js'
import { LOAD_SCENARIOS } from './mutant-load.js'
import { TIMEOUT_SCENARIOS } from './mutant-timeouts.js'
import { TIME_SCENARIOS } from './mutant-times.js'
import { MERGE_SCENARIOS } from './mutant-merges.js'
import { ORDER_SCENARIOS } from './mutant-order.js'
import { OVERLOAD_SCENARIOS } from './mutant-overload.js'
import { QUIET_SCENARIOS } from './mutant-quiet.js'
import { PAXOS_SCENARIOS } from './mutant-paxos.js'
import { ETCD_SCENARIOS } from './mutant-etcd.js'
import { GRACE_SCENARIOS } from './mutant-grace.js'
import { JOURNAL_SCENARIOS } from './mutant-journal.js'
import { VALUE_SCENARIOS } from './mutant-values.js'
import { PAST_SCENARIOS } from './mutant-past.js'
import { TOKEN_SCENARIOS } from './mutant-tokens.js'
import { TXN_SCENARIOS } from './mutant-txns.js'
import { VERIFY_SCENARIOS } from './mutant-verify.js'
import { VERSION_SCENARIOS } from './mutant-versions.js'
import { WATCH_SCENARIOS } from './mutant-watches.js'
import type { Scenario } from './scenarios.js'
import { COPY_PACE_SCENARIOS } from './mutant-copy-pace.js'
import { COPY_SCENARIOS } from './mutant-copies.js'
import { EVIDENCE_SCENARIOS } from './mutant-evidence.js'

/** @internal The scenarios that are needed to catch the mutants. */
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
