// The links between hosts as the runtime makes them: a peer's addresses are dialed in turn and with backoff (`Peer`),
// and the groups of a process share its links (`GroupBindings`).
import { DEFAULT_GROUP, type Message, type NodeId } from '@coppice/protocol'
import {
  ReplicaHost,
  DEAD_MS,
  type Switchboard,
  type Kernel,
  type NetworkNode,
  type Router,
} from '@coppice/sim/internal/kit'
import type { Fleet } from './fleet.ts'

const FIRST_BACKOFF_MS = 20
const MAX_BACKOFF_MS = 500
const MAX_ADDRESSES = 4

export function dialInTurn(board: Switchboard, kernel: Kernel): Switchboard['toDial'] {
  const peers = new WeakMap<readonly string[], { turn: number; backoffMs: number; notBefore: number }>()
  return (known, id) => {
    const peer = peers.get(known) ?? { turn: 0, backoffMs: FIRST_BACKOFF_MS, notBefore: 0 }
    peers.set(known, peer)
    if (known.length === 0 || kernel.now < peer.notBefore) return []
    const address = known[peer.turn % Math.min(known.length, MAX_ADDRESSES)]!
    const server = board.at(address)
    if (server?.id !== id) peer.turn++
    else if (board.guardOf(server)?.isWaiting === false) peer.backoffMs = FIRST_BACKOFF_MS
    peer.notBefore = kernel.now + peer.backoffMs + (board.silent.has(address) ? DEAD_MS : 0)
    peer.backoffMs = Math.min(2 * peer.backoffMs, MAX_BACKOFF_MS)
    return [address]
  }
}

export class GroupRouter implements Router {
  readonly #fleet: Fleet

  constructor(fleet: Fleet) {
    this.#fleet = fleet
  }

  route(from: NetworkNode, to: NodeId, message: Message): NetworkNode | undefined {
    const process = this.#fleet.board.route(this.processOf(from), to)
    if (process?.role !== 'replica' || !process.alive) return process
    const named = 'group' in message ? message.group : undefined
    return this.#fleet
      .hostOf(to)
      .replica(from instanceof ReplicaHost ? from.store.meta.group : (named ?? DEFAULT_GROUP))
  }

  isLinked(from: NetworkNode, to: NetworkNode): boolean {
    return this.#fleet.board.isLinked(this.processOf(from), this.processOf(to))
  }

  /** The server that owns the links of this one. */
  processOf(server: NetworkNode): NetworkNode {
    const isAdditional = server instanceof ReplicaHost && server.store.meta.group !== DEFAULT_GROUP
    return isAdditional ? this.#fleet.hostOf(server.id).replica(DEFAULT_GROUP) : server
  }
}
