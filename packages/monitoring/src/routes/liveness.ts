// /liveness: the config leader's view of all servers. Any server answers, by asking the leader if necessary. A client
// that cannot reach the leader can therefore still distinguish a problem of its own network from a problem of the
// cluster.
import type { Liveness } from '@coppice/protocol'
import type { Connect } from '@coppice/runtime'
import { askRoute } from '@coppice/runtime/internal/routes'
import { sendText, type ObservedServer, type Handler } from '@coppice/runtime/server'
import { configurationOf } from '../ask-itself.ts'

const TIMEOUT_MS = 1_000

export function livenessRoute(server: ObservedServer): Handler<'/liveness'> {
  return async ({ response }) =>
    (await livenessOf(server)) ?? sendText(response, `${server.id} cannot reach a config leader`, 503)
}

/**
 * Returns the config leader's view of which servers are up, or undefined if this server cannot reach a config leader.
 */
export async function livenessOf(server: ObservedServer): Promise<Liveness | undefined> {
  const own = server.figures().config?.liveness
  const { connect } = server
  if (own !== undefined || connect === undefined) return own
  const known = (await configurationOf(server))?.configServers
  const addresses = known?.filter(({ id }) => id !== server.id).map(({ address }) => address) ?? server.configServers()
  return askLiveness(addresses, connect)
}

/** Like `livenessOf`, for a caller that knows the addresses of the config servers. */
export function askLiveness(addresses: readonly string[], connect: Connect): Promise<Liveness | undefined> {
  const asked = addresses.map(async (address) => {
    const liveness = (await askRoute(address, '/stats', connect, { withinMs: TIMEOUT_MS })).config?.liveness
    if (liveness === undefined) throw new Error(`${address} is not the config leader`)
    return liveness
  })
  return Promise.any(asked).catch(() => undefined)
}
