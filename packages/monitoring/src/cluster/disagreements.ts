// A server and the config leader notice a failure or a return at different moments. Only a disagreement that outlasts
// those moments points to the network. Until then, the server in question counts as down for both. Pure.
import type { Liveness, Millis, NodeId, ServerLiveness } from '@coppice/protocol'
import { disputedServers } from '@coppice/protocol/internal/helpers'

/** The time in which the dashboard's polls notice a server that stands still, and fetch the leader's newest view. */
const NOTICE_MS = 4_000

export class Disagreements {
  #since = new Map<NodeId, Millis>()

  /** Returns the servers about which the leader and the polls have begun to disagree only recently. */
  recent(now: Millis, servers: readonly { id: NodeId; responds: boolean }[], liveness: Liveness | undefined): NodeId[] {
    const groups = Object.values(liveness?.groups ?? {})
    const disputed = liveness === undefined ? [] : disputedServers(liveness, servers)
    this.#since = new Map(disputed.map((id) => [id, this.#since.get(id) ?? now]))
    const patienceMs = NOTICE_MS + Math.max(0, ...groups.map(({ timeoutMs = 0 }) => timeoutMs))
    return [...this.#since].flatMap(([id, since]) => (now - since < patienceMs ? [id] : []))
  }
}

/** The leader's view once it has noticed that these servers are down. */
export function withDown(liveness: Liveness, ids: readonly NodeId[]): Liveness {
  const adjusted = <View extends ServerLiveness>(view: View): View => ({
    ...view,
    up: view.up.filter((id) => !ids.includes(id)),
    down: [...view.down, ...view.up.filter((id) => ids.includes(id))],
  })
  const groups = Object.fromEntries(Object.entries(liveness.groups).map(([name, view]) => [name, adjusted(view)]))
  return { ...liveness, configServers: adjusted(liveness.configServers), groups }
}
