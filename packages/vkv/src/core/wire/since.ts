// The state machine version that introduced each feature, as a number: 6 stands for vkv/6.
//
// A primary switches its group to the newest version that all members offer before it admits anything, and even a held
// replica of the previous release offers vkv/12. Only later operations therefore need a check at their admission. The
// earlier numbers select the rules by which old entries are replayed.

/** The version of a log that has no switch. */
export const SINCE_FIRST = 3
export const SINCE_MERGES = 4
export const SINCE_DELETED_RANGES = 5
/** The operations of the etcd API, and the tables that they use. */
export const SINCE_ETCD = 7
/**
 * The version that introduced merges by patches, checksums of a key's history, evolving types, mergeable values of 16
 * MiB, and corrected rules for lists and texts.
 */
export const SINCE_MERGE_PATCHES = 7
/** The store forgets the oldest abandoned locks when there are too many. */
export const SINCE_FORGOTTEN_LOCKS = 8
/** An outage restarts the TTL of etcd leases. */
export const SINCE_LEASE_GRACE = 9
/** A write with a TTL of its own unbinds a key from a sticky session. */
export const SINCE_OWN_LIFETIMES = 10
/** The cluster's own trouble postpones the expiry of sessions, etcd leases and locks. */
export const SINCE_GRACE = 10
/** After short trouble, holders get a short grace instead of a whole TTL. */
export const SINCE_SHORT_GRACE = 11
/** A tick expires no more keys than fit into one watch message. */
export const SINCE_SMALL_TICKS = 11
/** Only memory limits the number of etcd leases. */
export const SINCE_UNLIMITED_LEASES = 11
/** Limits count for each token, and tokens that can write no common key have separate idempotency keys. */
export const SINCE_TOKEN_LIMITS = 12
/** An operation changes the TTL of a key without sending its value. */
export const SINCE_EXPIRE = 13
/** A revoked or expired token keeps its prefixes when idempotency keys are compared. */
export const SINCE_ENDED_TOKENS = 13
/** A condition on JSON reads a stored value that has a byte order mark. */
export const SINCE_ORDER_MARKS = 13
/** A transaction can have increments. */
export const SINCE_INCREMENT_STEPS = 13
/** Queues of jobs, and the tables that they use. */
export const SINCE_QUEUES = 13
/** The delta between two versions of a `listOf` pairs its elements by their ids. */
export const SINCE_ITEM_DELTAS = 13
/** Limits of queues, and the rules Q8 to Q11 for their jobs. */
export const SINCE_JOB_RULES = 14
/** The history keeps the rule of a mergeable key. */
export const SINCE_RULE_HISTORY = 14
/** A mergeable key counts the merges of each working copy that has written it. */
export const SINCE_SENDERS = 14
/** The number of keys that waiting writers keep from being cached is limited. */
export const SINCE_LIMITED_MARKS = 14

/** The newest version that this program has. */
export const NEWEST_VERSION = 14
