// Authorizes callers by the access tokens in the log (PROTOCOL 10). The result reflects only this replica's log, so
// code that serves or rejects a caller must first confirm that the log is current, as for a read.
import { isMetricsOnly, NO_TOKEN, encodeUtf8 } from '@coppice/protocol'
import type { ConnectionId, Index, Millis, Scope } from '@coppice/protocol'
import { Callers } from './callers.ts'
import { FREE } from '../state/tokens/permit.ts'
import type { Permit, Refusal } from '../state/tokens/permit.ts'
import type { Services } from './services.ts'
import type { Allowed } from '../state/state-machine.ts'
import { hasExpired, isReplaced } from '../state/tokens/token.ts'
import type { Token } from '../state/tokens/token.ts'

type Needs = Pick<Services, 'bytes' | 'role' | 'state' | 'time'>

export class Access {
  readonly callers = new Callers()
  readonly #s: Needs
  /** Caches each token's permissions. A token is immutable, so an entry never becomes stale. */
  readonly #allowed = new WeakMap<Token, Allowed>()

  constructor(s: Needs) {
    this.#s = s
  }

  /** Whether this caller must present an access token. */
  asks(connection: ConnectionId): boolean {
    return this.callers.of(connection)?.kind === 'token'
  }

  /**
   * Returns the connection's current permissions for requests that need `scope`. If `scope` is null, any valid token
   * except a join token is accepted.
   */
  permitOf(connection: ConnectionId, scope: Scope | null = null): Permit {
    const caller = this.callers.of(connection)
    return caller?.kind === 'token' ? this.permitFor(caller.hash, scope) : FREE
  }

  /** Like `permitOf`, but identifies the caller by the hash of a token secret instead of by a connection. */
  permitFor(hash: string, scope: Scope | null): Permit {
    if (hash === '') return refused(0, 'missing', NO_TOKEN)
    const token = this.#s.state.tokens.withHash(hash)
    if (token === undefined) return this.#permitOfUser(hash, scope)
    const refusal = this.#refusalOf(token, hash, scope)
    const dep = token.version + 1
    if (refusal !== undefined) return { refusal, allowed: undefined, token: 0, dep }
    return { refusal, allowed: this.#allowedBy(token), token: token.serial, dep }
  }

  /** The serial number of the caller's token or user, whether or not it is still valid, or 0 if there is none. */
  tokenOf(connection: ConnectionId): Index {
    const caller = this.callers.of(connection)
    if (caller?.kind !== 'token') return 0
    const { tokens } = this.#s.state
    return (tokens.withHash(caller.hash) ?? tokens.users.withHash(caller.hash))?.serial ?? 0
  }

  /** The log time at which this caller's token expires, or Infinity if no expiry is known here. */
  endOf(connection: ConnectionId): Millis {
    const caller = this.callers.of(connection)
    return (caller?.kind === 'token' && this.#s.state.tokens.withHash(caller.hash)?.endsAtMs) || Infinity
  }

  /** The earliest time at which the token of any connected caller expires. */
  get nextEndMs(): Millis {
    const { tokens } = this.#s.state
    const { sureElapsedMs } = this.#s.time
    let next = Infinity
    for (const hash of this.callers.hashes()) {
      const endsAtMs = tokens.withHash(hash)?.endsAtMs ?? Infinity
      if (endsAtMs > sureElapsedMs && endsAtMs < next) next = endsAtMs
    }
    return next
  }

  #permitOfUser(hash: string, scope: Scope | null): Permit {
    const { users } = this.#s.state.tokens
    // The newest change may have deleted this user, or changed one of the user's roles.
    const dep = users.version === 0 ? 0 : users.version + 1
    const user = users.withHash(hash)
    if (user === undefined) return refused(dep, 'unknown', `the token is not known in group ${this.#s.role.meta.group}`)
    const { scopes, allowed } = users.rightsOf(user.serial)!
    if (scope === null || scopes.includes(scope)) return { refusal: undefined, allowed, token: user.serial, dep }
    return refused(dep, 'scope', `this request needs the role root, or a token with the scope ${scope}`)
  }

  #refusalOf(token: Token, hash: string, scope: Scope | null): Refusal | undefined {
    const { id } = token
    const scopes: readonly Scope[] = isMetricsOnly(token) ? ['metrics'] : token.scopes
    if (token.revoked) return { why: 'revoked', message: `token ${id} was revoked` }
    if (isReplaced(token, hash))
      return { why: 'revoked', message: `this secret of token ${id} is no longer valid, because the token was rotated` }
    if (token.endsAtMs !== null && hasExpired(token, this.#s.time.sureElapsedMs))
      return { why: 'expired', message: `token ${id} has expired` }
    if (scope === null ? !scopes.includes('join') : scopes.includes(scope)) return undefined
    const needed = scope === null ? 'an access token, not a join token' : `the scope ${scope}`
    return { why: 'scope', message: `this request needs ${needed}; token ${id} has only ${scopes.join(', ')}` }
  }

  /** Returns the token's permissions, or undefined if the token allows everything. */
  #allowedBy(token: Token): Allowed | undefined {
    const known = this.#allowed.get(token)
    if (known !== undefined) return isAll(known) ? undefined : known
    const { scopes, prefixes } = token
    const allowed: Allowed = {
      read: scopes.includes('read') && !isMetricsOnly(token),
      write: scopes.includes('write'),
      lock: scopes.includes('lock'),
      prefixes: prefixes.map((prefix) => encodeUtf8(this.#s.bytes, prefix)),
      ...(scopes.includes('admin') && { admin: true }),
    }
    this.#allowed.set(token, allowed)
    return isAll(allowed) ? undefined : allowed
  }
}

function isAll({ read, write, lock, prefixes }: Allowed): boolean {
  return read && write && lock && prefixes.length === 0
}

function refused(dep: Index, why: Refusal['why'], message: string): Permit {
  return { refusal: { why, message }, allowed: undefined, token: 0, dep }
}
