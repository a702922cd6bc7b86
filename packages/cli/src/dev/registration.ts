// Waits until the config servers of a dev cluster know a replica.
import { CoppiceError } from '@coppice/protocol'
import { deadlineIn, poll } from '@coppice/server/internal/base'
import type { ClusterFile } from '@coppice/server/internal/host'

const REGISTER_TIMEOUT_MS = 60_000
const POLL_MS = 50

/** Rejects if the replica does not register in time. Resolves early once `isStopping` returns true. */
export async function untilRegistered(layout: ClusterFile, id: string, isStopping: () => boolean): Promise<void> {
  const { connectAdmin } = await import('@coppice/clerk')
  const addresses = layout.configServers.map(({ address }) => address)
  using admin = connectAdmin(addresses, { group: layout.group, timeout: 2_000 })
  const deadline = deadlineIn(REGISTER_TIMEOUT_MS)
  const isRegistered = (): Promise<boolean> =>
    admin.getGroup().then(
      ({ state }) => state.servers.some((server) => server.id === id),
      // Tokens are part of the group's state, so a cluster that demands one already has that state.
      (error: unknown) => error instanceof CoppiceError && error.code === 'UNAUTHORIZED',
    )
  if (await poll(() => isStopping() || isRegistered(), { until: Boolean, everyMs: POLL_MS, deadline })) return
  throw new Error(`${id} has not registered with the config servers after ${REGISTER_TIMEOUT_MS / 1_000} s`)
}
