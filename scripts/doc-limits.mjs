// The rows of the manual's tables of limits and defaults. Every figure comes from the constant that enforces it.
import * as clerk from '../packages/clerk/src/client/settings.ts'
import * as copies from '../packages/mergeable/src/client/limits.ts'
import * as limits from '../packages/protocol/src/cluster/limits.ts'
import { NEW_GROUP_PARAMS } from '../packages/protocol/src/cluster/params.ts'
import * as resources from '../packages/protocol/src/cluster/resource-limits.ts'
import { JOURNAL, VALUES, WINDOW } from '../packages/replica/src/core/tuning.ts'
import * as cache from '../packages/vkv/src/client/cache/cache.ts'
import { DEFAULT_KEEP_MS } from '../packages/vkv/src/client/kv/writes/write-options.ts'
import * as lock from '../packages/vkv/src/client/locks/lock-ttl.ts'
import * as retries from '../packages/vkv/src/client/queues/retries.ts'
import * as worker from '../packages/vkv/src/client/queues/worker.ts'
import * as session from '../packages/vkv/src/client/sessions/sessions.ts'
import { MAX_MEASURED_QUEUES } from '../packages/vkv/src/core/kv-state.ts'
import { MAX_HOLDERS, MAX_LEASES } from '../packages/vkv/src/core/store/cache-leases.ts'
import { MAX_ABANDONED_LOCKS } from '../packages/vkv/src/core/store/locks/abandoned-locks.ts'
import { MAX_WAITERS } from '../packages/vkv/src/core/store/locks/lock-table.ts'
import { MAX_GUARDS } from '../packages/vkv/src/core/wire/operation-parts.ts'
import * as txn from '../packages/vkv/src/core/wire/operations/txn-operations.ts'
import * as jobs from '../packages/vkv/src/core/wire/queues/job-names.ts'
import { MAX_QUOTAS } from '../packages/vkv/src/core/wire/quotas.ts'

const MiB = 2 ** 20
const count = (number) => number.toLocaleString('en-US')

/** Writes an amount in the first of the units that divides it. */
const inUnits = (units) => (amount) => {
  const [unit, name] = units.find(([unit]) => amount % unit === 0)
  return `${count(amount / unit)} ${amount === unit ? name.replace(/(?<=\w{2})s$/, '') : name}`
}
const size = inUnits([
  [2 ** 30, 'GiB'],
  [MiB, 'MiB'],
  [2 ** 10, 'KiB'],
  [1, 'bytes'],
])
const time = inUnits([
  [365 * 24 * 3_600_000, 'years'],
  [3_600_000, 'hours'],
  [60_000, 'minutes'],
  [1_000, 's'],
  [1, 'ms'],
])
const ttlRange = ({ MIN_TTL_MS, MAX_TTL_MS }) => `from ${time(MIN_TTL_MS)} to ${time(MAX_TTL_MS)}`

const [TOO_LARGE, INVALID, REACHED, OVERLOADED, NO_SPACE, COMPACTED] = [
  '`TOO_LARGE`',
  '`INVALID_ARGUMENT`',
  '`LIMIT_REACHED`',
  '`OVERLOADED`',
  '`NO_SPACE`',
  '`COMPACTED`',
]
const LIMIT_COLUMNS = ['item', 'limit', 'when exceeded']
const keysPerSecond = Math.floor(resources.MAX_IDEMPOTENCY_KEYS / (DEFAULT_KEEP_MS / 1_000))

/** The tables of docs/reference/limits.md by their headings. The first row names the columns. */
export const LIMIT_TABLES = {
  'Keys and transactions': [
    LIMIT_COLUMNS,
    ['key', size(limits.MAX_KEY_BYTES), TOO_LARGE],
    ['value', size(limits.MAX_VALUE_BYTES), TOO_LARGE],
    ['ttl of a key', time(limits.MAX_TTL_MS), INVALID],
    ['conditions and steps of a transaction, in both branches together', count(txn.MAX_TXN_PARTS), TOO_LARGE],
    ['keys in the `unchanged` ranges of a transaction', count(txn.MAX_UNCHANGED_KEYS), TOO_LARGE],
    ['encoded size of a transaction', `about ${Math.round(txn.MAX_TXN_BYTES / MiB)} MiB`, TOO_LARGE],
    ['data that the gets of a transaction return', size(limits.MAX_STORED_REPLY_BYTES), TOO_LARGE],
    ['page of a range', size(limits.MAX_PAGE_BYTES), 'the range fetches further pages'],
    [
      'idempotency keys of a token',
      `${count(resources.MAX_IDEMPOTENCY_KEYS)} (${keysPerSecond} per second at the default \`idempotencyTtl\`), and ${size(resources.MAX_IDEMPOTENCY_BYTES)} with their replies`,
      REACHED,
    ],
  ],
  'Watches and caches': [
    LIMIT_COLUMNS,
    ['watches of a connection', count(limits.MAX_WATCHES_PER_CONNECTION), OVERLOADED],
    ['native watches of a token at a replica', count(resources.MAX_WATCHES), OVERLOADED],
    [
      'changes that a watch can resume from',
      `the key history, and at least the latest ${size(resources.CHANGE_LOG_BYTES)}`,
      COMPACTED,
    ],
    ['reads of the past', 'the [key history](history.md#retention)', COMPACTED],
    ['caches of a token, and their keys', `${count(MAX_HOLDERS)} and ${count(MAX_LEASES)}`, 'reads bypass the cache'],
  ],
  'Locks and sessions': [
    LIMIT_COLUMNS,
    ['ttl of a lock', ttlRange(lock), INVALID],
    ['ttl of a session', ttlRange(session), INVALID],
    ['locks of one call of `withLocks`', count(MAX_GUARDS), INVALID],
    ['calls of a token that wait for locks', count(MAX_WAITERS), REACHED],
    [
      'free locks whose last holder did not release them',
      count(MAX_ABANDONED_LOCKS),
      'the oldest are [forgotten](locks.md#locks-that-are-never-released)',
    ],
    ['sessions of a token, without etcd leases', count(limits.MAX_SESSIONS), REACHED],
    ['keys bound to one session', count(limits.MAX_SESSION_KEYS), REACHED],
  ],
  Queues: [
    LIMIT_COLUMNS,
    ['name of a queue', size(jobs.MAX_QUEUE_NAME_BYTES), TOO_LARGE],
    ['id of a job', size(jobs.MAX_JOB_ID_BYTES), TOO_LARGE],
    ['data of a job', size(limits.MAX_VALUE_BYTES), TOO_LARGE],
    ['delay, and period of a rate', time(limits.MAX_TTL_MS), INVALID],
    ['backoff', time(limits.MAX_TTL_MS), 'it is shortened'],
    ["attempts whose backoffs differ after a worker's death", count(jobs.MAX_BACKOFFS), 'the backoff stays the same'],
    ['stored error', size(jobs.MAX_JOB_ERROR_BYTES), 'the rest is cut off'],
    ['concurrency of a worker', count(jobs.MAX_CONCURRENCY), INVALID],
    ['queues in the metrics', count(MAX_MEASURED_QUEUES), 'the last by name are left out'],
  ],
  'Working copies': [
    LIMIT_COLUMNS,
    ['a mergeable value, as stored JSON', size(limits.MAX_MERGED_BYTES), 'the outcome `tooLarge`'],
    ["a working copy's value", `${copies.MAX_VALUE_CHARS / MiB} Mi characters`, TOO_LARGE],
    ["a workspace's unsent transactions", count(copies.MAX_PENDING_TXNS), TOO_LARGE],
    ['edited copies that one sync merges atomically', count(copies.MAX_EDITS_PER_REQUEST), 'the outcome `tooLarge`'],
    ['time for which an unanswered sync is retried', time(copies.RETRY_WINDOW_MS), 'the outcome `unknown`'],
  ],
  Servers: [
    LIMIT_COLUMNS,
    ['members of a group', count(limits.MAX_MEMBERS), ''],
    ['groups of a cluster, including removed ones', count(limits.MAX_GROUPS), 'no further group can be created'],
    ['access tokens of a group', count(limits.MAX_TOKENS), 'no further token can be created'],
    ['quotas of a group', count(MAX_QUOTAS), REACHED],
    [
      `keys, jobs, etcd leases, and values below ${size(VALUES.minBytes)}`,
      'the [memory](../operating/sizing.md#memory) of each member',
      NO_SPACE,
    ],
    ['larger values', 'the disk of each member', NO_SPACE],
    [
      'writes in flight at a primary',
      `[${time(WINDOW.workMs)} of work](capacity.md#how-capacity-is-shared), and at most ${count(resources.MAX_UNCOMMITTED_OPERATIONS)} writes or ${size(resources.MAX_UNCOMMITTED_BYTES)}`,
      `they wait, then ${OVERLOADED}`,
    ],
    ['connections of a server', 'its open-file limit, minus [a reserve](cluster.md#file-descriptors)', OVERLOADED],
    [
      'replies queued for clients, in a process',
      size(limits.MAX_SEND_QUEUE_BYTES),
      'clients that read nothing are disconnected',
    ],
    ['time that a client session can be out of contact', time(NEW_GROUP_PARAMS.clerkTtlMs), '`SESSION_EXPIRED`'],
  ],
  'Free space': [
    ['what is free', 'less than', 'result'],
    ['disk', size(JOURNAL.reservedBytes), 'the replica drops its oldest [key history](history.md#retention)'],
    [
      'disk, beside room for a second copy of the data',
      size(resources.FREE_DISK_WATERMARK_BYTES),
      'the replica is [low on space](storage.md#running-out-of-space)',
    ],
    [
      'memory',
      `1/${1 / resources.FREE_MEMORY_PART} of all memory, or ${size(resources.FREE_MEMORY_WATERMARK_BYTES)} if that is less`,
      'the replica is low on space',
    ],
  ],
  Defaults: [
    ['option', 'default'],
    ['`timeout` of a call', time(clerk.DEFAULT_TIMEOUT_MS)],
    ['`maxInFlight` of a connection', count(clerk.DEFAULT_IN_FLIGHT)],
    ['`idempotencyTtl`', time(DEFAULT_KEEP_MS)],
    ['`ttl` of a lock', time(lock.DEFAULT_TTL_MS)],
    ['`ttl` of a session', time(session.DEFAULT_TTL_MS)],
    ['`lease` of a cache', time(cache.DEFAULT_LEASE_MS)],
    ['`max` of a cache', `${count(cache.DEFAULT_MAX)} keys`],
  ],
  Assumptions: [
    ['item', 'at most'],
    ["drift of a host's clock", `${100 * NEW_GROUP_PARAMS.drift} %`],
    ['duration of a read lease in a new group', time(NEW_GROUP_PARAMS.leaseMs)],
  ],
}

/** The table of options in docs/guide/queues.md. */
export const QUEUE_OPTIONS = [
  ['option', 'default', 'meaning'],
  ['`attempts`', count(retries.DEFAULT_ATTEMPTS), 'How many attempts may fail.'],
  [
    '`backoff`',
    `${time(retries.FIRST_PAUSE_MS / 2)} to ${time(retries.FIRST_PAUSE_MS)}, doubled each time up to ${time(retries.MAX_PAUSE_MS)}`,
    'The pause after a failed attempt: a duration, or a function of its number and error.',
  ],
  ['`concurrency`', 'one job', 'How many jobs the worker runs at a time.'],
  ['`timeout`', time(worker.DEFAULT_TIMEOUT_MS), "How long an attempt may run, by the worker's clock."],
  ['`ttl`', time(worker.DEFAULT_TTL_MS), 'How long the worker keeps its jobs after its last sign of life.'],
  [
    '`onError`',
    'a warning of the process',
    'Gets the error and the job of each attempt that fails, is lost or is given back.',
  ],
]
