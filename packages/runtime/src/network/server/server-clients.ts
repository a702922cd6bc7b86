// The client connections of one server: their identities for the core (PROTOCOL 10) and the limits that they share.
import {
  within,
  asKnownBy,
  encodeHead,
  encodeMessage,
  FRAGMENT_BYTES,
  NEWEST_PROTOCOL,
  tailOf,
  type BulkMessage,
  type ConnectionId,
  type Message,
} from '@coppice/protocol'
import { newUploads } from '../link/receive-budget.ts'
import { isAdminRequest, isAuditedOutcome, type ClientObserver } from './client-observer.ts'
import { callerWho, type CallerCredentials } from './caller.ts'
import { CLOSE_POLICY } from '../link/close-codes.ts'
import type { Hello, Refusal } from '../link/hello.ts'
import type { Link } from '../link/link.ts'
import type { Logger } from '../../process/logger.ts'
import { nodeText } from '../../process/node-bytes.ts'
import { clientBudget } from '../link/send-budget.ts'
import type { AuthMode } from '../tls/credentials.ts'
import { tokenHash } from '../tls/token-hash.ts'
import { TokenShares } from './token-shares.ts'
import type { InboundRole, ServerRole, Visit, WireHandlers, WireMessages } from './wire-types.ts'
import { holdingTimers } from '../../process/time/clock.ts'

/** The timeout in ms for a single request that arrives without a client link, such as over HTTP. */
const VISIT_MS = 5_000

/** The messages that a client may get without a valid token. */
const UNAUTHENTICATED: ReadonlySet<Message['kind']> = new Set(['denied', 'refused', 'watchEnd', 'attached', 'moveTo'])

export class ServerClients<R extends ServerRole> {
  readonly #handlers: WireHandlers<R>
  readonly #logger: Logger
  readonly #links = new Map<ConnectionId, Link>()
  readonly #observers = new Map<ConnectionId, ClientObserver>()
  readonly #shares = new TokenShares()
  /**
   * Connections that need a token and have not yet received a successful reply. Their tokens may still turn out to be
   * invalid.
   */
  readonly #unverified = new Set<ConnectionId>()
  /** The connections without a link, such as that of a request over HTTP. */
  readonly #visitors = new Map<
    ConnectionId,
    { readonly who: CallerCredentials; readonly onAnswer: (answer: WireMessages[R]['answer']) => void }
  >()
  #authMode: AuthMode
  #nextConnection = 1

  constructor(handlers: WireHandlers<R>, logger: Logger, authMode: AuthMode) {
    this.#handlers = handlers
    this.#logger = logger
    this.#authMode = authMode
  }

  /** Returns a refusal if the client's token has reached its limit of connections; otherwise undefined. */
  refuse({ token }: Hello): Refusal | undefined {
    const reason = token === '' || this.#authMode === 'open' ? undefined : this.#shares.problem(tokenHash(token))
    return reason === undefined ? undefined : { code: 'OVERLOADED', reason }
  }

  enter(link: Link, address: string): InboundRole {
    const handlers = this.#handlers
    const connection = this.#nextConnection++
    this.#links.set(connection, link)
    const { token, trusts } = link.theirs!
    const share = token === '' || this.#authMode === 'open' ? undefined : tokenHash(token)
    link.shareBudget(share === undefined ? clientBudget : this.#shares.enter(share), newUploads)
    const caller = callerWho(shownOn(link), this.#authMode)
    const observer = handlers.observe?.({ shown: shownOn(link), address, trusts, isFromServer: link.isFromServer })
    if (observer !== undefined) this.#observers.set(connection, observer)
    if (caller.kind === 'token') this.#unverified.add(connection)
    else this.#admit(connection)
    // Without authentication, the core needs no identity.
    if (this.#authMode !== 'open') handlers.onCaller(connection, caller)
    return {
      onMessage: (message: Message) => {
        if (isAdminRequest(message)) observer?.onAdminRequest(message)
        handlers.onClient(connection, message as WireMessages[R]['client'], link.version)
      },
      onClose: (reason) => {
        this.#links.delete(connection)
        this.#unverified.delete(connection)
        this.#observers.delete(connection)
        observer?.onClose()
        if (share !== undefined) this.#shares.leave(share)
        this.#logger.debug('client gone', { connection, reason })
        handlers.onClientGone(connection)
      },
    }
  }

  /** Sends one request to the server with a client's credentials. Rejects on a timeout. */
  async ask(who: CallerCredentials, message: WireMessages[R]['client']): Promise<WireMessages[R]['answer']> {
    let visit: Visit<R> | undefined
    try {
      const answer = new Promise<WireMessages[R]['answer']>((resolve) => {
        visit = this.visit(who, resolve)
        visit.send(message)
      })
      return await within(holdingTimers, VISIT_MS, answer, () => {
        throw new Error('the server does not answer')
      })
    } finally {
      visit?.close()
    }
  }

  visit(who: CallerCredentials, onAnswer: (answer: WireMessages[R]['answer']) => void): Visit<R> {
    const handlers = this.#handlers
    const connection = this.#nextConnection++
    if (this.#authMode !== 'open') handlers.onCaller(connection, callerWho(who, this.#authMode))
    this.#visitors.set(connection, { who, onAnswer })
    return {
      send: (message) => {
        // The core has forgotten the credentials of a closed connection.
        if (this.#visitors.has(connection)) handlers.onClient(connection, message, NEWEST_PROTOCOL)
      },
      close: () => {
        if (this.#visitors.delete(connection)) handlers.onClientGone(connection)
      },
    }
  }

  /** Sends a reply to a client. The reply is dropped if the client has disconnected. */
  reply(connection: ConnectionId, message: WireMessages[R]['answer']): void {
    const link = this.#links.get(connection)
    if (link === undefined) return this.#visitors.get(connection)?.onAnswer(message)
    this.#onAnswer(connection, message)
    if (isAuditedOutcome(message as Message)) this.#observers.get(connection)?.onOutcome(message as Message)
    const known = asKnownBy(message as Message, link.version)
    if (known === undefined) return
    const tail = tailOf(known)
    // A large change may go to many watchers, so the change's bytes are shared instead of being copied into each
    // message.
    if (tail === undefined || tail.length <= FRAGMENT_BYTES) link.sendBytes(encodeMessage(known, nodeText))
    else link.sendBytes(encodeHead(known as BulkMessage, nodeText), tail)
  }

  /** Keeps clients from repeating a large request while its record is still on the way to the backups. */
  relayProgress(): void {
    for (const link of this.#links.values()) if (link.owesAnswer) link.sendProgress()
  }

  /** Admits a client once a reply shows that its token is valid. */
  #onAnswer(connection: ConnectionId, { kind }: WireMessages[R]['answer']): void {
    if (this.#unverified.size === 0 || UNAUTHENTICATED.has(kind) || !this.#unverified.delete(connection)) return
    this.#admit(connection)
  }

  #admit(connection: ConnectionId): void {
    this.#links.get(connection)?.admit()
    this.#observers.get(connection)?.onServed()
  }

  /** Applies a new authentication mode. Connections stay open, except plain ones when TLS becomes mandatory. */
  onAuthMode(authMode: AuthMode, tlsOnly: string): void {
    this.#authMode = authMode
    if (authMode === 'closed')
      for (const link of [...this.#links.values()]) if (!link.secure) link.close(tlsOnly, CLOSE_POLICY)
    for (const [connection, link] of this.#links)
      this.#handlers.onCaller(connection, callerWho(shownOn(link), authMode))
    for (const [connection, { who }] of this.#visitors) this.#handlers.onCaller(connection, callerWho(who, authMode))
  }

  close(reason: string, code: number): void {
    for (const link of this.#links.values()) link.close(reason, code)
  }
}

function shownOn({ peer, secure = false, theirs }: Link): CallerCredentials {
  const { token, group } = theirs!
  return { peer, secure, token, group }
}
