// A cluster is relocated when all its config servers are given new addresses at once (PROTOCOL M4). It may be a clone
// whose original still runs, so none of the stored addresses may be used or passed on.
import type { ServerStore } from '../contracts/core.ts'
import type { NodeId } from '../cluster/ids.ts'

/** A server's id and address. */
export interface ServerAddress {
  readonly id: NodeId
  readonly address: string
}

/** A host name that never resolves (RFC 6761). */
export const UNKNOWN_HOST = 'address-unknown.invalid'
/** The address of a replica that has not reported since its cluster was relocated. */
export const UNKNOWN_ADDRESS = `${UNKNOWN_HOST}:1`

/** What a process knows about the age of the list that it was given. */
export interface ListHistory {
  /** The result of `confirmedEntries`. */
  readonly confirmed?: readonly ServerAddress[] | undefined
  /** The stored config servers of the process's first group. The list of another group may lag behind them. */
  readonly main?: readonly ServerAddress[] | undefined
}

const addressIn = (list: readonly ServerAddress[], id: NodeId): string | undefined =>
  list.find((each) => each.id === id)?.address

const isIn = (list: readonly ServerAddress[], { id, address }: ServerAddress): boolean =>
  addressIn(list, id) === address

function haveAllMoved(from: readonly ServerAddress[], to: readonly ServerAddress[]): boolean {
  return from.length > 0 && from.every(({ id, address }) => (addressIn(to, id) ?? address) !== address)
}

/**
 * The given entries that have agreed with the store at some time since they were first given. An entry that is no longer
 * given is forgotten, so that an address of long ago can be new again.
 */
export function confirmedEntries(
  before: readonly ServerAddress[],
  stored: readonly ServerAddress[],
  given: readonly ServerAddress[],
): ServerAddress[] {
  return withConfirmed(before, stored)
    .filter((entry) => isIn(given, entry))
    .map(({ id, address }) => ({ id, address }))
}

/** The confirmed entries together with `learned`, which a host has read from its cluster. */
export function withConfirmed(
  before: readonly ServerAddress[] = [],
  learned: readonly ServerAddress[],
): ServerAddress[] {
  return [...before, ...learned.filter((entry) => !isIn(before, entry))]
}

/**
 * Whether `given` has a new address for each of the `stored` config servers. A confirmed entry that differs from the
 * store is outdated, not new. A list that the first group has left entirely is from before a relocation.
 */
export function isRelocation(
  stored: readonly ServerAddress[],
  given: readonly ServerAddress[],
  { confirmed = [], main = [] }: ListHistory,
): boolean {
  if (!haveAllMoved(stored, given)) return false
  if (haveAllMoved(stored, main)) return true
  const isOutdated = confirmed.some((entry) => isIn(given, entry))
  return !isOutdated && (main.length === 0 || haveAllMoved(main, given))
}

/** The config servers that a replica may contact: the stored ones, followed by the given ones. */
export function usableConfigServers(
  stored: readonly ServerAddress[] | undefined,
  given: readonly ServerAddress[],
  history: ListHistory,
): readonly ServerAddress[] {
  return stored === undefined || isRelocation(stored, given, history) ? given : [...stored, ...given]
}

/** A server's cluster, according to its store and its options. */
export interface ClusterFacts {
  /** The config servers that may be contacted. */
  readonly configServers: readonly ServerAddress[]
  /** Empty at a replica. */
  readonly voters: readonly ServerStore[]
  readonly isFormed: boolean
  readonly isLeader: boolean
  readonly isRelocated: boolean
}

/** The facts for the `StoreGuard` of a replica with this durable metadata. */
export function replicaFactsOf(
  {
    clusterId,
    configServers: stored = [],
  }: { readonly clusterId: string; readonly configServers?: readonly ServerAddress[] },
  given: readonly ServerAddress[],
  history: ListHistory,
): ClusterFacts {
  const configServers = usableConfigServers(stored, given, history)
  const isRelocated = isRelocation(stored, given, history)
  return { configServers, voters: [], isFormed: clusterId !== '', isLeader: false, isRelocated }
}
