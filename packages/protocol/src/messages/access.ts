// Who may do what in a closed cluster (PROTOCOL 10): tokens as the group's state has them, how they
// are changed, and how config servers, which keep none, ask for them.
import { z } from 'zod'
import type { GroupName } from '../ids.js'
import { MAX_KEY_BYTES, MAX_TOKEN_PREFIXES } from '../limits.js'
import { group, index, text } from './fields.js'

/** Public name of a token: its secret is never said to anybody but its owner. */
const tokenId = z.string().regex(/^[a-z0-9][a-z0-9._-]{0,63}$/)
/** SHA-256 of a secret, as hex. */
const hash = z.string().regex(/^[0-9a-f]{64}$/)

/**
 * The scopes of a token. `lock`: locks, elections and sessions. `admin`: members, epochs and tokens. `join`: adding
 * a host to the cluster, and nothing else. `metrics`: the metrics and status of servers, and no data.
 */
export const SCOPES = ['read', 'write', 'lock', 'admin', 'join', 'metrics'] as const
const scope = z.enum(SCOPES)
const scopes = z.array(scope).min(1).max(SCOPES.length)
/** What a token may be for. */
export type Scope = (typeof SCOPES)[number]
const prefixes = z.array(z.string().min(1).max(MAX_KEY_BYTES)).max(MAX_TOKEN_PREFIXES)

const tokenSchema = z.strictObject({
  id: tokenId,
  scopes,
  /** What its keys and names begin with; none: all. */
  prefixes,
  /** By the log's time; null: never. */
  expiresInMs: index.nullable(),
  /** How often it may be used yet; null: always. */
  usesLeft: index.nullable(),
  /** One, or two between a rotation and the next. */
  secrets: index,
  revoked: z.boolean(),
})
/** A token as it is listed. */
export type TokenInfo = z.infer<typeof tokenSchema>

/** What a change of the tokens must look like. */
export const tokenChangeSchema = z.discriminatedUnion('kind', [
  /** Said again with the same words it is the same token. */
  z.strictObject({
    kind: z.literal('create'),
    id: tokenId,
    hash,
    // `metrics` is sent and stored in the form that metrics-scope.ts describes.
    scopes: z
      .array(scope.exclude(['metrics']))
      .min(1)
      .max(SCOPES.length),
    prefixes,
    ttlMs: index.min(1).nullable(),
    uses: index.min(1).nullable(),
  }),
  /** One more secret; of those before only the newest goes on. */
  z.strictObject({ kind: z.literal('rotate'), id: tokenId, hash }),
  /** Once it is answered, nobody serves the token any more. */
  z.strictObject({ kind: z.literal('revoke'), id: tokenId }),
  /** By servers: takes one use of the token with this secret. `use`: its own name, so that it counts once. */
  z.strictObject({ kind: z.literal('use'), hash, use: z.string().min(1).max(64) }),
])
/** A change of the tokens of a group. */
export type TokenChange = z.infer<typeof tokenChangeSchema>

// ---- client -> primary
/**
 * `change` null: only the list is wanted. Needs the scope `admin`, or a server's certificate; a
 * `use` needs the latter. Said again after a lost answer it changes nothing more. Since protocol 5.
 */
export const tokensRequest = z.strictObject({
  kind: z.literal('tokens'),
  requestId: index,
  change: tokenChangeSchema.nullable(),
})
export const tokensAnswer = z.strictObject({
  kind: z.literal('tokensAnswer'),
  requestId: index,
  /** null: this server does not lead, or cannot show that it still does. */
  result: z
    .strictObject({
      ok: z.boolean(),
      /** When not ok: why, in plain words. Another try helps only where they say so. */
      message: text,
      /** Of a change only the token that it is about. */
      tokens: z.array(tokenSchema),
      /** Of a `use`: which one it was of all uses in this group, from 1 on; otherwise 0. */
      ordinal: index,
    })
    .nullable(),
})

/** Why somebody is refused. */
export const DENIALS = ['missing', 'unknown', 'expired', 'revoked', 'scope', 'prefix'] as const
/** Why somebody is refused. */
export type Denial = (typeof DENIALS)[number]
/** What is said to a client that brought no token. */
export const NO_TOKEN =
  'this cluster is secured and requires a token: create one with "coppice token create", then set COPPICE_TOKEN or pass --token-file'
/**
 * Any server -> client: the answer to a control request that its token does not allow; operations,
 * reads and watches have refusals of their own. Since protocol 5.
 */
export const denied = z.strictObject({
  kind: z.literal('denied'),
  requestId: index,
  why: z.enum(DENIALS),
  /** In plain words, with the scope it needs. */
  message: text,
})

// ---- config server or spare -> member, and back. Since protocol 5.
/**
 * A client showed this secret: may it do what needs this scope, now? A member answers as it answers
 * a read: by a lease that is valid after the question came, or a round of pings.
 */
export const askAccess = z.strictObject({
  kind: z.literal('askAccess'),
  group,
  question: index,
  hash: z.union([hash, z.literal('')]),
  /** null: any. */
  scope: z.enum(SCOPES).nullable(),
})
export const access = z.strictObject({
  kind: z.literal('access'),
  group,
  question: index,
  /** undecided: this replica cannot tell now; another one may. */
  verdict: z.enum(['allowed', 'denied', 'undecided']),
  why: z.enum(DENIALS).nullable(),
  message: text,
})

/**
 * Who is at the other end of a client's connection, as its host made sure. `anybody`: nobody is
 * asked; `lacks`: why a closed cluster would refuse. `server`: a certificate of a server of this
 * cluster, which an operator on its machine shows too. `token`: SHA-256 of the secret that came with
 * the hello; '': none came. `group`: the one it said it belongs to, whose tokens count; absent: the
 * default one.
 */
export type Caller =
  | { readonly kind: 'anybody'; readonly lacks?: 'tls' | 'token' }
  | { readonly kind: 'server' }
  | { readonly kind: 'token'; readonly hash: string; readonly group?: GroupName }
