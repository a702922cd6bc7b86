// The tokens that reach beyond their own group (PROTOCOL 10). All are tokens of `main`.
import type { Scope } from '../messages/access.ts'
import { isMetricsOnly } from '../monitoring/metrics-scope.ts'
import { DEFAULT_GROUP, type GroupName } from './ids.ts'

/** The name of the token that `init` and `secure` print for the operator. */
export const OPERATOR_TOKEN = 'admin'

/**
 * - `operator`: backs up, creates and removes every group, and lists its tokens.
 * - `metrics`: sees the names of every group's quotas and queues.
 * - `join`: gets the certificate of a server, and with it all data.
 */
export type ClusterRole = 'operator' | 'metrics' | 'join'

/** Returns undefined for a stored token that is confined to `group`. */
export function clusterRoleOf(
  group: GroupName,
  token: { readonly id: string; readonly scopes: readonly Scope[]; readonly prefixes: readonly string[] },
): ClusterRole | undefined {
  if (group !== DEFAULT_GROUP) return undefined
  if (token.scopes.includes('join')) return 'join'
  if (isMetricsOnly(token)) return 'metrics'
  return token.id === OPERATOR_TOKEN && token.scopes.includes('admin') ? 'operator' : undefined
}
