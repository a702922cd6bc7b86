// The inbox of a replica whose core is being loaded. Messages from servers can be dropped meanwhile, because servers
// retransmit. A client on a healthy connection does not.
import type { ConnectionId, RefusedMessage } from '@coppice/protocol'
import type { ReplicaInput } from '../../io.ts'
import { Queue } from './queue.ts'

export type ClientInput = Extract<ReplicaInput, { kind: 'client' | 'clientGone' }>

export class LoadingInbox {
  readonly #queue: Queue
  readonly #wireVersions = new Map<ConnectionId, number>()

  constructor(reply: (connection: ConnectionId, message: RefusedMessage) => void) {
    const overloaded = {
      kind: 'refused',
      reason: 'overloaded',
      expected: 0,
      epoch: 0,
      primary: '',
      message: '',
    } as const
    this.#queue = new Queue((connection, refused) => reply(connection, { ...overloaded, ...refused }))
  }

  hold(input: ClientInput): void {
    this.#wireVersions.delete(input.connection)
    if (input.kind === 'clientGone') return this.#queue.clientGone(input.connection)
    this.#wireVersions.set(input.connection, input.version)
    // The tokens are a part of the state, so they are not known yet.
    this.#queue.trim(this.#queue.put(input.connection, 0, input.message, 'core', 0))
  }

  /** Removes and returns the inputs for the new core. */
  release(): ClientInput[] {
    const inputs: ClientInput[] = []
    for (const { core } = this.#queue.waiting; core.lanes > 0;) {
      const { connection } = core.next
      inputs.push({
        kind: 'client',
        connection,
        version: this.#wireVersions.get(connection)!,
        message: this.#queue.take(core.next),
      })
    }
    this.#wireVersions.clear()
    return inputs
  }
}
