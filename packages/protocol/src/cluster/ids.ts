// The identifiers of the system (PROTOCOL 0). An index that describes a prefix of the log is an exclusive end: the
// prefix consists of all entries below it.

/** Name of one cluster, chosen when it is first formed. A message of another cluster is refused. */
export type ClusterId = string
/** Name of one replicated state machine inside a cluster; the default group is `main`. */
export type GroupName = string
/** Name of one server process, chosen by its operator: 1–64 of `[a-z0-9._-]`. */
export type NodeId = string
/**
 * The random id that a server's data directory gets when the directory is formatted. A server that restarts with the
 * same server id but another storeId has lost its data, and counts as a different server.
 */
export type StoreId = string
/** The number of a configuration. Epoch 0 is never active; the first active epoch is 1. */
export type Epoch = number
/**
 * Position of an entry in the log. Index 0 is the genesis entry, so a version of 0 means "never
 * written".
 */
export type Index = number
/** The id of a client session, which is the index of the Register entry that created the session. */
export type ClerkId = number
/** The number of a request. Each clerk numbers its requests consecutively, starting at 1. */
export type RequestId = number
/** A time in ms on one process's monotonic clock. Values from two processes are never compared. */
export type Millis = number

/** The group that is used when none is named. */
export const DEFAULT_GROUP: GroupName = 'main'

const NAME = /^[a-z0-9][a-z0-9._-]{0,63}$/

/**
 * The separator in the store id of an additional group. Such an id consists of the store id of the server's first
 * group, this separator and a random suffix.
 */
const WITHIN = '.'

/**
 * Builds the store id for an additional group on a server. `first` is the store id of the server's first group, and
 * `own` is a random suffix.
 */
export function storeIdWithin(first: StoreId, own: string): StoreId {
  return `${first}${WITHIN}${own}`
}

/**
 * A server has one store id for each group that it hosts. Given any of these ids, returns the store id of the server's
 * first group. Two store ids with the same result belong to the same server.
 */
export function firstStoreOf(storeId: StoreId): StoreId {
  const end = storeId.indexOf(WITHIN)
  return end < 0 ? storeId : storeId.slice(0, end)
}

/** Whether `name` may be a NodeId or GroupName. */
export function isName(name: string): boolean {
  return NAME.test(name)
}

/** Passed to `Dialer.dial` instead of a server's id, to accept any server of the dialer's role. */
export const ANY_SERVER = '*'
