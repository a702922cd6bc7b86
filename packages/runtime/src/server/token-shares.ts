// What all clients with one token may take of a server together: connections, and bytes that wait
// for them. One program that runs wild leaves room for the others; the bounds are far above what a
// program needs.
import { MAX_SEND_QUEUE_BYTES } from '@coppice/protocol'
import { accepted } from '../process/open-files.js'
import { clientBudget, SendBudget } from '../link/send-budget.js'

/** Of the connections that clients get, and of the bytes that may wait for them. */
const CONNECTIONS_PART = 3 / 4
const BYTES_PART = 1 / 2

interface Share {
  connections: number
  readonly budget: SendBudget
}

export class TokenShares {
  readonly #byHash = new Map<string, Share>()

  /** Why one more client with this token has no place. */
  problem(hash: string): string | undefined {
    const { connections = 0 } = this.#byHash.get(hash) ?? {}
    const most = Math.floor(accepted.limits.clients * CONNECTIONS_PART)
    return connections < most
      ? undefined
      : `clients with this token have ${most} connections; the remaining connections are reserved for other tokens`
  }

  /** A client has come; answers the bound that it shares. */
  enter(hash: string): SendBudget {
    let share = this.#byHash.get(hash)
    if (share === undefined) {
      share = { connections: 0, budget: new SendBudget(MAX_SEND_QUEUE_BYTES * BYTES_PART, undefined, clientBudget) }
      this.#byHash.set(hash, share)
    }
    share.connections++
    return share.budget
  }

  leave(hash: string): void {
    const share = this.#byHash.get(hash)
    if (share !== undefined && --share.connections === 0) this.#byHash.delete(hash)
  }
}
