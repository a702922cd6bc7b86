// The identifiers of the system (PROTOCOL 0). Indexes are exclusive ends where they name a prefix
// ("all below").

/** Name of one cluster, chosen when it is first formed. A message of another cluster is refused. */
export type ClusterId = string
/** Name of one replicated state machine inside a cluster; the default group is `main`. */
export type GroupName = string
/** Name of one server process, chosen by its operator: 1–64 of `[a-z0-9._-]`. */
export type NodeId = string
/**
 * Random identity of one formatted store. A server id with another storeId is another server
 * (amnesia).
 */
export type StoreId = string
/** Number of a configuration. Epoch 0 never runs; 1 is the first. */
export type Epoch = number
/**
 * Position of an entry in the log. Index 0 is the genesis entry, so a version of 0 means "never
 * written".
 */
export type Index = number
/** Index of the Register entry that made the clerk. */
export type ClerkId = number
/** Per-clerk number of a request, from 1, without gaps. */
export type RequestId = number
/** Milliseconds of one process's monotonic clock. Two processes' values are never compared. */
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
 * The id of the first store of the server that has this store. Two stores with the same result are on the same server.
 */
export function firstStoreOf(storeId: StoreId): StoreId {
  const end = storeId.indexOf(WITHIN)
  return end < 0 ? storeId : storeId.slice(0, end)
}

/** Whether `name` may be a NodeId or GroupName. */
export function isName(name: string): boolean {
  return NAME.test(name)
}

/** @internal In place of a server's id in `Dialer.dial`: any server of the dialer's role will do. */
export const ANY_SERVER = '*'

/**
 * The option that selects a group in a printed command, with a leading space; '' for the default group.
 * @internal
 */
export function groupOptionOf(group: GroupName = DEFAULT_GROUP): string {
  return group === DEFAULT_GROUP ? '' : ` --group ${group}`
}
