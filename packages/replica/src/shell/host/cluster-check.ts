// Detects a data directory that belongs to another cluster, in which case the config servers reject the replica's
// links. A single rejection is not proof, because it may come from a misdirected address. A replica that any config
// server has answered certainly belongs to the cluster. The directory is therefore considered wrong only if most config
// servers reject the replica before any has answered it.
import type { NodeId } from '@coppice/protocol'
import type { LogFields } from '@coppice/runtime/server'

export class ClusterCheck {
  /**
   * The config servers' addresses from the command line. Stored addresses are not used, because another cluster may be
   * using a former address by now.
   */
  readonly #configServers: ReadonlyMap<NodeId, string>
  readonly #stored: ReadonlySet<NodeId>
  readonly #refusedBy = new Set<NodeId>()
  #belongs = false

  /**
   * `configServers` comes from the command line. `stored` lists the config servers that the store knows, which may have
   * replaced those on the command line.
   */
  constructor(
    configServers: readonly { readonly id: NodeId; readonly address: string }[],
    stored: readonly { readonly id: NodeId }[],
  ) {
    this.#configServers = new Map(configServers.map((c) => [c.id, c.address]))
    this.#stored = new Set(stored.map((c) => c.id))
  }

  /** Whether a config server has sent a message since the start. */
  get isConfirmed(): boolean {
    return this.#belongs
  }

  onMessageFrom(id: NodeId): void {
    if (!this.#belongs && (this.#configServers.has(id) || this.#stored.has(id))) this.#belongs = true
  }

  /**
   * Handles the fields of a `linkRefused` event. Returns the reason to stop the replica if its data directory belongs
   * to another cluster, and otherwise undefined.
   */
  onRefused({ peer, address, reason, code }: LogFields): string | undefined {
    if (this.#belongs || code !== 'WRONG_CLUSTER' || typeof peer !== 'string') return undefined
    if (this.#configServers.get(peer) !== address) return undefined
    this.#refusedBy.add(peer)
    if (this.#refusedBy.size * 2 <= this.#configServers.size) return undefined
    return `belongs to a different cluster than its config servers ${[...this.#refusedBy].join(', ')}: ${String(reason)}`
  }
}
