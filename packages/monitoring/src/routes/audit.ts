// /audit, /clients and /tokens: the audit log, the clients of this process, and a group's tokens with their usage.
import type { TokenUsage } from '@coppice/protocol'
import { tokenFingerprint } from '@coppice/protocol/internal/helpers'
import { identityOf, isServer } from '@coppice/runtime/internal/helpers'
import { sendJson, sendText, type Route, type ObservedServer } from '@coppice/runtime/server'
import type { AuditLog } from '../audit/audit-log.js'
import type { ClientRegistry } from '../audit/client-registry.js'
import type { Users } from '../http/users.js'

const DEFAULT_LIMIT = 1_000

/** One element of the response of `/tokens`. */
export interface TokenFingerprints {
  readonly id: string
  /** The fingerprints of the token's current and former secrets. */
  readonly fingerprints: readonly string[]
  /** @internal */
  readonly usage?: TokenUsage | undefined
}

/**
 * Serves the audit log, with the query `?since=MS&limit=N`. In a secured cluster, the route requires a server's
 * certificate and accepts no token.
 */
export function auditRoute(server: ObservedServer, log: AuditLog): Route {
  return {
    for: 'readers',
    answer: async ({ response, who, url: { searchParams } }) => {
      if (server.authMode() === 'closed' && !isServer(who))
        return sendText(response, 'the audit log can be read only on a host of the cluster, with --data', 403)
      const since = Number(searchParams.get('since') ?? 0)
      const limit = Number(searchParams.get('limit') ?? DEFAULT_LIMIT)
      if (!(since >= 0) || !Number.isSafeInteger(limit) || limit < 1)
        return sendText(response, 'since must be a time in milliseconds, and limit a positive integer', 400)
      sendJson(response, await log.read(since, limit))
    },
  }
}

/** The list names users, which only the role root may do. Every token has been allowed to read it since its release. */
export function clientsRoute(server: ObservedServer, registry: ClientRegistry, users: Users): Route {
  return {
    for: 'readers',
    answer: async ({ response, who }) => {
      if (server.authMode() === 'closed' && identityOf(who).kind === 'user') await users.requireRoot(who)
      sendJson(response, registry.known)
    },
  }
}

/**
 * The route /tokens, which lists a group's tokens in the same order as the admin client does. The caller must be
 * authorised to list tokens.
 */
export function tokensRoute(server: ObservedServer): Route {
  return {
    for: 'readers',
    isForClusterAdmin: true,
    answer: async ({ response, who }) => {
      if (server.tokens === undefined) return sendText(response, `${server.id} does not store tokens`, 404)
      const refusal = await server.tokens.refusalOf(who)
      if (refusal !== undefined) return sendText(response, refusal.words, refusal.status)
      const tokens = [...server.tokens.all()].map(({ id, hashes, usage }): TokenFingerprints => ({
        id,
        fingerprints: hashes.map(tokenFingerprint),
        usage,
      }))
      sendJson(response, tokens)
    },
  }
}
