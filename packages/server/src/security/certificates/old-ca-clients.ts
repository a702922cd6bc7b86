// Finds the clients that would be locked out if the old CA were dropped.
import type { ConfigState } from '@coppice/protocol'
import type { KnownClient } from '@coppice/protocol/internal/routes'
import { askServers, serversOf } from '../../base/ask-servers.ts'
import type { Operator } from '../../base/operator.ts'
import { table } from '../../base/table.ts'
import { ownCredentials } from '../own-credentials.ts'
import { tokenNamesIn } from '../tokens/group-tokens.ts'

/** A client that has not shown that it trusts the new CA. */
export interface OldCaClient {
  readonly server: string
  readonly address: string
  readonly group: string
  /** The name of its token, or else the fingerprint; null when it has no token. */
  readonly token: string | null
  /** The name of its user; null when it is no user of the etcd API. */
  readonly user: string | null
  /** `unknown`: an HTTP client, which does not report the CAs that it trusts. */
  readonly trusts: 'old' | 'unknown'
  readonly connected: boolean
  readonly lastSeen: string
}

/**
 * Returns the clients, without this command's own connections. `unchecked` has a message for each server whose clients
 * could not be listed.
 */
export async function oldCaClients(
  operator: Operator,
  state: ConfigState,
  newCa: string,
  without: readonly string[] = [],
): Promise<{ readonly clients: readonly OldCaClient[]; readonly unchecked: readonly string[] }> {
  const servers = serversOf(state).filter(({ id }) => !without.includes(id))
  // Only a host's certificate is shown the clients of all groups.
  const token = ownCredentials(operator) === undefined ? operator.token : undefined
  const { answers, failures } = await askServers(servers, '/clients', { ...(await operator.httpWay()), token })
  const { identityOf } = await import('@coppice/runtime/internal/helpers')
  const own = identityOf({ token: operator.token ?? '' })
  const isOwn = ({ kind, name, fingerprint }: KnownClient['actor']): boolean =>
    kind === own.kind && (fingerprint === undefined ? name === own.name : own.hash?.startsWith(fingerprint) === true)
  const isOwnRequest = ({ actor, trusts, isConnected }: KnownClient): boolean =>
    !isConnected && trusts === null && isOwn(actor)
  const found = answers.flatMap(({ id, value }) =>
    value.clients
      .filter((client) => client.trusts?.includes(newCa) !== true && !isOwnRequest(client))
      .map((client) => ({ id, ...client })),
  )
  const groups = found.map(({ group }) => group)
  const names = found.length === 0 ? new Map<string, string>() : await tokenNamesIn(operator, groups)
  const clients = found.map(({ id, group, actor, trusts, isConnected, lastSeenMs }) => ({
    server: id,
    address: actor.address,
    group,
    token: names.get(`${group} ${actor.fingerprint}`) ?? actor.fingerprint ?? null,
    user: actor.kind === 'user' ? actor.name! : null,
    trusts: trusts === null ? ('unknown' as const) : ('old' as const),
    connected: isConnected,
    lastSeen: new Date(lastSeenMs).toISOString(),
  }))
  const otherGroups =
    token === undefined ? [] : [`a token lists only those of group ${operator.group}; use --data on a host`]
  return { clients, unchecked: [...failures.map(({ error }) => error.message), ...otherGroups] }
}

export function oldCaTable(clients: readonly OldCaClient[]): string {
  const rows = clients.map(({ address, token, user, group, server, trusts, connected, lastSeen }) => [
    address,
    user === null ? (token ?? '-') : `user ${JSON.stringify(user)}`,
    group,
    server,
    trusts === 'old' ? 'only the old CA' : 'unknown',
    connected ? 'connected' : lastSeen,
  ])
  return table(['client', 'token', 'group', 'server', 'trusts', 'last seen'], rows)
}
