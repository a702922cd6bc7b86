// Manages the access tokens of a group (PROTOCOL 10). The client generates the secrets and sends only their hashes, so
// no server can reveal a secret.
import {
  checkOptions,
  CoppiceError,
  listedScopesOf,
  MAX_TTL_MS,
  positiveDuration,
  SCOPES,
  shownDuration,
  storedScopesOf,
  tokenChangeSchema,
} from '@coppice/protocol'
import type { Duration, Random, ReplicaToClient, Scope, TokenChange, TokenInfo } from '@coppice/protocol'
import { refusedCall } from '../calls/failures.ts'
import type { AdminCallOptions } from './admin-call.ts'

/** The name, permissions and lifetime of a new access token. */
export interface NewToken {
  /** The token's public name. Default: a random name. */
  readonly id?: string | undefined
  /**
   * The token's scopes: `read`, `write`, `lock` and `admin`, or `metrics` for monitoring without access to data. The
   * scope `join` creates a secret with which hosts join the cluster, and cannot be combined with other scopes. In
   * the group `main`, only the token named `admin` may create a token with just `metrics` or `join`.
   */
  readonly scopes: readonly Scope[]
  /** The allowed prefixes of keys, locks and elections. Default: no restriction. */
  readonly prefixes?: readonly string[]
  /** The token's lifetime. Default: it never expires. */
  readonly expiresIn?: Duration | undefined
  /** The number of times that a join secret may be used. Default: unlimited. */
  readonly uses?: number | undefined
  /**
   * An existing secret that `create` returned for another group. Pass it to use one secret for several groups. Default:
   * a new secret is generated.
   */
  readonly secret?: string | undefined
}

/** A token's new secret, which cannot be retrieved again. */
export interface TokenSecret {
  /** The secret. It starts with `cop_`, or with `join-` if hosts use it to join the cluster. */
  readonly secret: string
  readonly token: TokenInfo
}

/** The result of using a join secret. */
export interface TokenUse {
  readonly ok: boolean
  /** The reason for a rejection. */
  readonly message: string
  /** The number of this use among all uses in the group, starting at 1. */
  readonly ordinal: number
}

/** Generates secrets and the hashes that servers store. */
export interface SecretPort {
  /** Returns 256 random bits as a string. */
  create(): string
  /** Returns the SHA-256 of a string, in hex. */
  hash(text: string): string
}

/** The primary's answer to a token request. */
export type TokensResult = NonNullable<Extract<ReplicaToClient, { kind: 'tokensAnswer' }>['result']>

/** The parts of the admin client that `Tokens` uses. */
export interface TokensPorts {
  readonly random: Random
  readonly secrets: SecretPort | undefined
  /** Sends a change to the group's primary. If `change` is null, sends `users` or lists the tokens. */
  readonly ask: (
    change: TokenChange | null,
    options: AdminCallOptions | undefined,
    users?: string,
  ) => Promise<TokensResult>
}

const ID_CHARS = 'abcdefghijkmnpqrstuvwxyz23456789'
const ID_LENGTH = 8
const NEW_TOKEN = new Set(['id', 'scopes', 'prefixes', 'expiresIn', 'uses', 'secret'])
const NARROWING = new Map([['prefixes', 'a list of prefixes']])

/**
 * Manages the access tokens of a secured cluster. A rejected request fails with a CoppiceError that carries the
 * server's message. The code is CONFLICT, or UNAUTHORIZED if the caller's token lacks the scope `admin`. If the outcome
 * of a change is unknown, call `list` to see whether the change was applied.
 */
export class Tokens {
  readonly #ports: TokensPorts

  /** @internal */
  constructor(ports: TokensPorts) {
    this.#ports = ports
  }

  /** Lists all tokens that the group remembers, including expired and revoked ones. */
  async list(options?: AdminCallOptions): Promise<readonly TokenInfo[]> {
    return (await this.#ports.ask(null, options)).tokens.map(listed)
  }

  /** Creates a token and its first secret. */
  async create(wanted: NewToken, options?: AdminCallOptions): Promise<TokenSecret> {
    checkOptions(wanted, NEW_TOKEN, 'create', NARROWING)
    const { id = this.#newId(), scopes, prefixes = [], expiresIn, uses = null } = wanted
    if (prefixes.length > 0 && scopes.length > 0 && scopes.every((scope) => scope === 'metrics'))
      throw refusedCall('INVALID_ARGUMENT', 'prefixes: the scope metrics cannot be restricted to prefixes')
    const ttlMs = expiresIn === undefined ? null : ttlOf(expiresIn)
    const secret = reusable(wanted.secret) ?? this.#newSecret(scopes.includes('join') ? 'join-' : 'cop_')
    const hash = this.#secrets.hash(secret)
    const rest = { ...storedScopesOf({ scopes, prefixes }), ttlMs, uses }
    return { secret, token: await this.#change({ kind: 'create', id, hash, ...rest }, options) }
  }

  /**
   * Adds a new secret to a token. The previous secret stays valid until the next rotation, so that programs can switch
   * one by one. `options.secret` reuses the secret that `rotate` returned for another group. `options.expiresIn` gives
   * the token a new lifetime, counted from now.
   */
  async rotate(id: string, options?: AdminCallOptions & Pick<NewToken, 'secret' | 'expiresIn'>): Promise<TokenSecret> {
    const { secret: given, expiresIn, ...call } = options ?? {}
    const known = (await this.list(call)).find((token) => token.id === id)
    if (known?.scopes.includes('join') === true)
      throw refusedCall('CONFLICT', `${id} is a join token and cannot be rotated; create a new one instead`)
    const secret = reusable(given) ?? this.#newSecret('cop_')
    const lifetime = expiresIn === undefined ? {} : { ttlMs: ttlOf(expiresIn) }
    const hash = this.#secrets.hash(secret)
    return { secret, token: await this.#change({ kind: 'rotate', id, hash, ...lifetime }, call) }
  }

  /** Revokes a token. Once this has resolved, no server accepts a request with that token. */
  async revoke(id: string, options?: AdminCallOptions): Promise<TokenInfo> {
    return this.#change({ kind: 'revoke', id }, options)
  }

  /**
   * For servers: consumes one use of the join secret with this hash. `use` identifies the request, so that a retry is
   * counted only once.
   */
  async use(hash: string, use: string, options?: AdminCallOptions): Promise<TokenUse> {
    const { ok, message, ordinal } = await this.#ports.ask({ kind: 'use', hash, use }, options)
    return { ok, message, ordinal }
  }

  /** @internal Sends a `UsersRequest`, as JSON text, to the primary. */
  askUsers(request: string): Promise<TokensResult> {
    return this.#ports.ask(null, undefined, request)
  }

  async #change(change: TokenChange, options: AdminCallOptions | undefined): Promise<TokenInfo> {
    checkChange(change)
    const { ok, message, tokens } = await this.#ports.ask(change, options)
    const [token] = tokens
    if (ok && token !== undefined) return listed(token)
    throw new CoppiceError(message, { code: 'CONFLICT', outcome: 'not-applied' })
  }

  get #secrets(): SecretPort {
    const { secrets } = this.#ports
    if (secrets === undefined)
      throw refusedCall(
        'INVALID_ARGUMENT',
        'this client cannot generate token secrets, because it was created without a random source',
      )
    return secrets
  }

  #newSecret(kind: 'cop_' | 'join-'): string {
    return kind + this.#secrets.create()
  }

  #newId(): string {
    const { random } = this.#ports
    let id = ''
    while (id.length < ID_LENGTH) id += ID_CHARS[Math.floor(random() * ID_CHARS.length)]!
    return id
  }
}

function listed(token: TokenInfo): TokenInfo {
  return { ...token, ...listedScopesOf(token) }
}

/**
 * Validates a secret that the caller wants to reuse. Servers store an unsalted hash, which is safe only for secrets
 * that are as random as the generated ones.
 */
// A secret of the form `certificate:…` stands for a client certificate.
function reusable(secret: string | undefined): string | undefined {
  if (secret === undefined || /^(cop_[\w-]{43,}|certificate:[0-9a-f]{64})$/.test(secret)) return secret
  throw refusedCall('INVALID_ARGUMENT', 'secret: must be a secret that was returned by create() or rotate()')
}

const WANTED: Readonly<Record<string, string>> = {
  id: 'must be a name of 1–64 characters from a–z 0–9 . _ -',
  scopes: `must be one or more of ${SCOPES.join(', ')}`,
}

/** Validates locally, because a server would not report which field is invalid. */
function checkChange(change: TokenChange): void {
  const { success, error } = tokenChangeSchema.safeParse(change)
  if (success) return
  const [issue] = error.issues
  const field = String(issue!.path[0] ?? '')
  throw refusedCall('INVALID_ARGUMENT', `${field}: ${WANTED[field] ?? issue!.message}`)
}

function ttlOf(expiresIn: Duration): number {
  const ms = positiveDuration(expiresIn)
  if (ms !== undefined && ms <= MAX_TTL_MS) return Math.ceil(ms)
  throw refusedCall(
    'INVALID_ARGUMENT',
    `expiresIn: ${shownDuration(expiresIn)} is not a valid duration of at most ten years (for example '90d')`,
  )
}
