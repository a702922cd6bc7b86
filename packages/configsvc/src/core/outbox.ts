// Collects the effects of one step of a config server. Each component adds its own messages and events.
import type {
  ConfigToClient,
  ConfigToConfig,
  ConnectionId,
  EventName,
  FromConfigServer,
  NodeId,
} from '@coppice/protocol'
import { UNKNOWN_ADDRESS } from '@coppice/protocol'
import type { ConfigEffect, RegisterWrite } from './io.ts'

export class Outbox {
  readonly #self: NodeId
  readonly #effects: ConfigEffect[] = []
  /** The messages that this server has sent to itself in this step. */
  readonly #toSelf: ConfigToConfig[] = []
  readonly #addressById = new Map<NodeId, string>()

  constructor(self: NodeId) {
    this.#self = self
  }

  /** Called at the start of a step. */
  clear(): void {
    this.#effects.length = 0
  }

  get effects(): readonly ConfigEffect[] {
    return this.#effects
  }

  /** The next message of this server to itself, to be handled within the same step. */
  takeOwn(): ConfigToConfig | undefined {
    return this.#toSelf.shift()
  }

  send(to: NodeId, message: FromConfigServer): void {
    if (to === this.#self) this.#toSelf.push(message as ConfigToConfig)
    else this.#effects.push({ kind: 'send', to, message })
  }

  reply(connection: ConnectionId, message: ConfigToClient): void {
    this.#effects.push({ kind: 'reply', connection, message })
  }

  event(name: EventName, fields: Readonly<Record<string, unknown>>): void {
    this.#effects.push({ kind: 'event', name, fields })
  }

  write(token: number, writes: readonly RegisterWrite[]): void {
    this.#effects.push({ kind: 'write', token, writes })
  }

  /** Emits the effect `left`, which allows a process that is shutting down to exit. */
  left(reason: string): void {
    this.#effects.push({ kind: 'left', reason })
  }

  /** Sets the address of a server. */
  address(id: NodeId, address: string): void {
    if (id === this.#self || address === UNKNOWN_ADDRESS || this.#addressById.get(id) === address) return
    this.#addressById.set(id, address)
    this.#effects.push({ kind: 'address', id, address })
  }

  /** Sets the address of a server, and connects to it before there is anything to send. */
  dial(id: NodeId, address: string): void {
    if (id === this.#self || this.#addressById.get(id) === address) return
    this.#addressById.set(id, address)
    this.#effects.push({ kind: 'address', id, address, dial: true })
  }

  /**
   * Sets the address only if none is known for the id, so that an unknown server that uses a registered id cannot
   * redirect the registered server's traffic.
   */
  newAddress(id: NodeId, address: string): void {
    if (!this.#addressById.has(id)) this.address(id, address)
  }
}
