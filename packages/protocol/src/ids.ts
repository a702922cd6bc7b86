// The identifiers of the system (PROTOCOL 0). An index that describes a prefix of the log is an exclusive end: the
// prefix consists of all entries below it.

/** Name of one cluster, chosen when it is first formed. A message of another cluster is refused. */
export type ClusterId = string
/** Name of one replicated state machine inside a cluster; the default group is `main`. */
export type GroupName = string
/** Name of one server process, chosen by its operator: 1–64 of `[a-z0-9._-]`. */
export type NodeId = string
/**
 * The random id that a store gets when it is formatted. A server that returns with the same id but another storeId has
 * lost its data and counts as a different server.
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

/** Separates the id of a server's first store from the suffix in the id of an additional store. */
const WITHIN = '.'

/** The store id of an additional group on the server whose first store is `first`. `own` is a random suffix. */
export function storeIdWithin(first: StoreId, own: string): StoreId {
  return `${first}${WITHIN}${own}`
}

/**
 * Given any store of a server, returns the id of that server's first store. Two stores with the same result are on the
 * same server.
 */
export function firstStoreOf(storeId: StoreId): StoreId {
  const end = storeId.indexOf(WITHIN)
  return end < 0 ? storeId : storeId.slice(0, end)
}

/** Whether `name` may be a NodeId or GroupName. */
export function isName(name: string): boolean {
  return NAME.test(name)
}

/**
 * Passed to `Dialer.dial` instead of a server's id, to accept any server of the dialer's role.
 * @internal
 */
export const ANY_SERVER = '*'

/**
 * The option that selects a group in a printed command, with a leading space; '' for the default group.
 * @internal
 */
export function groupOptionOf(group: GroupName = DEFAULT_GROUP): string {
  return group === DEFAULT_GROUP ? '' : ` --group ${group}`
}
