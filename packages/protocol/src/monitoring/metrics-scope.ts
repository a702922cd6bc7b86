// The token scope `metrics` (PROTOCOL 10). This scope is stored as the scope `read` on a reserved key prefix, so it
// needs no new log format.
import type { Scope } from '../messages/access.ts'

const RESERVED_PREFIX = '\u0000coppice:metrics\u0000'

interface Rights<S> {
  readonly scopes: readonly S[]
  readonly prefixes: readonly string[]
}

/** Whether a stored token has only the scope `metrics`. */
export function isMetricsOnly({ scopes, prefixes }: Rights<Scope>): boolean {
  return scopes.length === 1 && scopes[0] === 'read' && prefixes.length === 1 && prefixes[0] === RESERVED_PREFIX
}

/**
 * Converts the rights of a token to the form in which they are stored. `metrics` is dropped if the token has any other
 * scope, because every other scope includes it.
 */
export function storedScopesOf({ scopes, prefixes }: Rights<Scope>): {
  scopes: Exclude<Scope, 'metrics'>[]
  prefixes: string[]
} {
  const others = scopes.filter((scope) => scope !== 'metrics')
  if (others.length === 0 && scopes.length > 0) return { scopes: ['read'], prefixes: [RESERVED_PREFIX] }
  return { scopes: others, prefixes: [...prefixes] }
}

/** The rights of a stored token as they are shown to users. */
export function listedScopesOf(stored: Rights<Scope>): { scopes: Scope[]; prefixes: string[] } {
  return isMetricsOnly(stored)
    ? { scopes: ['metrics'], prefixes: [] }
    : { scopes: [...stored.scopes], prefixes: [...stored.prefixes] }
}
