// The directed scenarios that catch mutants. Each keeps every invariant on the real code, and violates one when its
// rule is disabled.
import { CACHE_STORIES } from './mutant-caches.js'
import { COUNT_STORIES } from './mutant-counts.js'
import { DISK_STORIES } from './mutant-disks.js'
import { CLIENT_STORIES } from './mutant-clients.js'
import { DRAIN_STORIES } from './mutant-drains.js'
import { CONFIG_SERVER_STORIES } from './mutant-config-servers.js'
import { ENDING_STORIES } from './mutant-endings.js'
import { EPOCH_STORIES } from './mutant-epochs.js'
import { LEARN_STORIES } from './mutant-learners.js'
import { LEASE_STORIES } from './mutant-leases.js'
import { LOCK_STORIES } from './mutant-locks.js'
import { LOST_HOST_STORIES } from './mutant-lost-hosts.js'
import { READ_STORIES } from './mutant-reads.js'
import { REPLICATION_STORIES } from './mutant-replication.js'
import { RESTORE_STORIES } from './mutant-restores.js'
import { REST_STORIES } from './mutant-rests.js'
import { TIME_STORIES } from './mutant-times.js'
import { MERGE_STORIES } from './mutant-merges.js'
import { ORDER_STORIES } from './mutant-order.js'
import { PAXOS_STORIES } from './mutant-paxos.js'
import { ETCD_STORIES } from './mutant-etcd.js'
import { PAST_STORIES } from './mutant-past.js'
import { TOKEN_STORIES } from './mutant-tokens.js'
import { TXN_STORIES } from './mutant-txns.js'
import { VERIFY_STORIES } from './mutant-verify.js'
import { VERSION_STORIES } from './mutant-versions.js'
import { WATCH_STORIES } from './mutant-watches.js'
import type { Story } from './stories.js'

/** The scenarios that are needed to catch the mutants. */
export const MUTANT_STORIES: readonly Story[] = [
  ...REPLICATION_STORIES,
  ...READ_STORIES,
  ...LEASE_STORIES,
  ...EPOCH_STORIES,
  ...DRAIN_STORIES,
  ...CONFIG_SERVER_STORIES,
  ...LOST_HOST_STORIES,
  ...LEARN_STORIES,
  ...TXN_STORIES,
  ...MERGE_STORIES,
  ...PAST_STORIES,
  ...ETCD_STORIES,
  ...COUNT_STORIES,
  ...VERIFY_STORIES,
  ...CACHE_STORIES,
  ...WATCH_STORIES,
  ...LOCK_STORIES,
  ...CLIENT_STORIES,
  ...ENDING_STORIES,
  ...TIME_STORIES,
  ...DISK_STORIES,
  ...VERSION_STORIES,
  ...TOKEN_STORIES,
  ...RESTORE_STORIES,
  ...REST_STORIES,
  ...ORDER_STORIES,
  ...PAXOS_STORIES,
]
