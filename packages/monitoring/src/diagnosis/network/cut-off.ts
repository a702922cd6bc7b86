// Finds servers that the rest of the cluster can reach but the inspecting client cannot. In that case, the fault is in
// the client's network.
import type { Liveness, NodeId } from '@coppice/protocol'
import { listOf, type Finding } from '../finding.ts'
import { reasonsOf, type ServerSummary } from '../view/server-summary.ts'

export function cutOffFindings(seen: readonly ServerSummary[], liveness: Liveness | undefined): Finding[] {
  if (liveness === undefined) return []
  const groups = Object.entries(liveness.groups)
  const isUp = (id: NodeId): boolean =>
    liveness.configServers.up.includes(id) || groups.some(([, { up }]) => up.includes(id))
  // Other findings report the servers that nobody can reach at their address.
  const ids = seen
    .filter(({ id, role, diagnosis }) => role === 'unreachable' && isUp(id) && diagnosis?.name !== 'other-server')
    .map(({ id }) => id)
    .filter((id) => liveness.undialable?.includes(id) !== true)
  if (ids.length === 0) return []
  const blocked = groups.filter(([, { members }]) => ids.includes(members[0] ?? '')).map(([name]) => name)
  const writes =
    blocked.length === 0
      ? ''
      : `, and clients on this host cannot write to ${blocked.length === 1 ? 'group' : 'groups'} ${listOf(blocked)}`
  return [
    {
      name: 'client-cut-off',
      cause: `this host cannot reach ${listOf(ids)}, although the config leader hears from ${ids.length === 1 ? 'it' : 'them'}${reasonsOf(ids, seen)}`,
      effect: `No failover will happen${writes}`,
      next: `Check the network and firewalls between this host and ${listOf(ids)}`,
      ...(blocked.length === 0 ? {} : { groups: blocked }),
    },
  ]
}
