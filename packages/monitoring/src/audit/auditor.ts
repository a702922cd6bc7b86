// Turns the admin requests and refusals of one client connection into audit entries.
import { auditDetailsOf, listedScopesOf, parseUsersRequest, type Message } from '@coppice/protocol'
import type { Actor } from '@coppice/protocol/internal/routes'
import { IN_PROCESS, type ClientObserver, type ObservedClient } from '@coppice/runtime/server'
import { actorOf } from './audit-entry.ts'
import type { NewAuditEntry } from './audit-log.ts'
import type { ClientRegistry } from './client-registry.ts'

/**
 * The maximum number of unanswered admin requests that are tracked for one connection. A real operator never has this
 * many.
 */
const MAX_PENDING = 64

type Action = Pick<NewAuditEntry, 'group' | 'action' | 'details'>

export class Auditor implements ClientObserver {
  readonly #client: ObservedClient
  readonly #actor: Actor
  readonly #record: (entry: NewAuditEntry) => void
  readonly #registry: ClientRegistry
  /** Admin requests that have no result yet, by requestId. */
  readonly #pending = new Map<number, Action>()
  #disconnect: (() => void) | undefined

  constructor(client: ObservedClient, record: (entry: NewAuditEntry) => void, registry: ClientRegistry) {
    this.#client = client
    this.#actor = actorOf(client.shown, client.address)
    this.#record = record
    this.#registry = registry
  }

  onServed(): void {
    const { shown, trusts = null, isFromServer } = this.#client
    // Do not register connections from servers or connections without TLS. The registry tracks the use of tokens and
    // CAs, and these connections depend on neither.
    if (this.#actor.kind === 'server' || !shown.secure) return
    this.#disconnect ??= this.#registry.connect({ group: shown.group, actor: this.#actor, trusts }, isFromServer)
  }

  onAdminRequest(message: Message): void {
    const action = actionOf(message, this.#client.shown.group, this.#actor)
    if (action === undefined || !('requestId' in message)) return
    const earlier = this.#pending.get(message.requestId)
    if (earlier !== undefined) this.#finish(earlier, 'unknown')
    if (earlier === undefined && this.#pending.size >= MAX_PENDING) this.#finish(action, 'unknown')
    else this.#pending.set(message.requestId, action)
  }

  onOutcome(message: Message): void {
    // The etcd gateway records its refusals itself, with the address of its caller.
    if (this.#client.address === IN_PROCESS) return
    const request: Action = { group: this.#client.shown.group, action: 'request' }
    if (message.kind === 'refused') return this.#finish(request, 'denied', { reason: 'not allowed', call: message.of })
    if (message.kind === 'watchEnd') return this.#finish(request, 'denied', { reason: 'not allowed', call: 'watch' })
    if (message.kind !== 'denied' && message.kind !== 'adminAnswer' && message.kind !== 'tokensAnswer') return
    const action = this.#pending.get(message.requestId)
    this.#pending.delete(message.requestId)
    // A server is refused only on behalf of a caller of its gateway.
    if (action === undefined && this.#actor.kind === 'server') return
    // The notice that a token has ended answers no request.
    const hasEnded = message.kind === 'denied' && (message.why === 'revoked' || message.why === 'expired')
    if (hasEnded && action === undefined && message.requestId === 0) return
    if (message.kind === 'denied') return this.#finish(action ?? request, 'denied', { reason: message.why })
    // A null result means that this server is not the leader. The client will repeat the request at the leader, and the
    // leader records the audit entry.
    if (action === undefined || message.result === null) return
    const { ok, message: error } = message.result
    const [token] = message.kind === 'tokensAnswer' ? message.result.tokens : []
    this.#finish(action, ok ? 'ok' : 'failed', ok ? (token === undefined ? {} : { token: token.id }) : { error })
  }

  onClose(): void {
    this.#disconnect?.()
    for (const action of this.#pending.values()) this.#finish(action, 'unknown')
    this.#pending.clear()
  }

  #finish(action: Action, outcome: NewAuditEntry['outcome'], more: Readonly<Record<string, unknown>> = {}): void {
    this.#record({ ...action, actor: this.#actor, outcome, details: { ...action.details, ...more } })
  }
}

/** Returns the audit action for a request, or undefined if the request changes nothing. */
function actionOf(message: Message, ownGroup: string, actor: Actor): Action | undefined {
  if (message.kind === 'changeConfigServers')
    return { group: ownGroup, action: 'config-servers.change', details: message.change }
  if (message.kind === 'admin') {
    const { group, to, affinity, unregister, timeouts, size, leaseReads } = message
    if (message.remove === true) return { group, action: 'group.remove' }
    if (unregister !== undefined) return { group, action: 'replicas.remove', details: { replicas: unregister } }
    if (timeouts !== undefined) return { group, action: 'timeouts.set', details: timeouts }
    if (size !== undefined) return { group, action: 'size.set', details: { size } }
    if (leaseReads !== undefined) return { group, action: 'lease-reads.set', details: { leaseReads } }
    if (affinity !== undefined) return { group, action: 'affinity.set', details: { affinity } }
    return { group, action: message.handover === true ? 'primary.handover' : 'members.change', details: { to } }
  }
  if (message.kind === 'tokens' && message.users !== undefined) {
    const request = parseUsersRequest(message.users)
    if (typeof request === 'string' || request.kind !== 'change') return undefined
    // The etcd gateway records the changes of its callers itself, with their addresses.
    if (actor.kind === 'server' && request.onBehalfOf !== undefined) return undefined
    return { group: ownGroup, action: request.change.kind, details: auditDetailsOf(request.change) }
  }
  if (message.kind !== 'tokens' || message.change === null) return undefined
  const { change } = message
  if (change.kind === 'use') return { group: ownGroup, action: 'host.join' }
  const rights = change.kind === 'create' ? { scopes: listedScopesOf(change).scopes, ttlMs: change.ttlMs } : {}
  return { group: ownGroup, action: `token.${change.kind}`, details: { token: change.id, ...rights } }
}
