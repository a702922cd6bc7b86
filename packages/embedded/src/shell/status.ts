// The status of an embedded cluster, for tests.
import type { AdminCallOptions, AdminClient } from '@coppice/clerk'
import { CoppiceError, type AbortSignalLike, type Epoch, type NodeId, type ProcessStatus } from '@coppice/protocol'
import type { Server, ServerState } from './server.ts'

/** The timeout of a status request to a server in this process, in ms. */
const ANSWER_MS = 500

/** One server of an embedded cluster. */
export interface EmbeddedServerStatus {
  readonly id: NodeId
  readonly kind: 'config' | 'replica'
  readonly state: ServerState
  /** The reason why the server stopped on its own, if it did. */
  readonly failure?: string
  /** The status that the server reports; undefined if it does not respond. */
  readonly said: ProcessStatus | undefined
}

/** An embedded cluster: its configuration and its servers. */
export interface EmbeddedStatus {
  /** The epoch of the running configuration, according to the config service. */
  readonly epoch: Epoch
  readonly members: readonly NodeId[]
  /** The primary, which is the first element of `members`. */
  readonly primary: NodeId
  /** The leader of the config service; '' if none is known. */
  readonly leader: NodeId | ''
  readonly servers: readonly EmbeddedServerStatus[]
}

/**
 * Collects the status of the cluster. Fails with UNAVAILABLE or TIMEOUT if no config server answers. The call can be
 * aborted through `options.signal`.
 */
export async function statusOf(
  admin: AdminClient,
  servers: readonly Server[],
  options: AdminCallOptions = {},
): Promise<EmbeddedStatus> {
  const [{ leader, state }, statuses] = await Promise.all([
    admin.getGroup(options),
    Promise.all(servers.map((server) => serverStatusOf(admin, server, options.signal))),
  ])
  const { epoch, members } = state
  return { epoch, members, primary: members[0] ?? '', leader, servers: statuses }
}

async function serverStatusOf(
  admin: AdminClient,
  server: Server,
  signal: AbortSignalLike | undefined,
): Promise<EmbeddedServerStatus> {
  const { id, kind, address, state, failure } = server
  const known = { id, kind, state, ...(failure === undefined ? {} : { failure }) }
  if (state !== 'running') return { ...known, said: undefined }
  try {
    return { ...known, said: await admin.status(address, kind, { timeout: ANSWER_MS, signal }) }
  } catch (error) {
    if (!(error instanceof CoppiceError)) throw error
    return { ...known, said: undefined }
  }
}
