// Compares the config leader's view with what an observer has found by asking the servers. The observer is `doctor` or
// the server of a dashboard.
import type { Liveness } from '../admin/cluster-replies.ts'
import type { GroupName, NodeId } from '../cluster/ids.ts'

/** Whether the leader has listed its groups without this one. A request that timed out proves nothing of the kind. */
export function lacksGroup(liveness: Liveness | undefined, group: GroupName): boolean {
  return liveness !== undefined && !Object.hasOwn(liveness.groups, group)
}

/**
 * The servers that only the leader can reach, or only the observer. `askedGroup` is given if a response proves only
 * that the replica runs that group, so that it may rightly be down in another.
 */
export function disputedServers(
  { configServers, groups }: Liveness,
  servers: readonly { readonly id: NodeId; readonly responds: boolean }[],
  askedGroup?: GroupName,
): NodeId[] {
  const views = [configServers, ...Object.values(groups)]
  const ups = views.flatMap(({ up }) => up)
  const downs = (askedGroup === undefined ? views : [configServers, groups[askedGroup]]).flatMap(
    (view) => view?.down ?? [],
  )
  return servers.flatMap(({ id, responds }) => ((responds ? downs : ups).includes(id) ? [id] : []))
}
