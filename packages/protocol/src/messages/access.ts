// Authorization in a secured cluster (PROTOCOL 10). This file defines the access tokens in a group's state and the
// changes to them. It also defines the messages by which config servers, which store no tokens, ask the members to
// check a token.
import * as z from 'zod/mini'
import type { GroupName } from '../cluster/ids.ts'
import { MAX_KEY_BYTES, MAX_TOKEN_PREFIXES } from '../cluster/limits.ts'
import { group, index, text } from './fields.ts'

/** The public name of a token. Only the token's owner ever sees its secret. */
const tokenId = z.string().check(z.regex(/^[a-z0-9][a-z0-9._-]{0,63}$/))
/** SHA-256 of a secret, as hex. */
const hash = z.string().check(z.regex(/^[0-9a-f]{64}$/))

/**
 * The scopes of a token. `lock`: locks, elections and sessions. `admin`: members, epochs and tokens. `join`: adding
 * a host to the cluster, and nothing else. `metrics`: the metrics and status of servers, and no data.
 */
export const SCOPES = ['read', 'write', 'lock', 'admin', 'join', 'metrics'] as const
const scope = z.enum(SCOPES)
const scopes = z.array(scope).check(z.minLength(1), z.maxLength(SCOPES.length))
/** A permission that a token can grant. */
export type Scope = (typeof SCOPES)[number]
const prefixes = z
  .array(z.string().check(z.minLength(1), z.maxLength(MAX_KEY_BYTES)))
  .check(z.maxLength(MAX_TOKEN_PREFIXES))

const tokenSchema = z.strictObject({
  id: tokenId,
  scopes,
  /** The allowed prefixes of keys and names; empty for no restriction. */
  prefixes,
  /**
   * The token's remaining lifetime in ms, measured by the time recorded in the log; null if the token never expires.
   */
  expiresInMs: z.nullable(index),
  /** The number of remaining uses; null for unlimited. */
  usesLeft: z.nullable(index),
  /** The number of valid secrets: one, or two after a rotation. */
  secrets: index,
  revoked: z.boolean(),
})
/** A token as it is listed. */
export type TokenInfo = z.infer<typeof tokenSchema>

/** The zod schema of a `TokenChange`. */
export const tokenChangeSchema = z.discriminatedUnion('kind', [
  /** Idempotent: a retry with the same fields yields the same token. */
  z.strictObject({
    kind: z.literal('create'),
    id: tokenId,
    hash,
    // The scope `metrics` is excluded here, because it is sent and stored as `read` on a reserved prefix (see
    // metrics-scope.ts).
    scopes: z
      .array(z.enum(SCOPES.filter((each) => each !== 'metrics')))
      .check(z.minLength(1), z.maxLength(SCOPES.length)),
    prefixes,
    ttlMs: z.nullable(index.check(z.gte(1))),
    uses: z.nullable(index.check(z.gte(1))),
  }),
  /**
   * Adds a new secret to the token. The previous secret stays valid, and any older secret becomes invalid. `ttlMs`
   * gives the token a new lifetime.
   */
  z.strictObject({ kind: z.literal('rotate'), id: tokenId, hash, ttlMs: z.optional(index.check(z.gte(1))) }),
  /** Revokes the token. Once this request has been answered, no server accepts the token. */
  z.strictObject({ kind: z.literal('revoke'), id: tokenId }),
  /**
   * Consumes one of the remaining uses of the token whose secret has this hash. Only servers send this change. The
   * field `use` identifies the request, so that a retry is not counted again.
   */
  z.strictObject({ kind: z.literal('use'), hash, use: z.string().check(z.minLength(1), z.maxLength(64)) }),
])
/** A change of the tokens of a group. */
export type TokenChange = z.infer<typeof tokenChangeSchema>

// ---- client -> primary
/**
 * Applies a change to the tokens, or only lists them if `change` is null. The caller needs the scope `admin` or a
 * server's certificate; a change of kind `use` always needs the certificate. A retry after a lost answer changes
 * nothing.
 */
export const tokensRequest = z.strictObject({
  kind: z.literal('tokens'),
  requestId: index,
  change: z.nullable(tokenChangeSchema),
  /** A request about users and roles (users.ts), in place of the list. Any member answers a query. */
  users: z.optional(z.string().check(z.maxLength(16_384))),
})
export const tokensAnswer = z.strictObject({
  kind: z.literal('tokensAnswer'),
  requestId: index,
  /** null if this server is not the primary, or cannot prove that it still is. */
  result: z.nullable(
    z.strictObject({
      ok: z.boolean(),
      /** The reason for a failure. A retry is pointless unless this text says that one can succeed. */
      message: text,
      /** All tokens, or for a change only the affected one. */
      tokens: z.array(tokenSchema),
      /**
       * For a change of kind `use`, a counter of all token uses in the group: 1 for the first use, 2 for the second,
       * and so on. For other changes, 0.
       */
      ordinal: index,
      /** The answer to `users`. It is missing if the group cannot store users. */
      users: z.optional(z.string()),
    }),
  ),
})

/** The reasons for which access can be denied. */
export const DENIALS = ['missing', 'unknown', 'expired', 'revoked', 'scope', 'prefix'] as const
/** The reason for which access was denied. */
export type Denial = (typeof DENIALS)[number]
/** The message for a client that presented no token. */
export const NO_TOKEN =
  'this cluster is secured and requires a token: create one with "coppice token create", then set COPPICE_TOKEN or pass --token-file'
/**
 * Any server -> client: rejects a control request because the client's token does not allow the request. Operations,
 * reads and watches are rejected with other message kinds.
 */
export const denied = z.strictObject({
  kind: z.literal('denied'),
  requestId: index,
  why: z.enum(DENIALS),
  /** A message that names the required scope. */
  message: text,
})

// ---- config server or spare -> member, and back.
/**
 * Asks a member whether the token secret with this hash currently grants this scope. The member answers only when it
 * could also serve a read. It must hold a lease that is valid after the request arrived, or must have confirmed its
 * epoch by pinging the other members.
 */
export const askAccess = z.strictObject({
  kind: z.literal('askAccess'),
  group,
  question: index,
  hash: z.union([hash, z.literal('')]),
  /** The required scope, or null if any scope is sufficient. */
  scope: z.nullable(z.enum(SCOPES)),
})
export const access = z.strictObject({
  kind: z.literal('access'),
  group,
  question: index,
  /** `undecided`: this replica cannot decide now, but another one may. */
  verdict: z.enum(['allowed', 'denied', 'undecided']),
  why: z.nullable(z.enum(DENIALS)),
  message: text,
})

/**
 * The authenticated caller on a client connection.
 * - `anybody`: no authentication is required. `lacks` is the reason why a secured cluster would reject this client.
 * - `server`: the caller presented the certificate of a server of this cluster. An operator on that server's host also
 * uses this certificate.
 * - `token`: `hash` is the SHA-256 of the secret in the handshake, or '' if there was no secret. `group` is the group
 * whose tokens apply, by default `main`.
 */
export type Caller =
  | { readonly kind: 'anybody'; readonly lacks?: 'tls' | 'token' }
  | { readonly kind: 'server' }
  | { readonly kind: 'token'; readonly hash: string; readonly group?: GroupName }

/** The number of these callers that a secured cluster would reject, or undefined if none is identified. */
export function countLacking(callers: ReadonlyMap<unknown, Caller>): number | undefined {
  if (callers.size === 0) return undefined
  return [...callers.values()].filter((caller) => caller.kind === 'anybody' && caller.lacks !== undefined).length
}
