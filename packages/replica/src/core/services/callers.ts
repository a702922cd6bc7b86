// The authenticated identity of each client connection, as the host has established it (PROTOCOL 10). An unsecured
// cluster records no identities and looks nothing up.
import { countLacking, type Caller, type ConnectionId } from '@coppice/protocol'

export class Callers {
  readonly #byConnection = new Map<ConnectionId, Caller>()
  /** The number of callers that have presented a token or are required to present one. */
  #asked = 0

  /** Whether any caller must present a token. */
  get anyAsked(): boolean {
    return this.#asked > 0
  }

  /** The number of clients that a secured cluster would reject, or undefined if no identities are recorded. */
  get lacking(): number | undefined {
    return countLacking(this.#byConnection)
  }

  of(connection: ConnectionId): Caller | undefined {
    return this.#byConnection.size === 0 ? undefined : this.#byConnection.get(connection)
  }

  is(connection: ConnectionId, caller: Caller): void {
    this.gone(connection)
    this.#byConnection.set(connection, caller)
    if (caller.kind === 'token') this.#asked++
  }

  gone(connection: ConnectionId): void {
    if (this.#byConnection.get(connection)?.kind === 'token') this.#asked--
    this.#byConnection.delete(connection)
  }

  connections(): Iterable<ConnectionId> {
    return this.#byConnection.keys()
  }

  /** The hashes of the secrets that connected callers have presented. */
  *hashes(): Generator<string> {
    for (const caller of this.#byConnection.values()) if (caller.kind === 'token') yield caller.hash
  }
}
