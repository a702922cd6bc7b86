// The requests with which `status` and `restart` collect a cluster's state: one for the group, and one to each server.
import type { AdminClient } from '@coppice/clerk'
import type { InspectedCluster, InspectedServer } from '@coppice/lookout/diagnostics'
import { askServer, EXIT, ExitError, exitCodeOf } from '@coppice/server/internal/base'
import { httpWayTo } from '../base/ask-http.js'
import type { Settings } from '../base/settings.js'
import { allGroups } from '../groups/ask-groups.js'
import type { Probe } from './collect.js'
import { UNKNOWN } from './known-servers.js'

/** A server, and the result of its status request. */
export interface AskedServer extends InspectedServer {
  /** The time of the request on this process's clock, in ms. */
  readonly askedAt: number
  /** The error of the request, if the server does not respond. */
  readonly silence?: string
}

export async function statusProbe(settings: Settings, admin: AdminClient): Promise<Probe<AskedServer>> {
  return {
    way: await httpWayTo(settings),
    group: () =>
      admin.getGroup().then(
        ({ state }) => ({ state }),
        (failure: unknown) => {
          // The servers are up but reject this client, so further requests are pointless.
          if (exitCodeOf(failure) === EXIT.auth) throw failure
          return { state: undefined, failure }
        },
      ),
    server: async (known) => {
      const askedAt = performance.now()
      const answer = await askServer(admin, known.kind, known.address)
      const isNamed = known.id !== UNKNOWN
      return 'silence' in answer
        ? { ...known, id: isNamed ? known.id : known.address, askedAt, silence: answer.silence }
        : { ...known, id: isNamed ? known.id : answer.id, askedAt, status: answer }
    },
  }
}

/** Asks the config leader for the stats of all groups. Rejects at once if no server has answered as the leader. */
export async function askGroupStats(
  settings: Settings,
  { state, servers }: InspectedCluster,
): Promise<NonNullable<InspectedCluster['groupStats']>> {
  const leader = servers.find(({ status }) => status?.role === 'leader')?.id
  if (state === undefined || leader === undefined)
    throw new ExitError(EXIT.noQuorum, 'the config service has no leader')
  return allGroups(settings, { leader, state })
}
