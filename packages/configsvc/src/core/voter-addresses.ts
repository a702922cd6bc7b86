// Passes on the addresses from which voters call (PROTOCOL M2). Two voters that have both moved know only each other's
// former address, and the register cannot tell them before they have met. Only addresses from live links are passed on,
// because stored ones may belong to the original of a cloned cluster (M4).
import type { ConfigServerEntry, NodeId } from '@coppice/protocol'
import type { Outbox } from './outbox.ts'

export class VoterAddresses {
  readonly #out: Outbox
  readonly #callers = new Map<NodeId, ConfigServerEntry>()

  constructor(out: Outbox) {
    this.#out = out
  }

  onCalled(voter: ConfigServerEntry): void {
    this.#callers.set(voter.id, voter)
    this.#out.address(voter.id, voter.address)
  }

  /** The addresses to pass on to the server `id`. */
  knownFor(id: NodeId): ConfigServerEntry[] {
    return [...this.#callers.values()].filter((voter) => voter.id !== id)
  }

  /** An outdated address does no harm, because a server tries several addresses of each peer. */
  onTold(voters: readonly ConfigServerEntry[]): void {
    for (const { id, address } of voters) this.#out.dial(id, address)
  }
}
