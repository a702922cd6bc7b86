// Sends one control request to the replica that the gateway lives in.
import type { ClientToReplica, ReplicaToClient } from '@coppice/protocol'
import type { GroupAccess } from '@coppice/replica/server'
import { clearTimeout, setTimeout } from '@coppice/runtime'
import type { CallerCredentials } from '@coppice/runtime/server'

/** A replica that is loading its data does not answer. */
const ANSWER_TIMEOUT_MS = 2_000

/** Returns undefined if no answer arrives in time. */
export async function askReplica(
  access: Pick<GroupAccess, 'visit'>,
  who: CallerCredentials,
  request: ClientToReplica,
): Promise<ReplicaToClient | undefined> {
  const { promise: answered, resolve: settle } = Promise.withResolvers<ReplicaToClient | undefined>()
  const timer = setTimeout(() => settle(undefined), ANSWER_TIMEOUT_MS)
  const visit = access.visit(who, settle)
  try {
    visit.send(request)
    return await answered
  } finally {
    clearTimeout(timer)
    visit.close()
  }
}
