// Detects a data directory that belongs to another cluster, whose config servers then reject the link. A single
// rejection may come from a misdirected address, and a replica that any config server has answered belongs to the
// cluster. But if most config servers reject it before any has answered, the directory is the wrong one.
import type { NodeId } from '@coppice/protocol'
import type { LogFields } from '@coppice/runtime/server'

export class ClusterCheck {
  /** The addresses are those from the command line, because another cluster may be using a former address by now. */
  readonly #configServers: ReadonlyMap<NodeId, string>
  readonly #stored: ReadonlySet<NodeId>
  readonly #refusedBy = new Set<NodeId>()
  #belongs = false

  /**
   * `configServers` comes from the command line. `stored` lists those that the store knows, which may have replaced
   * them.
   */
  constructor(
    configServers: readonly { readonly id: NodeId; readonly address: string }[],
    stored: readonly { readonly id: NodeId }[],
  ) {
    this.#configServers = new Map(configServers.map((c) => [c.id, c.address]))
    this.#stored = new Set(stored.map((c) => c.id))
  }

  onMessageFrom(id: NodeId): void {
    if (!this.#belongs && (this.#configServers.has(id) || this.#stored.has(id))) this.#belongs = true
  }

  /** Takes the fields of a `linkRefused` event. Returns the reason to stop, or undefined. */
  onRefused({ peer, address, reason, code }: LogFields): string | undefined {
    if (this.#belongs || code !== 'WRONG_CLUSTER' || typeof peer !== 'string') return undefined
    if (this.#configServers.get(peer) !== address) return undefined
    this.#refusedBy.add(peer)
    if (this.#refusedBy.size * 2 <= this.#configServers.size) return undefined
    return `belongs to a different cluster than its config servers ${[...this.#refusedBy].join(', ')}: ${String(reason)}`
  }
}
