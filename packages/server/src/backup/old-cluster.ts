// Facts about the cluster that a restore or a recovery replaces.
import type { ConfigState, NodeId } from '@coppice/protocol'
import { askHttp, plainConnect } from '@coppice/runtime'

const PROBE_TIMEOUT_MS = 2_000

/**
 * The ids that the new cluster must never accept as config servers. They include standby config servers, which no
 * register names: a host that joined as replica rN has the standby config server cN.
 */
export function retiredConfigServers({ configServers, formerConfigServers, servers }: ConfigState): NodeId[] {
  const reserves = servers.flatMap(({ id }) => (/^r\d+$/.test(id) ? [`c${id.slice(1)}`] : []))
  return [...new Set([...configServers.map(({ id }) => id), ...formerConfigServers, ...reserves])]
}

/** The addresses at which a server answers HTTP. Any status counts, because a secured server refuses this probe. */
export async function answering(addresses: readonly string[]): Promise<string[]> {
  const probes = addresses.map((address) => askHttp(address, '/livez', plainConnect, { withinMs: PROBE_TIMEOUT_MS }))
  const results = await Promise.allSettled(probes)
  return addresses.filter((_, i) => results[i]!.status === 'fulfilled')
}
