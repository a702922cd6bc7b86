// Fetches the config leader's view of all servers. That view distinguishes a failed server from one that only this
// client cannot reach.
import { setTimeout as sleep } from 'node:timers/promises'
import type { InspectedServer } from '@coppice/monitoring/diagnostics'
import type { Liveness } from '@coppice/protocol'
import { disputedServers, failureTolerance } from '@coppice/protocol/internal/helpers'
import { tryRoute, type HttpWay } from '@coppice/server/internal/base'

const TIMEOUT_MS = 3_000
/** The leader notices a failure, or a server that has returned, within its failure timeout plus this many ms. */
const MARGIN_MS = 300
/** The failure timeout of a leader that does not report it, and the longest one that is waited for, in ms. */
const USUAL_TIMEOUT_MS = 1_000
const LONGEST_WAIT_MS = 5_000

/**
 * Asks the config leader which servers are up, either directly or through another server. Returns undefined if there is
 * no leader.
 */
export async function askLiveness(servers: readonly InspectedServer[], way: HttpWay): Promise<Liveness | undefined> {
  const ask = async ({ address }: InspectedServer): Promise<Liveness> => {
    const liveness = await tryRoute(address, '/liveness', way, TIMEOUT_MS)
    if (liveness === undefined) throw new Error(`${address} knows no config leader`)
    return liveness
  }
  const responding = servers.filter(({ status }) => status !== undefined)
  const leaders = responding.filter(({ status }) => status?.role === 'leader')
  return Promise.any((leaders.length > 0 ? leaders : responding).map(ask)).catch(() => undefined)
}

/**
 * Like `askLiveness`, but if the leader and this client disagree about which servers are up, or a new leader does
 * not know that yet, it waits for the leader to notice a recent change and asks again.
 */
export async function settledLiveness(
  servers: readonly InspectedServer[],
  way: HttpWay,
  group: string,
): Promise<Liveness | undefined> {
  for (let waitedMs = 0; ;) {
    const liveness = await askLiveness(servers, way)
    if (liveness === undefined) return undefined
    const isUndecided = liveness.places !== undefined && failureTolerance(liveness, group) === undefined
    if (!isUndecided && !disagrees(liveness, servers, group)) return liveness
    // The leader's timeout follows the load, and may grow during the wait.
    const timeoutMs = Math.min(liveness.groups[group]?.timeoutMs ?? USUAL_TIMEOUT_MS, LONGEST_WAIT_MS)
    if (waitedMs > timeoutMs) return liveness
    await sleep(timeoutMs + MARGIN_MS - waitedMs)
    waitedMs = timeoutMs + MARGIN_MS
  }
}

/** Whether the leader can reach a server that this client cannot, or the other way round. */
export function disagrees(liveness: Liveness, servers: readonly InspectedServer[], group: string): boolean {
  const asked = servers.map(({ id, status }) => ({ id, responds: status !== undefined }))
  return disputedServers(liveness, asked, group).length > 0
}
