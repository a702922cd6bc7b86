// The tokens of a group, as an operator changes them (PROTOCOL 10). Secrets are made here, and only
// their hashes leave: no server could tell one.
import {
  CoppiceError,
  listedScopesOf,
  MAX_TTL_MS,
  positiveDuration,
  SCOPES,
  storedScopesOf,
  tokenChangeSchema,
} from '@coppice/protocol'
import type { Duration, Random, ReplicaToClient, Scope, TokenChange, TokenInfo } from '@coppice/protocol'
import { refusedCall } from '../calls/failures.js'
import type { AdminCallOptions } from './admin-call.js'

/** What a token is to allow. */
export interface NewToken {
  /** Its public name. Default: a random one. */
  readonly id?: string | undefined
  /** `read`, `write`, `lock`, `admin`; `metrics` for monitoring without access to data; or `join` alone, for a secret with which machines join. */
  readonly scopes: readonly Scope[]
  /** What its keys, locks and elections begin with. Default: all are allowed. */
  readonly prefixes?: readonly string[] | undefined
  /** Default: never. */
  readonly expiresIn?: Duration | undefined
  /** How often a secret for joining may be used. Default: always. */
  readonly uses?: number | undefined
  /** A secret that `create` returned for another group, so that one secret covers several groups. Default: a new one. */
  readonly secret?: string | undefined
}

/** A token's new secret, which is told this once. */
export interface TokenSecret {
  /** `cop_…`, or `join-…` for joining. */
  readonly secret: string
  readonly token: TokenInfo
}

/** What a use of a secret for joining came to. */
export interface TokenUse {
  readonly ok: boolean
  /** Why not. */
  readonly message: string
  /** Which one it was of all uses in this group, from 1 on. */
  readonly ordinal: number
}

/** Makes secrets, and what servers may know of them. */
export interface SecretPort {
  /** 256 random bits as text. */
  create(): string
  /** SHA-256 of a text, as hex. */
  hash(text: string): string
}

/** What a primary answers. */
export type TokensResult = NonNullable<Extract<ReplicaToClient, { kind: 'tokensAnswer' }>['result']>

/** What the tokens need of their client. */
export interface TokensPorts {
  readonly random: Random
  readonly secrets: SecretPort | undefined
  /** Asks the group's primary; `change` undefined: for the list. */
  readonly ask: (change: TokenChange | null, options: AdminCallOptions | undefined) => Promise<TokensResult>
}

const ID_CHARS = 'abcdefghijkmnpqrstuvwxyz23456789'
const ID_LENGTH = 8

/**
 * The tokens with which programs reach a closed cluster. What the cluster refuses is a CoppiceError
 * with its words: CONFLICT, or UNAUTHORIZED without the scope `admin`. A change whose outcome is
 * unknown can be looked up in the list.
 */
export class Tokens {
  readonly #ports: TokensPorts

  /** @internal */
  constructor(ports: TokensPorts) {
    this.#ports = ports
  }

  /** All that the group remembers, also those that are over. */
  async list(options?: AdminCallOptions): Promise<readonly TokenInfo[]> {
    return (await this.#ports.ask(null, options)).tokens.map(listed)
  }

  /** Makes a token and its first secret. */
  async create(wanted: NewToken, options?: AdminCallOptions): Promise<TokenSecret> {
    const { id = this.#newId(), scopes, prefixes = [], expiresIn, uses = null } = wanted
    const ttlMs = expiresIn === undefined ? null : ttlOf(expiresIn)
    const secret = reusable(wanted.secret) ?? this.#newSecret(scopes.includes('join') ? 'join-' : 'cop_')
    const hash = this.#secrets.hash(secret)
    const rest = { ...storedScopesOf({ scopes, prefixes }), ttlMs, uses }
    return { secret, token: await this.#change({ kind: 'create', id, hash, ...rest }, options) }
  }

  /**
   * Gives a token one more secret. The one before goes on until the next rotation, so that programs
   * can change over one by one. `options.secret` reuses the secret that `rotate` returned for another group.
   */
  async rotate(id: string, options?: AdminCallOptions & Pick<NewToken, 'secret'>): Promise<TokenSecret> {
    const { secret: given, ...call } = options ?? {}
    const known = (await this.list(call)).find((token) => token.id === id)
    if (known?.scopes.includes('join') === true)
      throw refusedCall('CONFLICT', `${id} is a join token and cannot be rotated; create a new one instead`)
    const secret = reusable(given) ?? this.#newSecret('cop_')
    return { secret, token: await this.#change({ kind: 'rotate', id, hash: this.#secrets.hash(secret) }, call) }
  }

  /** Ends a token. Once this has resolved, no server accepts anything of it. */
  async revoke(id: string, options?: AdminCallOptions): Promise<TokenInfo> {
    return this.#change({ kind: 'revoke', id }, options)
  }

  /**
   * For servers: takes one use of the secret for joining that has this hash. `use` names it, so that
   * it counts once however often it is said.
   */
  async use(hash: string, use: string, options?: AdminCallOptions): Promise<TokenUse> {
    const { ok, message, ordinal } = await this.#ports.ask({ kind: 'use', hash, use }, options)
    return { ok, message, ordinal }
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
    if (secrets === undefined) throw refusedCall('INVALID_ARGUMENT', 'this client was created without a source of secrets')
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

/** Servers store an unsalted hash, which is safe only for secrets as random as those made here. */
// The second form is the token that a client certificate stands for.
function reusable(secret: string | undefined): string | undefined {
  if (secret === undefined || /^(cop_[\w-]{43,}|certificate:[0-9a-f]{64})$/.test(secret)) return secret
  throw refusedCall('INVALID_ARGUMENT', 'secret: must be a secret that create or rotate has returned')
}

const WANTED: Readonly<Record<string, string>> = {
  id: 'must be a name of 1–64 characters from a–z 0–9 . _ -',
  scopes: `must be one or more of ${SCOPES.join(', ')}`,
}

/** A server would not say which part is wrong. */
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
    `expiresIn: ${JSON.stringify(expiresIn)} is not a valid duration of at most ten years (for example '90d')`,
  )
}
