// Helpers for tests of embedded clusters.
import type { EmbeddedCluster, EmbeddedStatus } from '@coppice/embedded'
import { until } from './index.mjs'

/** Returns a status in which every server has answered. On a busy host, one may miss the half second that it gets. */
export function completeStatus(cluster: EmbeddedCluster): Promise<EmbeddedStatus> {
  return until('status of every server', async () => {
    const status = await cluster.status()
    return status.servers.every(({ said }) => said !== undefined) && status
  })
}
