// The requests that a monitor sends to its own server.
import type { Configuration, ProcessStatus } from '@coppice/protocol'
import type { CallerCredentials, ObservedServer } from '@coppice/runtime/server'

/** The credentials with which a server sends requests to itself. */
export function itself({ role, id, group }: ObservedServer): CallerCredentials {
  return { peer: { cluster: '', role, id }, secure: true, token: '', group }
}

/** The newest configuration that the server has received. */
export async function configurationOf(
  server: ObservedServer,
  group = server.group,
): Promise<Configuration | undefined> {
  const answer = await server.ask(itself(server), { kind: 'getConfig', requestId: 1, group })
  return answer.kind === 'config' ? (answer.configuration ?? undefined) : undefined
}

/** The server's status, as a client with these credentials gets it. */
export async function statusFor(server: ObservedServer, who: CallerCredentials): Promise<ProcessStatus> {
  const answer = await server.ask(who, { kind: 'status', requestId: 1 })
  if (answer.kind !== 'statusAnswer') throw new Error(`${server.id} did not return its status`)
  return answer.status
}
