// /audit and /tokens: the audit log, and a group's tokens with their usage.
import { tokenFingerprint } from '@coppice/protocol/internal/helpers'
import { sendText, type ObservedServer, type Handler } from '@coppice/runtime/server'
import type { AuditLog } from '../audit/audit-log.ts'

const DEFAULT_LIMIT = 1_000

/** Takes the query `?since=MS&limit=N`. */
export function auditRoute(log: AuditLog): Handler<'/audit'> {
  return async ({ response, url: { searchParams } }) => {
    const since = Number(searchParams.get('since') ?? 0)
    const limit = Number(searchParams.get('limit') ?? DEFAULT_LIMIT)
    if (!(since >= 0) || !Number.isSafeInteger(limit) || limit < 1)
      return sendText(response, 'since must be a time in milliseconds, and limit a positive integer', 400)
    return await log.read(since, limit)
  }
}

/** Lists the tokens in the same order as the admin client does. */
export function tokensRoute(server: ObservedServer): Handler<'/tokens'> {
  return () =>
    [...server.tokens!.all()].map(({ id, hashes, usage }) => ({
      id,
      fingerprints: hashes.map(tokenFingerprint),
      usage,
    }))
}
