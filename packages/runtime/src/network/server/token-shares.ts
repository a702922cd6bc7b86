// Limits the connections and queued bytes of all clients that share one access token, so that a runaway program leaves
// capacity for the others. The limits are far above normal use.
import { MAX_SEND_QUEUE_BYTES } from '@coppice/protocol'
import { accepted } from '../../process/open-files.ts'
import { clientBudget, SendBudget } from '../link/send-budget.ts'

/**
 * The fraction of all client connections that one access token may use. BYTES_PART is the token's fraction of the
 * queued bytes.
 */
const CONNECTIONS_PART = 3 / 4
const BYTES_PART = 1 / 2

interface Share {
  connections: number
  readonly budget: SendBudget
}

export class TokenShares {
  readonly #byHash = new Map<string, Share>()

  /** The reason why another client with this token exceeds the limit, or undefined. */
  problem(hash: string): string | undefined {
    const { connections = 0 } = this.#byHash.get(hash) ?? {}
    const most = Math.floor(accepted.limits.clients * CONNECTIONS_PART)
    return connections < most
      ? undefined
      : `clients with this token have reached their limit of ${most} connections; the others are reserved for other tokens`
  }

  /** Counts a new client, and returns the send budget of its token. */
  enter(hash: string): SendBudget {
    const share = this.#byHash.getOrInsertComputed(hash, () => ({
      connections: 0,
      budget: new SendBudget(MAX_SEND_QUEUE_BYTES * BYTES_PART, undefined, clientBudget),
    }))
    share.connections++
    return share.budget
  }

  leave(hash: string): void {
    const share = this.#byHash.get(hash)
    if (share !== undefined && --share.connections === 0) this.#byHash.delete(hash)
  }
}
