// The replies about callers, tokens and certificates.
import * as z from 'zod/mini'
import { configServerSchema, nodeIdSchema } from '../cluster/config-state.ts'
import { figure, label, object, text, texts, type Fitting } from './reply-schema.ts'

const actor = object(() => ({
  /** `server` means a server's certificate, which an operator on that server's host also uses. */
  kind: label<'server' | 'token' | 'user' | 'anonymous'>(),
  /** The calling server's id, the name that a user has given, or the token's name if the recording server knows it. */
  name: z.optional(text),
  /** Identifies the secret of a token: the first 16 hex digits of its SHA-256. Malformed tokens have none. */
  fingerprint: z.optional(text),
  /** The caller's network address. */
  address: text,
}))
/** The identity of a caller, and its address. */
export type Actor = Fitting<typeof actor>

const auditEntry = object(() => ({
  /** ISO 8601, by the clock of `server`. */
  time: text,
  server: text,
  group: text,
  actor,
  /** Such as `token.create`. It is `request` for a refused request that would not have changed any configuration. */
  action: text,
  /** `denied`: the caller was not authorised. `unknown`: the caller disconnected before the result was known. */
  outcome: label<'ok' | 'failed' | 'denied' | 'unknown'>(),
  details: z.optional(z.record(text, z.unknown())),
  /** The number of refusals that the rate limit dropped since the previous entry. */
  suppressed: z.optional(figure),
}))
/** One line of the audit log. */
export type AuditEntry = Fitting<typeof auditEntry>
export const auditEntries = z.array(auditEntry)

const knownClient = object(() => ({
  group: text,
  actor,
  /** The fingerprints of the CAs that the client trusts. Null for HTTP clients, which do not send fingerprints. */
  trusts: z.nullable(texts),
  isConnected: z.boolean(),
  lastSeenMs: figure,
}))
/** A client that is connected, or was served since the process started. */
export type KnownClient = Fitting<typeof knownClient>

export const knownClients = object(() => ({
  clients: z.array(knownClient),
  /** The last use of each token secret in ms since 1970, by "GROUP FINGERPRINT". */
  lastUses: z.record(text, figure),
}))

const tokenUsage = object(() => ({
  /** The writes and reads that have arrived since the replica started, and their size. */
  requests: figure,
  bytes: figure,
  watches: figure,
  /** These two are the same at all members. */
  sessions: figure,
  idempotencyKeys: figure,
}))
/** What one token uses at a replica. */
export type TokenUsage = Fitting<typeof tokenUsage>

const token = object(() => ({ id: text, fingerprints: texts, usage: z.optional(tokenUsage) }))
/** A token, with the fingerprints of its current and former secrets. */
export type TokenFingerprints = Fitting<typeof token>
export const tokens = z.array(token)

/** The reply of `/keys?query=rights`. */
export const rights = object(() => ({ scopes: texts, prefixes: texts }))
/** The rights of a viewer. Without prefixes, they cover all keys. A user may have `view`: `read` without locks. */
export type Rights = Fitting<typeof rights>

/** The reply of the etcd API to a login. */
export const login = object(() => ({ token: text }))

export const securityState = object(() => ({
  id: nodeIdSchema,
  /** The authentication mode: disabled (`open`), permissive (`both`) or strict (`closed`). */
  door: z.enum(['open', 'both', 'closed']),
  /** The fingerprints of the CAs that the server trusts. The list is empty while the server has no certificate. */
  ca: texts,
  /** The additional names in the cluster's certificates, if there are any. */
  names: z.optional(texts),
}))
/** A server's authentication mode and trusted CAs. */
export type SecurityAnswer = Fitting<typeof securityState>

const trustSource = object(() => ({
  /** Null stands for the rule that a password needs a certificate. */
  ca: z.nullable(z.object({ subject: text, fingerprint: text })),
  /** Whether `coppice certs client-ca` has added it. */
  isAdded: z.boolean(),
  /** The replicas, present or former, whose settings name it. */
  replicas: texts,
}))
/** Why a cluster trusts a CA of users. If neither a command nor a replica names it, it is from a backup. */
export type TrustSource = Fitting<typeof trustSource>

export const clientTrust = object(() => ({
  cas: text,
  requiresCertificate: z.boolean(),
  sources: z.optional(z.array(trustSource)),
}))

const pem = z.lazy(() => z.string().check(z.maxLength(20_000)))
/** The items of a replicated setting, each with the number of its changes. The receiver checks what they contain. */
const items = z.lazy(() => z.array(z.tuple([text, z.number()])))

export const signingRequest = object(() => ({ request: pem }))
export const issued = object(() => ({ chain: pem, roots: pem }))
export const renewed = object(() => ({ serial: text }))
export const names = object(() => ({ names: items }))
export const trustItems = object(() => ({ items }))
export const authority = object(() => ({
  authority: z.nullable(z.object({ key: pem, certificates: pem, leftOut: z.array(nodeIdSchema) })),
}))

export const joined = object(() => ({
  cluster: text,
  /** In the same order as in the request. */
  servers: z.array(z.object({ id: nodeIdSchema, chain: pem })),
  roots: pem,
  /** The config server's authentication mode, which the new servers adopt. */
  door: z.enum(['both', 'closed']),
  configServers: z.array(z.object({ id: nodeIdSchema, address: configServerSchema.shape.address })),
  /** The CAs of users, so that the new servers accept those users from their first moment. */
  clientTrust: z.optional(items),
}))

/** `stranger`: something accepted the connection, but did not send the proof. */
const dialOutcome = z.lazy(() => z.enum(['reached', 'unresolved', 'refused', 'silent', 'stranger']))
/** What a config server found at the address of a host that wants to join. */
export type DialOutcome = Fitting<typeof dialOutcome>
/** One outcome for each address. Null if the secret admits no host, for which `/join` gives the reason. */
export const dialedBack = object(() => ({ outcomes: z.nullable(z.array(dialOutcome)) }))
