// Finds running hosts that do not reach each other, from the failed dials that replicas report (PROTOCOL 2.8, S8).
import type { NodeId } from '../cluster/ids.ts'
import { hostOfAddress } from '../parsing/address.ts'
import type { Liveness } from '../admin/cluster-replies.ts'

/** The choices grow exponentially with the pairs. Trying only some can understate the tolerance, but not overstate it. */
const MAX_CHOICES = 64

/**
 * The pairs of hosts of which neither is known to reach the other. One direction is enough, because a link is used in both.
 */
export function separatedHosts({ failedDials = {}, places = {}, groups }: Liveness): (readonly [string, string])[] {
  const hostOf = (id: NodeId): string => hostOfAddress(places[id]!.address)
  const failed = Object.entries(failedDials).flatMap(([from, ids]) =>
    ids.map((to) => [hostOf(from), hostOf(to)] as const),
  )
  if (failed.length === 0) return []
  const pairs = new Map(failed.map((pair) => [pair.join(), pair]))
  // Only replicas report their dials.
  const reporting = new Set([...new Set(Object.values(groups).flatMap(({ up }) => up))].map(hostOf))
  return [...pairs.values()].filter(([from, to]) => !reporting.has(to) || (from < to && pairs.has([to, from].join())))
}

/** Returns choices of servers to leave out, so that all others reach each other. */
export function choicesToLeaveOut(liveness: Liveness): NodeId[][] {
  let choices: string[][] = [[]]
  for (const pair of separatedHosts(liveness))
    choices = choices
      .flatMap((hosts) => (pair.some((host) => hosts.includes(host)) ? [hosts] : pair.map((host) => [...hosts, host])))
      .sort((a, b) => a.length - b.length)
      .slice(0, MAX_CHOICES)
  const places = Object.entries(liveness.places ?? {})
  return choices.map((hosts) =>
    places.flatMap(([id, { address }]) => (hosts.includes(hostOfAddress(address)) ? id : [])),
  )
}
