// What a caller may do (PROTOCOL 10), and what that means for one operation or query of the machine.
import type { Denial, Index } from '@coppice/protocol'
import type { Allowed, MachineRules } from '../state/state-machine.js'

/** Why somebody is refused, in words for its user. */
export interface Refusal {
  readonly why: Denial
  readonly message: string
}

export interface Permit {
  /** Undefined: it is served. */
  readonly refusal: Refusal | undefined
  /** What each operation is judged by; undefined: everything is allowed. */
  readonly allowed: Allowed | undefined
  /** Whose clerks it uses: the token's serial; 0: nobody's. */
  readonly token: Index
  /** This rests on the entries below, which may not be committed yet. */
  readonly dep: Index
}

/** Of a caller who is not asked for a token. */
export const FREE: Permit = { refusal: undefined, allowed: undefined, token: 0, dep: 0 }

/** Why this valid operation or query is not allowed; undefined: it is. */
export function refusalOf(
  rules: MachineRules,
  what: 'operation' | 'query',
  buffer: Uint8Array,
  start: number,
  end: number,
  allowed: Allowed,
): Refusal | undefined {
  if (rules.denialOf !== undefined) return rules.denialOf(what, buffer, start, end, allowed)
  return withoutRules(what === 'operation' ? 'write' : 'read', allowed)
}

/** Why this watch is not allowed; undefined: it is. */
export function refusalOfWatch(
  rules: MachineRules,
  stream: number,
  exact: boolean,
  topic: Uint8Array,
  allowed: Allowed,
): Refusal | undefined {
  if (rules.denialOfWatch !== undefined) return rules.denialOfWatch(stream, exact, topic, allowed)
  return withoutRules('read', allowed)
}

/** A machine that does not say what its operations touch. */
function withoutRules(scope: 'read' | 'write', allowed: Allowed): Refusal | undefined {
  if (!allowed[scope]) return { why: 'scope', message: `this needs a token with the scope ${scope}` }
  if (allowed.prefixes.length === 0) return undefined
  return { why: 'prefix', message: 'the token is restricted to prefixes, which this state machine does not support' }
}
