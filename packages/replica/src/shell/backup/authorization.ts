// Authorizes requests for all of a replica's data, such as a backup (PROTOCOL 10). A secured cluster grants this access
// to its servers, to an operator with a server's certificate, and to a token with the scope admin.
import type { UsersRequest } from '@coppice/protocol'
import { isServer } from '@coppice/runtime/internal/helpers'
import type { HostWire, CallerCredentials, HttpRefusal } from '@coppice/runtime/server'

/** Only administrators may make this query, and every member answers it. */
const ADMIN_QUERY = JSON.stringify({ kind: 'status' } satisfies UsersRequest)

/**
 * Returns the reason for denying the caller access to all of the replica's data, or undefined if access is granted.
 * Every member can check the scopes of a token.
 */
export async function refusalOfAll(
  who: CallerCredentials,
  wire: Pick<HostWire<'replica'>, 'authMode' | 'ask'>,
): Promise<HttpRefusal | undefined> {
  if (wire.authMode !== 'closed' || isServer(who)) return undefined
  const answer = await wire.ask(who, { kind: 'tokens', requestId: 1, change: null, users: ADMIN_QUERY })
  if (answer.kind === 'denied') return { status: 403, words: answer.message }
  if (answer.kind === 'tokensAnswer' && answer.result !== null) return undefined
  const message =
    'only a member of a working group can check the permissions of a token: send the request to a member, or run the command on a host of the cluster'
  return { status: 503, words: message }
}
