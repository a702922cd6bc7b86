// The groups that one server process hosts, with the message handlers and the clients of each.
import type { GroupName, Message, Sender } from '@coppice/protocol'
import type { GroupAddress } from '../link/group-frames.ts'
import type { Hello } from '../link/hello.ts'
import type { Http2Connection, OnRequest, WebSocketOffer } from '../http/request.ts'
import type { IncomingMessage } from '../../process/node-types.ts'
import type { ServerClients } from './server-clients.ts'
import type { ServerRole, WireHandlers, WireMessages } from './wire-types.ts'
import { urlOf } from '../http/url.ts'

/** The handlers and clients of one group. */
export interface GroupBinding<R extends ServerRole> extends GroupAddress {
  readonly handlers: WireHandlers<R>
  readonly clients: ServerClients<R>
  readonly requests?: OnRequest | undefined
}

export class GroupBindings<R extends ServerRole> {
  /** The server's first group, which is the group that the server gives in its handshake. */
  readonly #first: GroupBinding<R>
  readonly #role: R
  readonly #additional = new Map<GroupName, GroupBinding<R>>()

  constructor(role: R, first: GroupBinding<R>) {
    this.#role = role
    this.#first = first
  }

  get all(): readonly GroupBinding<R>[] {
    return [this.#first, ...this.#additional.values()]
  }

  add(binding: GroupBinding<R>): void {
    if (this.of(binding.group) !== undefined) throw new Error(`this server already hosts group ${binding.group}`)
    this.#additional.set(binding.group, binding)
  }

  remove(binding: GroupBinding<R>): void {
    this.#additional.delete(binding.group)
  }

  /** Returns undefined if this server does not host the group. */
  of(group: GroupName): GroupBinding<R> | undefined {
    return group === this.#first.group ? this.#first : this.#additional.get(group)
  }

  /** Delivers a message from another server to its group. A message for a group that is not hosted here is dropped. */
  receive(theirs: Hello, sender: Sender, message: Message, speaker: GroupAddress | undefined): void {
    const from = speaker === undefined ? sender : { ...sender, storeId: speaker.storeId }
    const binding =
      this.#role === 'config' ? this.#first : this.of(groupOf(theirs, message, speaker) ?? this.#first.group)
    binding?.handlers.onMessage(from, message as WireMessages[R]['hears'])
  }

  /** Reports the progress of a slow message to all groups, because the messages of all may be waiting behind it. */
  onProgress({ role, id }: Hello): void {
    if (role !== 'replica') return
    for (const { handlers, clients } of this.all) {
      handlers.onProgress?.(id)
      clients.relayProgress()
    }
  }

  /**
   * Returns the routes of a request's group. A request for an unknown group goes to the first group's handler, which
   * authorizes the caller before reporting that the requested group is unknown.
   */
  #routesOf({ url }: IncomingMessage): OnRequest | undefined {
    return (this.of(urlOf(url)?.searchParams.get('group') ?? this.#first.group) ?? this.#first).requests
  }

  readonly #onRequest: OnRequest = (request, response, asker) =>
    this.#routesOf(request)?.(request, response, asker) ?? false

  /** A gRPC call does not select a group, so the server's first group handles it. */
  readonly onRequest: OnRequest = Object.assign(this.#onRequest, {
    http2: (connection: Http2Connection) => this.#first.requests?.http2?.(connection) ?? false,
    webSocket: (offer: WebSocketOffer) => this.#routesOf(offer.request)?.webSocket?.(offer) ?? false,
  })
}

/**
 * Returns the group that a message is for. A config server serves all groups, so each of its messages has a `group`
 * field.
 */
function groupOf(theirs: Hello, message: Message, speaker: GroupAddress | undefined): GroupName | undefined {
  if (theirs.role !== 'config') return speaker?.group ?? theirs.group
  return 'group' in message ? message.group : undefined
}
