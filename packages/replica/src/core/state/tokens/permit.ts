// Defines a caller's permissions (PROTOCOL 10), and checks whether they allow a given operation or query.
import type { Denial, Index } from '@coppice/protocol'
import type { Allowed, MachineRules } from '../state-machine.ts'

/** The reason for rejecting a caller, with a message for the user. */
export interface Refusal {
  readonly why: Denial
  readonly message: string
}

export interface Permit {
  /** The reason for rejecting the caller, or undefined if the caller is accepted. */
  readonly refusal: Refusal | undefined
  /** The permissions that each operation is checked against, or undefined if everything is allowed. */
  readonly allowed: Allowed | undefined
  /** The serial number of the token that owns the caller's client sessions, or 0 if there is no such token. */
  readonly token: Index
  /** The permit depends on the entries below this index, which may not be committed yet. */
  readonly dep: Index
}

/** The permit of a caller that needs no token. */
export const FREE: Permit = { refusal: undefined, allowed: undefined, token: 0, dep: 0 }

/**
 * Returns the reason why the permissions do not allow a well-formed operation or query, or undefined if they allow it.
 */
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

/** Returns the reason why the permissions do not allow a watch, or undefined if they allow it. */
export function refusalOfWatch(
  rules: MachineRules,
  stream: number,
  exact: boolean,
  topic: Uint8Array,
  allowed: Allowed,
  view: Uint8Array | undefined,
): Refusal | undefined {
  if (rules.denialOfWatch !== undefined) return rules.denialOfWatch(stream, exact, topic, allowed, view)
  return withoutRules('read', allowed)
}

/** The default check for a state machine that does not declare which keys its operations access. */
function withoutRules(scope: 'read' | 'write', allowed: Allowed): Refusal | undefined {
  if (!allowed[scope]) return { why: 'scope', message: `this request needs a token with the scope ${scope}` }
  if (allowed.prefixes.length === 0) return undefined
  return { why: 'prefix', message: 'the token is restricted to prefixes, which this state machine does not support' }
}
