// Facts about the cluster that a restore or a recovery replaces.
import type { ConfigState, NodeId } from '@coppice/protocol'
import { askHttp, plainConnect } from '@coppice/runtime'

/** Generous, because a cluster that is only busy must not be taken for a lost one and be replaced. */
export const PROBE_TIMEOUT_MS = 5_000

/**
 * Returns the ids of the old cluster's config servers, which the new cluster must never accept. The list includes
 * idle config servers, which the cluster's configuration does not record: a host that joined as replica rN has the
 * idle config server cN.
 */
export function retiredConfigServers({ configServers, formerConfigServers, servers }: ConfigState): NodeId[] {
  const reserves = servers.flatMap(({ id }) => (/^r\d+$/.test(id) ? [`c${id.slice(1)}`] : []))
  return [...new Set([...configServers.map(({ id }) => id), ...formerConfigServers, ...reserves])]
}

/**
 * Returns the addresses at which a server answers an HTTP request. Any HTTP status counts as an answer, because a
 * secured server refuses this probe.
 */
export async function answering(addresses: readonly string[]): Promise<string[]> {
  const probes = addresses.map((address) => askHttp(address, '/livez', plainConnect, { withinMs: PROBE_TIMEOUT_MS }))
  const results = await Promise.allSettled(probes)
  return addresses.filter((_, i) => results[i]!.status === 'fulfilled')
}
