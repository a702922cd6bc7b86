// A group's access tokens (PROTOCOL 10). Like the clerk table, they are part of the replicated state: only applied
// entries change them, and every snapshot contains them.
import { MAX_TOKEN_PREFIX_CHARS, MAX_TOKENS, type LargestHolder, type LimitUse } from '@coppice/protocol'
import type { Index, Millis, TokenChange, UserChange, UsersAnswer } from '@coppice/protocol'
import { tokenFingerprint } from '@coppice/protocol/internal/helpers'
import type { Asker } from '../machine-types.ts'
import { isOver, isReplaced } from './token.ts'
import type { Token } from './token.ts'
import { UserTable } from './user-table.ts'

/** The content of a log entry that changes who may do what. */
export type AccessChange = TokenChange | { readonly kind: 'users'; readonly id: string; readonly change: UserChange }

type Create = Extract<TokenChange, { kind: 'create' }>
type Rotate = Extract<TokenChange, { kind: 'rotate' }>
type Use = Extract<TokenChange, { kind: 'use' }>

/**
 * The number of secrets that are remembered per token, so that a late retry of a rotation cannot restore an old secret.
 */
const REMEMBERED_SECRETS = 10
/** The number of recent uses of join tokens that are remembered, so that a retried use is counted only once. */
const REMEMBERED_USES = 256

/**
 * One use of a join token's secret. `name` is chosen by the server that requested the use, and identifies retries of
 * the same use.
 */
export interface TokenUse {
  readonly name: string
  readonly serial: Index
  readonly ordinal: number
}

/** The outcome of a token change. */
export interface TokenResult {
  /** The reason why nothing was changed, or '' if the change was applied now or earlier. */
  readonly problem: string
  readonly token?: Token | undefined
  /** For the use of a join token, the sequence number of that use in this group, starting at 1. */
  readonly ordinal?: number
  readonly users?: UsersAnswer
}

export class TokenTable {
  readonly users = new UserTable()
  /** Increases whenever the set of valid secrets or their permissions change. */
  changes = 0
  /** The total number of uses of all tokens. */
  used = 0
  uses: readonly TokenUse[] = []
  /** The tokens in order of creation. */
  readonly #bySerial = new Map<Index, Token>()
  readonly #serialByHash = new Map<string, Index>()
  readonly #serialByFingerprint = new Map<string, Index>()
  /** The total length of the prefixes of all tokens. */
  #prefixChars = 0
  /** The serial number of the newest token with each name. A name can be reused once its token is no longer valid. */
  readonly #newestById = new Map<string, Index>()

  get size(): number {
    return this.#bySerial.size
  }

  all(): Iterable<Token> {
    return this.#bySerial.values()
  }

  /** Returns the token that has, or had, the secret with this hash. */
  withHash(hash: string): Token | undefined {
    return this.#bySerial.get(this.#serialByHash.get(hash) ?? 0)
  }

  /** Returns the newest token with this name. */
  withId(id: string): Token | undefined {
    return this.#bySerial.get(this.#newestById.get(id) ?? 0)
  }

  /** Like `withHash`, for a caller that only names the token and authorizes nothing. */
  withFingerprint(fingerprint: string): Token | undefined {
    return this.#bySerial.get(this.#serialByFingerprint.get(fingerprint) ?? 0)
  }

  /** Returns the token that was created by the log entry at index `serial`, if that token is still valid. */
  live(serial: Index, elapsedMs: Millis): Token | undefined {
    const token = this.#bySerial.get(serial)
    return token !== undefined && !isOver(token, elapsedMs) ? token : undefined
  }

  /** Returns a valid token as the state machine sees it in an entry with the log time `elapsedMs`. */
  askerOf(token: Token, elapsedMs: Millis): Asker {
    const { prefixes } = token
    if (prefixes.length === 0) return token
    const isSeparateFrom = (serial: Index, countsEnded: boolean): boolean => {
      // Nothing is known about a token that the table has forgotten, so it is separate from none.
      const others = (countsEnded ? this.#bySerial.get(serial) : this.live(serial, elapsedMs))?.prefixes ?? []
      return others.length > 0 && !others.some((a) => prefixes.some((b) => a.startsWith(b) || b.startsWith(a)))
    }
    return { ...token, isSeparateFrom }
  }

  /** Adds the name of the token or user. */
  named(holder: LargestHolder | undefined): LargestHolder | undefined {
    if (holder === undefined) return undefined
    const token = this.#bySerial.get(holder.token)?.id
    const user = this.users.nameOf(holder.token)
    return { ...holder, name: token === undefined ? user && `user ${user}` : `token ${token}` }
  }

  /** Adds a token, or replaces an earlier version of it. */
  set(token: Token): void {
    const { serial, id, hashes } = token
    const before = this.#bySerial.get(serial)
    if (before !== undefined) this.#unindex(before)
    for (const hash of hashes) {
      this.#serialByHash.set(hash, serial)
      this.#serialByFingerprint.set(tokenFingerprint(hash), serial)
    }
    this.#prefixChars += charsOf(token.prefixes)
    this.#bySerial.set(serial, token)
    this.#newestById.set(id, Math.max(serial, this.#newestById.get(id) ?? 0))
  }

  /** Applies the token change in the log entry at `index`. Applying the same change again has no further effect. */
  apply(change: AccessChange, index: Index, elapsedMs: Millis): TokenResult {
    if (change.kind === 'users') {
      const failure = this.users.apply(change.id, change.change, index)
      if (failure !== undefined) return { problem: failure, users: { failure } }
      this.changes++
      return { problem: '', users: {} }
    }
    if (change.kind === 'create') return this.#create(change, index, elapsedMs)
    if (change.kind === 'use') return this.#use(change, index, elapsedMs)
    const token = this.withId(change.id)
    if (token === undefined) return { problem: `there is no token ${change.id}` }
    if (change.kind === 'rotate') return this.#rotate(token, change, index, elapsedMs)
    if (token.revoked) return { problem: '', token }
    this.changes++
    return this.#put({ ...token, revoked: true, version: index })
  }

  #create(change: Create, index: Index, elapsedMs: Millis): TokenResult {
    const { id, hash, scopes, prefixes, ttlMs, uses } = change
    const known = this.withHash(hash)
    if (known !== undefined) {
      // The secret is known already, possibly from a much earlier request.
      if (known.id !== id) return { problem: TAKEN_SECRET }
      if (isOver(known, elapsedMs)) return { problem: `token ${id} ${whyOver(known)}` }
      const isSame = alike(known.scopes, scopes) && alike(known.prefixes, prefixes)
      return isSame ? { problem: '', token: known } : { problem: `token ${id} has other scopes or prefixes` }
    }
    const named = this.withId(id)
    if (named !== undefined && !isOver(named, elapsedMs)) return { problem: `there is a token ${id} already` }
    const problem = problemOf(change) ?? this.#capacityProblem(change, elapsedMs)
    if (problem !== undefined) return { problem }
    this.changes++
    const endsAtMs = ttlMs === null ? null : elapsedMs + ttlMs
    const rest = { scopes, prefixes, endsAtMs, usesLeft: uses, hashes: [hash], revoked: false }
    return this.#put({ id, serial: index, version: index, ...rest })
  }

  #rotate(token: Token, { hash, ttlMs }: Rotate, index: Index, elapsedMs: Millis): TokenResult {
    if (isOver(token, elapsedMs)) return { problem: `token ${token.id} ${whyOver(token)}` }
    if (isReplaced(token, hash)) return { problem: `this secret of token ${token.id} was replaced since` }
    if (token.hashes.includes(hash)) return { problem: '', token }
    if (this.#serialByHash.has(hash)) return { problem: TAKEN_SECRET }
    this.changes++
    const hashes = [hash, ...token.hashes].slice(0, REMEMBERED_SECRETS)
    const endsAtMs = ttlMs === undefined ? token.endsAtMs : elapsedMs + ttlMs
    return this.#put({ ...token, hashes, endsAtMs, version: index })
  }

  #use({ hash, use }: Use, index: Index, elapsedMs: Millis): TokenResult {
    const token = this.withHash(hash)
    if (token === undefined || isReplaced(token, hash)) return { problem: UNKNOWN_SECRET }
    if (!token.scopes.includes('join')) return { problem: `token ${token.id} is not for joining` }
    const before = this.uses.find(({ name, serial }) => name === use && serial === token.serial)
    if (before !== undefined && !token.revoked) return { problem: '', token, ordinal: before.ordinal }
    if (isOver(token, elapsedMs)) return { problem: `this secret ${whyOver(token)}` }
    if (token.usesLeft === 0) return { problem: 'this secret has reached its limit of uses' }
    const ordinal = ++this.used
    this.uses = [...this.uses, { name: use, serial: token.serial, ordinal }].slice(-REMEMBERED_USES)
    const usesLeft = token.usesLeft === null ? null : token.usesLeft - 1
    return { ...this.#put({ ...token, usesLeft, version: index }), ordinal }
  }

  #put(token: Token): TokenResult {
    this.set(token)
    return { problem: '', token }
  }

  /** A token that is no longer valid does not count, because a new one can replace it. */
  limitsInUse(elapsedMs: Millis): LimitUse[] {
    const valid = [...this.#bySerial.values()].filter((token) => !isOver(token, elapsedMs))
    return [
      { name: 'tokens', used: valid.length, limit: MAX_TOKENS },
      { name: 'users', ...this.users.space },
    ]
  }

  /** Frees space by removing tokens that are no longer valid, oldest first. */
  #capacityProblem({ prefixes }: Create, elapsedMs: Millis): string | undefined {
    if (this.#bySerial.size >= MAX_TOKENS) {
      const oldest = this.#oldestOver(elapsedMs)
      if (oldest === undefined) return `there are ${MAX_TOKENS} tokens: revoke some that are not needed`
      this.#forget(oldest)
    }
    return this.#prefixChars + charsOf(prefixes) > MAX_TOKEN_PREFIX_CHARS
      ? 'the total length of the prefixes of all tokens exceeds the limit'
      : undefined
  }

  #oldestOver(elapsedMs: Millis): Token | undefined {
    for (const token of this.#bySerial.values()) if (isOver(token, elapsedMs)) return token
    return undefined
  }

  #forget(token: Token): void {
    const { id, serial } = token
    this.#bySerial.delete(serial)
    if (this.#newestById.get(id) === serial) this.#newestById.delete(id)
    this.#unindex(token)
  }

  #unindex({ hashes, prefixes }: Token): void {
    for (const hash of hashes) {
      this.#serialByHash.delete(hash)
      this.#serialByFingerprint.delete(tokenFingerprint(hash))
    }
    this.#prefixChars -= charsOf(prefixes)
  }
}

/** The error for a use of a secret that never existed or has been replaced. */
export const UNKNOWN_SECRET = 'this secret is unknown here'
const TAKEN_SECRET = 'another token has this secret'

/** Returns the reason why a token's settings are invalid, or undefined. */
function problemOf({ scopes, prefixes, uses }: Create): string | undefined {
  const joins = scopes.includes('join')
  if (joins && scopes.length > 1) return 'a join token cannot have other scopes'
  if (!joins && uses !== null) return 'only a join token can have a limit of uses'
  // A token with the scope admin cannot be limited to prefixes, because its holder could create another token without
  // prefixes.
  if (scopes.includes('admin') && prefixes.length > 0) return 'the scope admin cannot be bound to prefixes'
  return undefined
}

function whyOver(token: Token): string {
  return token.revoked ? 'was revoked' : 'has expired'
}

function alike(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((each, i) => each === b[i])
}

function charsOf(prefixes: readonly string[]): number {
  return prefixes.reduce((sum, prefix) => sum + prefix.length, 0)
}
