// The connections of an additional group. The group has its own clients, and shares the process's port and links to
// other servers.
import type { ConnectionId, Message, NodeId } from '@coppice/protocol'
import type { CallerCredentials } from './caller.ts'
import type { AuthState } from '../link/channel.ts'
import { CLOSE_GOING_AWAY } from '../link/close-codes.ts'
import type { GroupBinding } from './group-bindings.ts'
import type { PeerLink } from '../link/peer.ts'
import type { AuthMode } from '../tls/credentials.ts'
import { GroupEncoder } from './group-encoder.ts'
import type { HostWire, ServerRole, Visit, WireMessages } from './wire-types.ts'

/** The parts of the process's connections that a group uses. */
export interface SharedWire {
  readonly address: string
  readonly links: readonly PeerLink[]
  readonly authMode: AuthMode
  readonly certificate: AuthState['certificate']
  setAddress(id: NodeId, address: string, dial?: boolean): void
  say(to: NodeId, message: Message, voice: GroupEncoder): void
}

export class GroupWire<R extends ServerRole> implements HostWire<R> {
  readonly #shared: SharedWire
  readonly #binding: GroupBinding<R>
  readonly #encoder: GroupEncoder
  readonly #leave: () => void
  #closed = false

  /** `leave` is called on close, and unregisters the group from the server process. */
  constructor(shared: SharedWire, binding: GroupBinding<R>, leave: () => void) {
    this.#shared = shared
    this.#binding = binding
    this.#encoder = new GroupEncoder(binding)
    this.#leave = leave
  }

  /** Only returns the address, because the process is already listening. */
  async listen(): Promise<string> {
    return this.#shared.address
  }

  get links(): readonly PeerLink[] {
    return this.#shared.links
  }

  get authMode(): AuthMode {
    return this.#shared.authMode
  }

  get certificate(): AuthState['certificate'] {
    return this.#shared.certificate
  }

  setAddress(id: NodeId, address: string, dial = false): void {
    this.#shared.setAddress(id, address, dial)
  }

  send(to: NodeId, message: WireMessages[R]['says']): void {
    if (!this.#closed) this.#shared.say(to, message as Message, this.#encoder)
  }

  reply(connection: ConnectionId, message: WireMessages[R]['answer']): void {
    this.#binding.clients.reply(connection, message)
  }

  ask(who: CallerCredentials, message: WireMessages[R]['client']): Promise<WireMessages[R]['answer']> {
    return this.#binding.clients.ask(who, message)
  }

  visit(who: CallerCredentials, onAnswer: (answer: WireMessages[R]['answer']) => void): Visit<R> {
    return this.#binding.clients.visit(who, onAnswer)
  }

  /** Closes the group's client connections. The links to other servers stay open. */
  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    this.#leave()
    this.#binding.clients.close(`group ${this.#binding.group} has stopped on this server`, CLOSE_GOING_AWAY)
  }
}
