// Buffers client messages while the core is being loaded from disk. Messages from servers can be dropped instead,
// because servers retransmit. A client on a healthy connection does not.
import { MAX_UNCOMMITTED_BYTES, ownOps, type ClientToReplica, type ConnectionId } from '@coppice/protocol'

/**
 * The maximum number of buffered messages. Their total size is limited to MAX_UNCOMMITTED_BYTES. Messages beyond either
 * limit are dropped, and their senders time out.
 */
const MAX_HELD = 16_384

export type ClientInput =
  | {
      readonly kind: 'client'
      readonly connection: ConnectionId
      readonly version: number
      readonly message: ClientToReplica
    }
  | { readonly kind: 'clientGone'; readonly connection: ConnectionId }

export class HeldClients {
  #held: ClientInput[] = []
  #bytes = 0

  hold(input: ClientInput): void {
    if (input.kind === 'clientGone') {
      this.#held = this.#held.filter((h) => h.connection !== input.connection)
      this.#bytes = this.#held.reduce((sum, h) => sum + sizeOf(h), 0)
      return
    }
    const bytes = sizeOf(input)
    if (this.#held.length >= MAX_HELD || this.#bytes + bytes > MAX_UNCOMMITTED_BYTES) return
    this.#held.push({ ...input, message: ofItsOwn(input.message) })
    this.#bytes += bytes
  }

  release(give: (input: ClientInput) => void): void {
    const held = this.#held
    this.#held = []
    this.#bytes = 0
    for (const input of held) give(input)
  }
}

function sizeOf(input: ClientInput): number {
  if (input.kind === 'clientGone' || !('ops' in input.message)) return 0
  return input.message.ops.end - input.message.ops.start
}

/** Copies operations and reads, which are views of a receive buffer that later data overwrites. */
function ofItsOwn(message: ClientToReplica): ClientToReplica {
  if (message.kind !== 'requests' && message.kind !== 'reads') return message
  return { ...message, ops: ownOps(message.ops) }
}
