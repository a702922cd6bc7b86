// Building blocks for authorization (PROTOCOL 10). The message of a denial states either the missing scope, or the key
// or lock name that lies outside the token's prefixes.
import type { Allowed, NotAllowed, UserRanges } from '@coppice/replica'
import { beginsWith, compareBytes } from '../table/compare-bytes.ts'
import { readU16 } from '../wire/operation-parts.ts'
import { keyBehindPrefix } from '../wire/queries/queries.ts'
import type { Span } from '../wire/etcd/model.ts'
import { covers } from './key-intervals.ts'
import { meantFrom } from './records-of-keys.ts'

/** Messages truncate a name to this many bytes. */
const SHOWN_BYTES = 64
const SHOWN_PREFIXES = 3

/** Returns a denial for the action `what` unless the token has at least one of `scopes`. */
export function scopeDenial(
  allowed: Allowed,
  what: string,
  ...scopes: readonly ('read' | 'write' | 'lock' | 'admin')[]
): NotAllowed | undefined {
  if (scopes.some((scope) => allowed[scope])) return undefined
  return { why: 'scope', message: `${what} needs the scope ${scopes.join(' or ')}, which this token does not have` }
}

/** Returns a denial for the action `what` unless the token's prefixes cover the name in [start, end). */
export function nameDenial(
  allowed: Allowed,
  what: string,
  b: Uint8Array,
  start: number,
  end: number,
): NotAllowed | undefined {
  const { prefixes } = allowed
  if (prefixes.length === 0) return undefined
  const from = meantFrom(b, start, end)
  if (prefixes.some((prefix) => beginsWith(b, from, end, prefix))) return undefined
  return outside(prefixes, `${what} ${shown(b.subarray(start, end))}`)
}

/** Returns a denial for the action `what` unless one prefix covers the whole range whose bounds are encoded at `at`. */
export function namesDenial(what: string, b: Uint8Array, at: number, allowed: Allowed): NotAllowed | undefined {
  const fromEnd = at + 2 + readU16(b, at)
  const toEnd = fromEnd + 2 + readU16(b, fromEnd)
  const { prefixes } = allowed
  let from = meantFrom(b, at + 2, fromEnd)
  let to = meantFrom(b, fromEnd + 2, toEnd)
  // Side keys (an older form of etcd metadata) are authorized like the keys that they describe, by skipping their
  // prefix. Skip that prefix only if both bounds have it, because only then does the range contain nothing but side
  // keys.
  if (from === at + 2 || to === fromEnd + 2) [from, to] = [at + 2, fromEnd + 2]
  const inside = prefixes.some((prefix) => {
    if (compareBytes(b, from, fromEnd, prefix, 0, prefix.length) < 0) return false
    const behind = keyBehindPrefix(prefix)
    // An empty `behind` means that no name sorts after all names with this prefix, so any upper bound of the range is
    // covered.
    return behind.length === 0 || (to < toEnd && compareBytes(b, to, toEnd, behind, 0, behind.length) <= 0)
  })
  return inside ? undefined : unbound(allowed, `${what} outside the token's prefixes`)
}

/** Returns a denial for the action `what` unless the user's roles cover the whole span. */
export function roleDenial(
  ranges: UserRanges,
  what: string,
  span: Span,
  access: 'read' | 'write',
): NotAllowed | undefined {
  if (covers(ranges[access], span)) return undefined
  const keys = span.single ? shown(span.start) : `the whole range that begins at ${shown(span.start)}`
  return { why: 'prefix', message: `${what}: the roles of this user do not allow it to ${access} ${keys}` }
}

/** Denies an action that cannot be restricted to key prefixes, if the token is restricted to prefixes. */
export function unbound({ prefixes }: Allowed, what: string): NotAllowed | undefined {
  return prefixes.length === 0 ? undefined : outside(prefixes, what)
}

/** Denies by default: an operation without an authorization rule is forbidden to every token. */
export function unknown(what: string): NotAllowed {
  return { why: 'scope', message: `${what} is not supported by this server, so it cannot be authorized` }
}

function outside(prefixes: readonly Uint8Array[], what: string): NotAllowed {
  const some = prefixes.slice(0, SHOWN_PREFIXES).map(shown).join(' or ')
  const left = prefixes.length - SHOWN_PREFIXES
  const more = left > 0 ? `, or one of ${left} other prefixes` : ''
  return { why: 'prefix', message: `${what}: this token allows only names that begin with ${some}${more}` }
}

/** Formats a name as text if it is valid UTF-8. `decodeURIComponent` is the only decoder available to core code. */
export function shown(name: Uint8Array): string {
  let end = Math.min(name.length, SHOWN_BYTES)
  // Do not cut in the middle of a character.
  while (end < name.length && (name[end]! & 0xc0) === 0x80 && end > 0) end--
  let escaped = ''
  for (const byte of name.subarray(0, end)) escaped += `%${byte.toString(16).padStart(2, '0')}`
  const more = end < name.length ? '…' : ''
  try {
    return `${JSON.stringify(decodeURIComponent(escaped))}${more}`
  } catch {
    return `${escaped}${more}`
  }
}
