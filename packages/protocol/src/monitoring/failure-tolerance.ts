// Computes how many hosts may fail at once, so that a group afterwards accepts writes again without an operator. The
// result is a promise, so whatever may not work is not counted.
import type { GroupName, NodeId } from '../cluster/ids.ts'
import { hostOfAddress } from '../parsing/address.ts'
import { choicesToLeaveOut } from './separated-hosts.ts'
import type { GroupLiveness, Liveness } from '../admin/cluster-replies.ts'

/**
 * The factor that limits a group's failure tolerance.
 * - `voters`, `members`: the number of config servers, or of members and spares, that are up.
 * - `space`, `reachability`: servers that are up, but are nearly full or cannot be dialed.
 * - `shared-host`: servers that run on the same host.
 */
export type ToleranceLimit = 'voters' | 'members' | 'space' | 'reachability' | 'shared-host'

/** The failures that a group survives. */
export interface FailureTolerance {
  /** Any this many hosts may fail. It is also 0 if the group accepts no writes now. */
  readonly hosts: number
  /** The value of `hosts` if each server had a host of its own. */
  readonly servers: number
  /** Any this many zones may fail. Null unless the zone of every server is known. */
  readonly zones: number | null
  /** The number of hosts that the group's size promises. */
  readonly promised: number
  readonly limit: ToleranceLimit
  /** The servers that `limit` refers to. */
  readonly limitedBy: readonly NodeId[]
}

/** Names what fails together with a server: its host or its zone. */
type DomainOf = (id: NodeId) => string

/**
 * Returns undefined for an unknown group, and while a new leader has not yet found out
 * which servers are up.
 */
export function failureTolerance(liveness: Liveness, name: GroupName): FailureTolerance | undefined {
  const { configServers, places, undialable = [] } = liveness
  const group = Object.hasOwn(liveness.groups, name) ? liveness.groups[name] : undefined
  if (places === undefined || group?.minReplicas === undefined) return undefined
  const { minReplicas, members, up, down, full = [], nonVoting = [] } = group
  const voterCount = configServers.up.length + configServers.down.length
  if (voterCount !== configServers.count || members.some((id) => !up.includes(id) && !down.includes(id)))
    return undefined

  const ofVoters = (domainOf: DomainOf, unfit: readonly NodeId[]): number =>
    margin(without(configServers.up, unfit), majorityOf(voterCount), domainOf)
  const ofBoth = (domainOf: DomainOf, unfit: readonly NodeId[]): number =>
    Math.min(ofVoters(domainOf, unfit), marginOfGroup(group, minReplicas, unfit, domainOf))
  const itself: DomainOf = (id) => id
  const hostOf: DomainOf = (id) => hostOfAddress(places[id]!.address)
  const choices = choicesToLeaveOut(liveness)
  // Only servers that all reach each other count.
  const ofConnected = (domainOf: DomainOf): number =>
    Math.max(...choices.map((leftOut) => ofBoth(domainOf, [...full, ...undialable, ...leftOut])))
  const [hosts, servers] = [ofConnected(hostOf), ofConnected(itself)]
  const promised = promiseOf(group, minReplicas, liveness.size)
  const running = [...configServers.up, ...without(up, nonVoting)]

  const limitOf = (): readonly [ToleranceLimit, readonly NodeId[]] => {
    const shares = (ids: readonly NodeId[]): NodeId[] =>
      ids.filter((id) => ids.some((other) => other !== id && hostOf(other) === hostOf(id)))
    // Spreading the servers does not help while there are too few of them.
    if (hosts < servers && servers >= promised) return ['shared-host', [...shares(configServers.up), ...shares(up)]]
    const unreached = [...undialable, ...choices.flat()]
    if (servers < ofBoth(itself, full)) return ['reachability', running.filter((id) => unreached.includes(id))]
    if (servers < ofBoth(itself, [])) return ['space', full]
    return ofVoters(itself, []) < marginOfGroup(group, minReplicas, [], itself)
      ? ['voters', configServers.up]
      : ['members', members.filter((id) => up.includes(id))]
  }
  const [limit, limitedBy] = limitOf()

  // Config servers have no zone of their own, and are in that of the replicas on their host.
  const zoneOf: DomainOf = (id) => {
    const beside = [...up, ...down].filter((other) => hostOf(other) === hostOf(id))
    const [only = '', ...others] = new Set(beside.map((other) => places[other]!.zone ?? ''))
    return others.length === 0 ? only : ''
  }
  const hasZones = up.some((id) => places[id]!.zone !== undefined) && running.every((id) => zoneOf(id) !== '')
  return {
    hosts: Math.max(0, hosts),
    servers: Math.max(0, servers),
    zones: hasZones ? Math.max(0, ofConnected(zoneOf)) : null,
    promised,
    limit,
    limitedBy,
  }
}

/** A minority of the members may fail, unless the operator requires more copies. */
function promiseOf({ wanted, followsSize }: GroupLiveness, minReplicas: number, size = wanted): number {
  const count = followsSize === true ? size : wanted
  return Math.max(0, count - Math.max(majorityOf(count), count < wanted ? 0 : minReplicas))
}

/**
 * A failover needs `minReplicas` servers, of which one must be a member. Spares fill the gap for certain only while a
 * majority of the group's replicas runs (PROTOCOL M7).
 */
function marginOfGroup(
  { members, up, down, eligible, nonVoting = [] }: GroupLiveness,
  minReplicas: number,
  unfit: readonly NodeId[],
  domainOf: DomainOf,
): number {
  const least = Math.max(1, Math.min(minReplicas, members.length))
  const able = without(members, [...down, ...unfit])
  const withSpares = Math.min(
    margin(able, 1, domainOf),
    margin([...able, ...without(eligible, unfit)], least, domainOf),
    margin(without(up, nonVoting), majorityOf(without([...up, ...down], nonVoting).length), domainOf),
  )
  return Math.max(margin(able, least, domainOf), withSpares)
}

/** How many domains may fail, so that `needed` of the servers remain. -1 if there are too few already. */
function margin(ids: readonly NodeId[], needed: number, domainOf: DomainOf): number {
  const counts = new Map<string, number>()
  for (const domain of ids.map(domainOf)) counts.set(domain, (counts.get(domain) ?? 0) + 1)
  // The worst case is the loss of the domains that have the most servers.
  const largestFirst = [...counts.values()].sort((a, b) => b - a)
  let failed = 0
  for (let left = ids.length; left >= needed; failed++) left -= largestFirst[failed]!
  return failed - 1
}

function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1
}

function without(ids: readonly NodeId[], others: readonly NodeId[]): NodeId[] {
  return ids.filter((id) => !others.includes(id))
}
