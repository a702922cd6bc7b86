// A config server's handler for a joining host: it consumes one use of the join secret, assigns ids to the host's
// servers, and issues their certificates.
import { createHash } from 'node:crypto'
import type { ConfigState, NodeId } from '@coppice/protocol'
import type { ReplyOf } from '@coppice/protocol/internal/routes'
import { tokenHash, type AuthMode } from '@coppice/runtime'
import type * as z from 'zod'
import { HttpError } from '@coppice/runtime/server'
import type { Authority } from '../ca/authority.ts'
import type { joinSchema } from '../messages.ts'
import type { ClusterClient } from '../ports.ts'

type Asked = z.infer<typeof joinSchema>
type AskedServer = Asked['servers'][number]

export async function answerJoin(
  { secret, servers }: Asked,
  authority: Authority,
  cluster: ClusterClient,
  authMode: AuthMode,
): Promise<ReplyOf<'/join'>> {
  const { state } = await cluster.getGroup()
  // Identify this use of the join secret by a hash of the request, so that a retry after a lost response is not counted
  // again.
  const use = createHash('sha256')
    .update(servers.map(({ request }) => request).join())
    .digest('hex')
  const { ok, message, ordinal } = await cluster.tokens.use(tokenHash(secret), use)
  if (!ok) throw new HttpError(403, `${message}; run "coppice invite" on a host of the cluster to get a new join line`)
  const named = servers.map((each) => ({ ...each, id: newName(each.role, ordinal, state) }))
  return {
    cluster: authority.cluster,
    servers: await Promise.all(
      named.map(async ({ role, id, request, hosts }) => ({
        id,
        chain: await authority.issue(request, { role, id }, hosts),
      })),
    ),
    roots: authority.roots,
    door: authMode === 'closed' ? 'closed' : 'both',
    configServers: state.configServers.map(({ id, address }) => ({ id, address })),
  }
}

/**
 * Returns the id of a new server. `ordinal` counts the uses of join secrets. Use 1 belongs to the cluster's second
 * host, whose servers are c2 and r2. The id may already be taken if the cluster had servers before it was secured. The
 * number is then increased in steps of 1,000, so that two uses never get the same id.
 */
function newName(role: AskedServer['role'], ordinal: number, state: ConfigState): NodeId {
  const { configServers, formerConfigServers, servers } = state
  const taken =
    role === 'config' ? [...configServers.map(({ id }) => id), ...formerConfigServers] : servers.map(({ id }) => id)
  const letter = role === 'config' ? 'c' : 'r'
  let number = ordinal + 1
  while (taken.includes(`${letter}${number}`)) number += 1_000
  return `${letter}${number}`
}
